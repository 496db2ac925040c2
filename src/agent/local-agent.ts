import type { Clock } from '../base/clock.ts';
import { ServerError } from '../frontends/consul/request.ts';
import type { ConsulConfig } from './config/consul-config.ts';
import { HttpApi } from './http-api.ts';
import type { AgentLog } from './log.ts';
import { DnsForwarder } from './members/dns-forwarder.ts';
import { Forwarder } from './members/forwarder.ts';
import { MemberPool } from './members/member-pool.ts';
import type { MemberResponse, Transport } from './members/transport.ts';
import { NodeSync, type NodeSyncOptions } from './node/node-sync.ts';
import { NodeWrites } from './node/node-writes.ts';

export type NodeConfig = Pick<ConsulConfig, 'checks' | 'defaultToken' | 'meta' | 'services'>;

export interface LocalAgentOptions extends Pick<NodeSyncOptions, 'save' | 'saved'> {
  readonly clock: Clock;
  readonly log: AgentLog;
  readonly name: string;
  /** In the order of preference. */
  readonly members: readonly URL[];
  readonly preferredMembers?: readonly URL[];
  readonly transport: Transport;
  readonly config: NodeConfig;
  readonly readConfig: () => Promise<NodeConfig>;
  /** Called when `consul leave` has removed the node. */
  readonly onLeft: () => void;
}

/** An agent without its listeners and files. */
export class LocalAgent {
  readonly http: HttpApi;
  readonly dns: DnsForwarder;
  readonly #options: LocalAgentOptions;
  readonly #members: MemberPool;
  readonly #node: NodeSync;
  #config: NodeConfig;
  #started: Promise<void> | undefined;
  #reloaded: Promise<unknown> = Promise.resolve();

  constructor(options: LocalAgentOptions) {
    const { clock, config, transport } = options;
    this.#options = options;
    this.#config = config;
    const members = (this.#members = new MemberPool(options.members, transport, clock, options.preferredMembers));
    this.#node = new NodeSync({ ...options, members, meta: () => this.#config.meta });
    this.#node.state.setFiles(config);
    this.dns = new DnsForwarder(members, clock);
    this.http = new HttpApi({
      forwarder: new Forwarder(members, clock),
      writes: new NodeWrites(this.#node, members),
      defaultToken: () => this.#config.defaultToken,
      started: () => this.start(),
      reload: () => this.reload(),
      leave: (token) => this.#leave(token),
    });
  }

  /** Resolves after the first sync, even if that fails. Rejects if the state cannot be saved. */
  start(): Promise<void> {
    const node = this.#node;
    return (this.#started ??= node.change(() => node.state.resume()).then(() => node.sync()));
  }

  /** An invalid file changes nothing. */
  reload(): Promise<void> {
    const node = this.#node;
    const reloaded = this.#reloaded.then(async () => {
      const config = await this.#options.readConfig();
      await node.change(() => {
        node.state.setFiles(config);
        this.#config = config;
      });
      await node.sync();
      if (node.problems.length > 0) throw new ServerError(`The files are loaded, but: ${node.problems.join('\n')}`);
      this.#options.log.info('reloaded the configuration');
    });
    this.#reloaded = reloaded.catch(() => undefined);
    return reloaded;
  }

  async stop(): Promise<void> {
    this.#members.close();
    await this.#node.stop();
  }

  async #leave(token: string): Promise<MemberResponse> {
    const body = Buffer.from(JSON.stringify({ Node: this.#options.name }));
    const response = await this.#node.change(async () => {
      const removed = await this.#members.send({ method: 'PUT', path: 'catalog/deregister', token, body });
      if (removed.status === 200) void this.#node.stop();
      return removed;
    });
    if (response.status === 200) this.#options.onLeft();
    return response;
  }
}
