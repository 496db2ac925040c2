import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostKey } from '../../../domain/instances/host.ts';
import { RollcallClient } from '../../../client/client.ts';
import { canary, deadNode, type Deployment, deployments, settings, traffic } from './shop-plan.ts';

const address = '127.0.0.1';
const check = { kind: 'http', path: '/healthz', intervalMs: 5_000 } as const;

/** The shop of `rollcall dev --demo`: HTTP servers on loopback, and callers that find them with the client library. */
export class DemoShop {
  readonly #cleanups: (() => void)[] = [];

  /** @param server The client address of the member. */
  async start(server: string): Promise<void> {
    const operator = this.#connect(server, 'operator');
    const { service, ...share } = canary;
    await operator.setPolicy(service, { route: { shares: [share] }, reason: 'new card processor' });
    for (const [key, value] of Object.entries(settings)) await operator.config.put(key, value);
    for (const deployment of deployments) {
      await Promise.all(deployment.nodes.map((node) => this.#deploy(operator, deployment, node)));
    }
    // Otherwise the first calls would go to the dead host, and their errors would distract from the canary's.
    while ((await operator.listHosts()).hosts.every(({ callable }) => callable > 0)) await sleep(250);
    for (const [caller, rates] of Object.entries(traffic)) {
      const client = this.#connect(server, caller);
      for (const [called, perSecond] of Object.entries(rates)) {
        const timer = setInterval(() => void call(client, called), 1_000 / perSecond);
        this.#cleanups.push(() => clearInterval(timer));
      }
    }
  }

  stop(): void {
    for (const cleanup of this.#cleanups.splice(0).reverse()) cleanup();
  }

  #connect(server: string, serviceName: string): RollcallClient {
    const client = new RollcallClient({ servers: [server], serviceName, namespace: 'default' });
    this.#cleanups.push(() => client.close());
    return client;
  }

  async #deploy(client: RollcallClient, deployment: Deployment, node: number): Promise<void> {
    const { service, version } = deployment;
    const server = createServer(node === deadNode ? () => undefined : handlerOf(deployment));
    this.#cleanups.push(() => server.close().closeAllConnections());
    await once(server.listen(0, address), 'listening');
    const instance = {
      service,
      id: `${service}-${node}`,
      version,
      zone: node % 2 === 1 ? 'eu-1a' : 'eu-1b',
      endpoints: [{ name: 'main', protocol: 'http', address, port: (server.address() as AddressInfo).port }],
      metadata: { [hostKey]: `node-${node}` },
      check,
    } as const;
    await client.register({ instance, lifetime: { persistent: true } });
  }
}

function handlerOf({ failsEvery = Number.POSITIVE_INFINITY, latencyMs }: Deployment): RequestListener {
  let calls = 0;
  return ({ url }, response) => {
    if (url === check.path) return void response.end();
    calls += 1;
    response.statusCode = calls % failsEvery === 0 ? 500 : 200;
    setTimeout(() => response.end(), latencyMs * (0.5 + Math.random()));
  };
}

async function call(client: RollcallClient, service: string): Promise<void> {
  try {
    const response = await client.fetch(service, '/', { signal: AbortSignal.timeout(2_000) });
    await response.arrayBuffer();
  } catch {
    // The library reports the failure, and the web UI shows it.
  }
}
