import type { Clock } from '../base/clock.ts';
import { ServerError } from '../frontends/consul/request.ts';
import type { ConsulConfig } from './config/consul-config.ts';
import { HttpApi } from './http-api.ts';
import { type AgentLog, messageOf } from './log.ts';
import { DnsForwarder } from './members/dns-forwarder.ts';
import { Forwarder } from './members/forwarder.ts';
import { KnownPermissions } from './members/known-permissions.ts';
import { MemberPool } from './members/member-pool.ts';
import type { Transport } from './members/transport.ts';
import { LocalEntries } from './node/local-entries.ts';
import { NodeCommands } from './node/node-commands.ts';
import { NodeReads } from './node/node-reads.ts';
import { NodeSync, type NodeSyncOptions } from './node/node-sync.ts';
import { NodeWrites } from './node/node-writes.ts';

export type NodeConfig = Pick<
  ConsulConfig,
  'checks' | 'defaultToken' | 'leaveSignals' | 'meta' | 'restrictions' | 'services'
>;

/** systemd kills the agent after 10 s. */
const leaveMsMax = 5_000;

export interface LocalAgentOptions extends Pick<NodeSyncOptions, 'save' | 'saved'> {
  readonly clock: Clock;
  readonly log: AgentLog;
  readonly name: string;
  readonly address: string;
  /** In the order of preference. */
  readonly members: readonly URL[];
  readonly preferredMembers?: readonly URL[];
  readonly transport: Transport;
  readonly config: NodeConfig;
  /** `onAccepted` runs only if the node accepts the definitions. */
  readonly readConfig: () => Promise<NodeConfig & { readonly onAccepted?: () => void }>;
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
    const { address, clock, config, name, onLeft, saved, transport } = options;
    this.#options = options;
    this.#config = config;
    const members = (this.#members = new MemberPool(options.members, transport, clock, options.preferredMembers));
    const forwarder = new Forwarder(members, clock);
    const permissions = new KnownPermissions(members, clock, saved?.permissions ?? [], (token) =>
      forwarder.forget(token),
    );
    // If the saved state has no permissions yet, infer them from the definitions that the members accepted.
    const accepted = [
      ...(saved?.services.filter(({ digest }) => digest !== undefined) ?? []),
      ...(saved?.checks.filter(({ isAccepted }) => isAccepted) ?? []),
    ];
    for (const { service, token } of saved?.permissions === undefined ? accepted : [])
      permissions.allow(token, service);
    const [meta, defaultToken] = [() => this.#config.meta, () => this.#config.defaultToken];
    const node = (this.#node = new NodeSync({ ...options, members, permissions, meta, defaultToken }));
    node.state.setFiles(config);
    const entries = new LocalEntries(node.state, permissions, () => ({ name, address, meta: meta() }));
    const started = (): Promise<void> => this.start();
    this.dns = new DnsForwarder(members, clock);
    this.http = new HttpApi({
      forwarder,
      started,
      reads: new NodeReads({ clock, entries, forwarder, members, name, node, permissions, started }),
      writes: new NodeWrites(node, members, permissions, entries),
      commands: new NodeCommands({ members, name, node, onLeft, permissions, reload: () => this.reload() }),
      config: () => this.#config,
    });
  }

  /** Resolves after the first sync, even if that fails. */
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
        config.onAccepted?.();
      });
      await node.sync();
      if (node.rejections.length > 0) throw new ServerError(`The files are loaded, but: ${node.rejections.join('\n')}`);
      this.#options.log.info('reloaded the configuration');
    });
    this.#reloaded = reloaded.catch(() => undefined);
    return reloaded;
  }

  async stop(): Promise<void> {
    this.#members.close();
    await this.#node.stop();
  }

  /** Removes the node if the configuration says so for this signal. Call `stop` afterwards. Never rejects. */
  async leaveOn(signal: string): Promise<void> {
    const { clock, log } = this.#options;
    if (!this.#config.leaveSignals.includes(signal)) return;
    const timer = clock.setTimer(leaveMsMax, () => this.#members.close());
    await this.#node.leave().then(
      () => log.info('left the cluster'),
      (error: unknown) => log.warn(`cannot leave, so the node fails when its lease expires: ${messageOf(error)}`),
    );
    timer.cancel();
  }
}
