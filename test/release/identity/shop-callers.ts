// Every kind of caller that can use an identity, configured as the guides say.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pipeline } from 'node:stream';
import { connect } from 'node:tls';
import { stringify } from 'yaml';
import { must } from '../../../src/base/assert.ts';
import { identityPathsIn } from '../../../src/identity-keeper/identity-directory.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { readText, root } from '../../kit/project/project.ts';
import { libraries } from '../../kit/scenarios/callers/all-callers.ts';
import { adapt, type CallRequest } from '../../kit/scenarios/callers/caller.ts';
import { DriverProcess } from '../../kit/scenarios/callers/driver-process.ts';
import { httpCall } from '../../kit/scenarios/callers/http-call.ts';
import { proxylessExamples } from '../../kit/scenarios/callers/proxyless.ts';
import { grpcCall, grpcClient } from '../../kit/scenarios/drivers/grpc-call.ts';
import { listening } from '../../kit/scenarios/rig/waiting.ts';
import { Workspace } from '../../kit/scenarios/rig/workspace.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import type { SecureCluster } from '../../kit/support/identity/secure-cluster.ts';

export type Protocol = 'grpc' | 'http';

export interface ShopCaller {
  readonly name: string;
  readonly protocol: Protocol;
  /** Rejects if a call has failed. */
  readonly call: (service: string) => Promise<void>;
}

/** In every request that a test can shape. */
export const secret = 'card-4111-1111';
/** A POST is not retried once it was sent. */
const request: CallRequest = { method: 'POST', headers: { 'x-card': secret }, timeoutMs: 30_000 };

/** The libraries call as `web`, the gateway as `gateway`, and the xDS callers as `edge`. */
export class ShopCallers {
  readonly workspace: Workspace;
  readonly #cluster: SecureCluster;
  readonly #services: readonly string[];

  constructor(cluster: SecureCluster, services: readonly string[]) {
    this.#cluster = cluster;
    this.#services = services;
    this.workspace = new Workspace(cluster.scratch.file('callers'));
  }

  async start(): Promise<ShopCaller[]> {
    const [web, edge] = [await this.#keep('web'), await this.#keep('edge')];
    return [
      ...(await this.#libraries(web)),
      ...(await this.#gateway()),
      ...(await this.#envoy(edge)),
      ...(await this.#proxyless(edge)),
    ];
  }

  async #keep(name: string): Promise<string> {
    const directory = this.#cluster.scratch.file(`identity-${name}`);
    const keeper = new RollcallProcess(
      ['identity', name, '--directory', directory],
      await this.#cluster.environmentOf(name),
    );
    await keeper.says('has the identity');
    return directory;
  }

  async #libraries(directory: string): Promise<ShopCaller[]> {
    const { certificate, roots } = identityPathsIn(directory);
    const variables = {
      ...(await this.#cluster.environmentOf('web')),
      ROLLCALL_IDENTITY: certificate,
      ROLLCALL_IDENTITY_ROOTS: roots,
    };
    const callers: ShopCaller[] = [];
    for (const { command, name, protocols = ['http', 'grpc'] as const } of libraries) {
      const own = { ...variables, ROLLCALL_SERVICE: 'web', ROLLCALL_ID: name };
      const driver = new DriverProcess(this.workspace.spawn(await command(), own, root));
      await driver.result('connect', {});
      for (const protocol of protocols) {
        const call = async (service: string): Promise<void> => {
          const { status } = await driver.result('call', { protocol, service, ...request });
          if (protocol === 'http' && status !== 200) throw new Error(`status ${String(status)}`);
        };
        callers.push({ name, protocol, call });
      }
    }
    return callers;
  }

  async #gateway(): Promise<ShopCaller[]> {
    const port = await freePortRange(1);
    const { ROLLCALL_CA: ca, ROLLCALL_TOKEN_FILE: tokenFile } = await this.#cluster.environmentOf('gateway');
    const configuration = {
      anonymous: true,
      listen: `127.0.0.1:${port}`,
      registry: { servers: this.#cluster.servers, ca, tokenFile },
      identity: { service: 'gateway', directory: this.#cluster.scratch.file('identity-gateway') },
      services: Object.fromEntries(this.#services.map((service) => [service, {}])),
    };
    const file = this.workspace.write('gateway.yaml', stringify(configuration));
    this.workspace.spawn([process.execPath, launcher, 'gateway', '--config', file]);
    await listening(port);
    return this.#throughProxy('gateway', port, (service) => ({ path: `/${service}/` }));
  }

  async #envoy(directory: string): Promise<ShopCaller[]> {
    const port = await freePortRange(1);
    const bootstrap = adapt(
      readText('examples/mesh/envoy-sidecar-tls.yaml'),
      [/\b7400\b/, this.#cluster.servers[0]?.split(':')[1] ?? ''],
      [/registry-(?=ca|client)/g, join(this.#cluster.folder, 'clients/operator/')],
      [/checkout/g, 'edge'],
      [/( +)services: \[.*\]/, `$1services: [${this.#services.join()}]\n$1sdsDirectory: ${directory}`],
      [/\b15001\b/g, `${port}`],
      [/ {2}secrets:[^]*/, ''],
    );
    const file = this.workspace.write('envoy.yaml', bootstrap);
    this.workspace.spawn(['envoy', '-c', file, '--concurrency', '1', '--disable-hot-restart', '-l', 'warning']);
    await listening(port);
    return this.#throughProxy('envoy', port, (host) => ({ headers: { host, ...request.headers } }));
  }

  #throughProxy(name: string, port: number, addressed: (service: string) => object): ShopCaller[] {
    const clients = new Map(
      this.#services.map((each) => [each, grpcClient(`127.0.0.1:${port}`, { 'grpc.default_authority': each })]),
    );
    this.workspace.onClose(() => clients.forEach((client) => client.close()));
    return [
      { name, protocol: 'http', call: (service) => httpCall({ port, ...addressed(service) }, request) },
      { name, protocol: 'grpc', call: (service) => grpcCall(must(clients.get(service), service), request) },
    ];
  }

  async #proxyless(directory: string): Promise<ShopCaller[]> {
    const [, provider = ''] =
      /```json\n([^`]*"file_watcher"[^`]*)```/.exec(readText('docs/guides/secure-calls.md')) ?? [];
    const own: unknown = JSON.parse(adapt(provider, [/\/var\/lib\/edge\/identity/g, directory], [/60s/, '1s']));
    const text = adapt(readText('examples/mesh/bootstrap.json'), [/\b7400\b/, `${await this.#proxyToMember()}`]);
    const bootstrap = { ...(JSON.parse(text) as object), certificate_providers: { own, roots: own } };
    const variables = { GRPC_XDS_BOOTSTRAP: this.workspace.write('bootstrap.json', JSON.stringify(bootstrap)) };
    const commands = { node: [process.execPath, join(root, 'examples/mesh/caller.js')], ...proxylessExamples };
    return Object.entries(commands).map(([language, command]) => {
      const calls = new Map<string, () => Promise<void>>();
      const call = (service: string): Promise<void> => {
        if (!calls.has(service)) calls.set(service, this.#example([...command, `xds:///${service}`], variables));
        return must(calls.get(service), service)();
      };
      return { name: `xds-${language}`, protocol: 'grpc', call };
    });
  }

  /** An example calls at its own pace. The result awaits its next call, and rejects if any since the last has failed. */
  #example(command: readonly string[], variables: NodeJS.ProcessEnv): () => Promise<void> {
    const lines = createInterface(this.workspace.spawn(command, variables).stdout);
    const failures: string[] = [];
    lines.on('line', (line) => line === 'SERVING' || failures.push(line));
    return async () => {
      await once(lines, 'line', { signal: AbortSignal.timeout(120_000) });
      const [first] = failures.splice(0);
      if (first !== undefined) throw new Error(first);
    };
  }

  /** gRPC for Node.js and Java cannot present a certificate to a member. Resolves with the port. */
  async #proxyToMember(): Promise<number> {
    const { folder, servers } = this.#cluster;
    const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map((file) =>
      readFileSync(join(folder, 'clients/operator', file)),
    );
    const options = {
      host: '127.0.0.1',
      port: Number(servers[0]?.split(':')[1]),
      ca,
      cert,
      key,
      ALPNProtocols: ['h2'],
    };
    const proxy = createServer((socket) => pipeline(socket, connect(options), socket, () => undefined));
    const port = await freePortRange(1);
    await once(proxy.listen(port, '127.0.0.1'), 'listening');
    this.workspace.onClose(() => proxy.close());
    return port;
  }
}
