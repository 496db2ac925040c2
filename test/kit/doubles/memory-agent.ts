import type { IncomingMessage } from 'node:http';
import { consulConfigOf } from '../../../src/agent/config/consul-config.ts';
import { LocalAgent } from '../../../src/agent/local-agent.ts';
import type { Attempt, MemberResponse } from '../../../src/agent/members/transport.ts';
import type { SavedState } from '../../../src/agent/node/local-state.ts';
import { must } from '../../../src/base/assert.ts';
import { agentHeaders } from '../../../src/frontends/consul/agent-protocol.ts';
import { type ConsulCluster, type ConsulResponse, FakeSocket, textOf } from './consul-cluster.ts';

/** An agent on the virtual time of a cluster in memory. Its requests go to member `a` first. */
export class MemoryAgent {
  /** `silent` drops all packets, and `lossy` closes the connection in place of each response. */
  readonly faults = new Map<string, 'refusing' | 'silent' | 'lossy'>();
  readonly warnings: string[] = [];
  /** The content of its configuration file. */
  file: object = {};
  token = 'root';
  hasLeft = false;
  readonly #cluster: ConsulCluster;
  readonly #name: string;
  readonly #address: string;
  #saved: SavedState | undefined;
  #agent: LocalAgent | undefined;

  constructor(cluster: ConsulCluster, name: string, address: string) {
    this.#cluster = cluster;
    this.#name = name;
    this.#address = address;
  }

  async start(): Promise<this> {
    const warn = (message: unknown): void => void this.warnings.push(String(message));
    const read = (): ReturnType<typeof consulConfigOf> =>
      consulConfigOf([{ file: 'a.json', content: this.file }], false, warn);
    this.#agent = new LocalAgent({
      clock: this.#cluster.clock,
      log: { info: () => undefined, warn, error: warn },
      name: this.#name,
      members: this.#cluster.members.map(({ id }) => new URL(`http://${id}`)),
      transport: { send: ({ host }, attempt) => this.#deliver(host, attempt), close: () => undefined },
      config: read(),
      readConfig: async () => read(),
      saved: this.#saved,
      save: async (state) => void (this.#saved = JSON.parse(JSON.stringify(state)) as SavedState),
      onLeft: () => (this.hasLeft = true),
    });
    await this.#cluster.outcome(this.#agent.start(), 30_000);
    return this;
  }

  stop(): Promise<void> {
    return this.#cluster.outcome(must(this.#agent, 'an agent').stop());
  }

  failAll(fault: 'refusing' | 'silent'): void {
    for (const { id } of this.#cluster.members) this.faults.set(id, fault);
  }

  /** Starts a request, such as `GET kv/a`, without running the cluster. */
  async send(line: string, body?: unknown, token = 'root', headers: object = {}): Promise<ConsulResponse> {
    const [method, path] = line.split(' ');
    const request = {
      method,
      url: `/v1/${path}`,
      headers: { 'x-consul-token': token, ...headers },
      socket: new FakeSocket(),
      iterator: () => [Buffer.from(JSON.stringify(body) ?? '')],
    };
    const page = await must(this.#agent, 'an agent').http.answer(request as unknown as IncomingMessage);
    return { status: page.status, text: await textOf(page), index: page.headers?.['X-Consul-Index'] ?? '' };
  }

  call(...request: Parameters<MemoryAgent['send']>): Promise<ConsulResponse> {
    return this.#cluster.outcome(this.send(...request), 60_000);
  }

  /** Throws unless the request succeeds. */
  async put(path: string, body?: unknown, token?: string): Promise<string> {
    const { status, text } = await this.call(`PUT ${path}`, body, token);
    if (status !== 200) throw new Error(`${status} ${text}`);
    return text;
  }

  #deliver(at: string, { body, method, onSent, path, signal, token = this.token }: Attempt): Promise<MemberResponse> {
    const [from, socket] = [this.#address, new FakeSocket()];
    const headers = {
      [agentHeaders.node]: this.#name,
      [agentHeaders.address]: from,
      [agentHeaders.key]: `key ${from}`,
    };
    return new Promise((resolve, reject) => {
      signal.addEventListener('abort', () => {
        reject(new Error('aborted'));
        socket.destroy();
      });
      const exchange = async (): Promise<void> => {
        if (this.faults.get(at) === 'refusing') throw new Error('connection refused');
        onSent?.();
        const page = await this.#cluster.open(`${method} ${path}`, body?.toString(), {
          as: token,
          at,
          from,
          headers,
          socket,
        });
        const entries = Object.entries(page.headers ?? {}).map(([name, value]) => [name.toLowerCase(), value] as const);
        const response = {
          status: page.status,
          headers: Object.fromEntries(entries),
          body: Buffer.from(await textOf(page)),
        };
        if (this.faults.get(at) === 'lossy') throw new Error('connection reset');
        if (this.faults.get(at) !== 'silent') resolve(response);
      };
      if (this.faults.get(at) !== 'silent') exchange().catch(reject);
    });
  }
}
