import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { hostKey } from '../../../domain/instances/host.ts';
import { RollcallClient } from '../../../client/client.ts';

const address = '127.0.0.1';
const check = { kind: 'http', path: '/healthz', intervalMs: 5_000 } as const;

/** One version of a service of the demo. */
interface Deployment {
  readonly service: string;
  readonly version: string;
  /** One instance runs on each, as `node-N`. */
  readonly nodes: readonly number[];
  readonly latencyMs: number;
  /** Every nth response is an error. Default: none. */
  readonly failsEvery?: number;
}

/** Its instances respond to nothing. */
const deadNode = 4;

const canary = { service: 'payments', version: '2.8.0', percent: 20, reason: 'new card processor' } as const;

/** Its two newer versions get no calls until the user rolls one out. */
const released = { service: 'reviews', version: '1.0.0', percent: 100, reason: 'until the next rollout' } as const;

const deployments: readonly Deployment[] = [
  { service: 'storefront', version: '5.1.0', nodes: [1, 2, 3], latencyMs: 20 },
  { service: 'catalog', version: '3.4.2', nodes: [1, 3, 4], latencyMs: 8 },
  { service: 'search', version: '1.9.0', nodes: [2, 4], latencyMs: 45 },
  { service: 'cart', version: '2.2.1', nodes: [1, 2, 4], latencyMs: 6 },
  { service: 'checkout', version: '4.0.3', nodes: [2, 3], latencyMs: 60 },
  { service: 'payments', version: '2.7.4', nodes: [1, 2], latencyMs: 35 },
  { service: canary.service, version: canary.version, nodes: [3], latencyMs: 140, failsEvery: 3 },
  { service: 'orders', version: '1.12.0', nodes: [1, 3], latencyMs: 18 },
  { service: 'stock', version: '2.0.5', nodes: [2, 3, 4], latencyMs: 4 },
  { service: 'mail', version: '1.3.0', nodes: [1, 3], latencyMs: 90 },
  { service: released.service, version: released.version, nodes: [1, 2, 3], latencyMs: 12 },
  { service: released.service, version: '1.1.0', nodes: [2, 3], latencyMs: 12, failsEvery: 2 },
  { service: released.service, version: '1.1.1', nodes: [1, 2], latencyMs: 12 },
];

/** Calls per second, by caller and service. */
const traffic: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  storefront: { catalog: 5, search: 2, cart: 3, checkout: 2, reviews: 40 },
  search: { catalog: 1 },
  catalog: { stock: 2 },
  checkout: { payments: 12, orders: 2, cart: 1 },
  orders: { stock: 1, mail: 1 },
};

const settings: Readonly<Record<string, string>> = {
  'checkout/application.yaml': 'server:\n  port: 8080\npayments:\n  timeout: 2s\n  retries: 1\n',
  'search/ranking.json': '{\n  "boostInStock": 1.5,\n  "typoTolerance": true\n}\n',
  'storefront/banner': 'Free shipping this week',
};

/** The shop of `rollcall dev --demo`: HTTP servers on loopback, and callers that find them with the client library. */
export class DemoShop {
  readonly #cleanups: (() => void)[] = [];

  /** @param server The client address of the member. */
  async start(server: string): Promise<void> {
    const operator = this.#connect(server, 'operator');
    for (const { reason, service, ...share } of [canary, released])
      await operator.setPolicy(service, { route: { shares: [share] }, reason });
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
      id: service === released.service ? `${service}-${version}-${node}` : `${service}-${node}`,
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
