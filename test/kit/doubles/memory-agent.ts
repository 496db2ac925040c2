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
  /** `silent` drops all packets, `lossy` closes the connection in place of each response, and `late` sends 408. */
  readonly faults = new Map<string, 'refusing' | 'silent' | 'lossy' | 'late'>();
  readonly warnings: string[] = [];
  /** The content of its configuration file. */
  file: object = {};
  token = 'root';
  hasLeft = false;
  isDiskFull = false;
  /** False: the members take it for an agent from before scoped ids. */
  isScoped = true;
  /** The members respond to this token with 429. */
  limitedToken: string | undefined;
  /** The caller's address. */
  from = '127.0.0.1';
  /** Set it before the start, to be another agent than the one at this address. */
  key: string;
  saved: SavedState | undefined;
  /** Each would switch a real agent's credentials. */
  acceptedReloads = 0;
  readonly #cluster: ConsulCluster;
  readonly #name: string;
  readonly #address: string;
  #agent: LocalAgent | undefined;

  constructor(cluster: ConsulCluster, name: string, address: string) {
    this.#cluster = cluster;
    this.#name = name;
    this.#address = address;
    this.key = `key ${address}`;
  }

  async start(): Promise<this> {
    const warn = (message: unknown): void => void this.warnings.push(String(message));
    const read = (): ReturnType<typeof consulConfigOf> =>
      consulConfigOf([{ file: 'a.json', content: this.file }], false, warn);
    this.#agent = new LocalAgent({
      clock: this.#cluster.clock,
      log: { info: () => undefined, warn, error: warn },
      name: this.#name,
      address: this.#address,
      members: this.#cluster.members.map(({ id }) => new URL(`http://${id}`)),
      transport: { send: ({ host }, attempt) => this.#deliver(host, attempt), close: () => undefined },
      config: read(),
      readConfig: async () => ({
        onAccepted: () => {
          this.acceptedReloads++;
        },
        ...read(),
      }),
      saved: structuredClone(this.saved),
      save: async (state) => {
        if (this.isDiskFull) throw new Error('ENOSPC');
        this.saved = JSON.parse(JSON.stringify(state)) as SavedState;
      },
      onLeft: () => (this.hasLeft = true),
    });
    await this.#cluster.outcome(this.#agent.start(), 30_000);
    return this;
  }

  async stop(signal = ''): Promise<void> {
    const agent = must(this.#agent, 'an agent');
    await this.#cluster.outcome(
      agent.leaveOn(signal).then(() => agent.stop()),
      9_000,
    );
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
      socket: Object.assign(new FakeSocket(), { remoteAddress: this.from }),
      iterator: () => [Buffer.from(JSON.stringify(body) ?? '')],
    };
    const page = await must(this.#agent, 'an agent').http.respond(request as unknown as IncomingMessage);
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
      [agentHeaders.key]: this.key,
      [agentHeaders.scoped]: this.isScoped ? '1' : '',
    };
    return new Promise((resolve, reject) => {
      signal.addEventListener('abort', () => {
        reject(new Error('aborted'));
        socket.destroy();
      });
      const exchange = async (): Promise<void> => {
        if (this.faults.get(at) === 'refusing') throw new Error('connection refused');
        onSent?.();
        if (this.faults.get(at) === 'late') return resolve({ status: 408, headers: {}, body: Buffer.alloc(0) });
        if (token === this.limitedToken) return resolve({ status: 429, headers: {}, body: Buffer.from('too many') });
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
