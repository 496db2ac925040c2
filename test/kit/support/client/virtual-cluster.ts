import { supportedLevels } from '../../../../src/domain/feature-levels.ts';
import { composeServices, type MemberServices } from '../../../../src/server/member-services.ts';
import { MemoryCluster } from '../../doubles/memory-cluster.ts';
import type { ServingProcess } from '../../simulator/wire/serving-process.ts';
import type { VirtualNetwork } from './virtual-network.ts';

const tickMs = 5;
const noProblems = {
  problems: [],
  services: [],
  lostHosts: [],
  members: [],
  trend: [],
  ends: [],
  gaps: [],
  computedMs: 0,
};

/** Real members that serve the gRPC API on a virtual network. */
export class VirtualCluster {
  readonly addresses: readonly string[];
  readonly services = new Map<string, MemberServices>();
  readonly #net: VirtualNetwork;
  readonly #cluster: MemoryCluster;
  readonly #frontEnds = new Map<string, ServingProcess>();

  /**
   * Resolves when the cluster accepts every kind of write. Another seed gives it another cluster id.
   *
   * @param leaderTasks Runs guards, warm-ups and checks. No probe succeeds here, so missing instances are then dropped.
   */
  static async start(
    net: VirtualNetwork,
    ids: readonly string[] = ['a'],
    seed = 1,
    { leaderTasks = false } = {},
  ): Promise<VirtualCluster> {
    const cluster = new VirtualCluster(net, ids, seed, leaderTasks);
    await Promise.all(ids.map((id) => cluster.startMember(id)));
    const isUpgraded = (id: string): boolean =>
      cluster.#cluster
        .member(id)
        .events.some((each) => each.kind === 'feature-level' && each.level === supportedLevels.max);
    await net.until(() => ids.some(isUpgraded), 'the newest feature level');
    return cluster;
  }

  private constructor(net: VirtualNetwork, ids: readonly string[], seed: number, hasTasks: boolean) {
    this.addresses = ids.map((id) => `${id}:2`);
    this.#net = net;
    this.#cluster = new MemoryCluster({
      ids,
      seed,
      leaderTasks: (parts, id) => (hasTasks ? (this.services.get(id)?.health.leaderTasks(parts) ?? []) : []),
    });
    net.clock.setTimer(tickMs, () => this.#tick());
  }

  get leader(): string | undefined {
    return this.#cluster.members.find(({ replica }) => replica?.status().role === 'leader')?.id;
  }

  async startMember(id: string): Promise<void> {
    await this.#cluster.start(id);
    const { clock = this.#cluster.clock, fatal } = this.#cluster.member(id);
    const services = composeServices({
      version: 'test',
      replica: this.#cluster.replica(id),
      clock,
      random: this.#cluster.random,
      peerAddress: `${id}:1`,
      clientAddress: `${id}:2`,
      limits: { callsInFlightMax: 2_048, watchesPerConnectionMax: 1_000, watchBacklogBytesMax: 2 ** 24 },
      onFatal: (error) => fatal.push(error),
    });
    this.services.set(id, services);
    const { registry, cluster, traffic, config, locks } = services;
    const problems = { list: () => noProblems };
    this.#frontEnds.set(id, this.#net.serve(`${id}:2`, { registry, cluster, traffic, config, locks, problems }));
  }

  replica(id: string): ReturnType<MemoryCluster['replica']> {
    return this.#cluster.replica(id);
  }

  kill(id: string): void {
    this.#frontEnds.get(id)?.kill();
    this.#cluster.kill(id);
    this.services.delete(id);
  }

  /** Suspends the member's timers and replication. Its connections stay open. */
  freeze(id: string): void {
    this.#cluster.freeze(id);
  }

  #tick(): void {
    const { clock, members } = this.#cluster;
    clock.advance(this.#net.clock.monotonicMs() - clock.monotonicMs());
    const [cause] = members.flatMap(({ fatal }) => fatal);
    if (cause !== undefined) throw new Error('a member has failed', { cause });
    this.#net.clock.setTimer(tickMs, () => this.#tick());
  }
}
