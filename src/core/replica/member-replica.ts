import { isDeepStrictEqual } from 'node:util';
import { assert, must } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { RollcallError, StorageError } from '../../domain/errors.ts';
import { membersOf } from '../raft/membership.ts';
import type { MemberId } from '../raft/types.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { Command, CommandResult } from '../state-machine/types.ts';
import type { MembershipRecord } from '../storage/log/entry-log.ts';
import { Bootstrap } from './bootstrap.ts';
import type { AdminOperations } from './membership/admin-operations.ts';
import type { ClusterAdmin } from './membership/cluster-admin.ts';
import type { MembershipUpdate } from './consensus/consensus-turn.ts';
import type { ConsensusEvents } from './consensus/consensus-port.ts';
import { Feed } from './feed.ts';
import { unknownAgeMs } from './serving/freshness.ts';
import { watchForSuccessor } from './membership/successor.ts';
import { PeerQueries } from './peer-queries.ts';
import { closeRecovered } from './recovery.ts';
import { bootstrapping, removed, stopping } from './rejections.ts';
import type { MemberReplicaOptions } from './member-options.ts';
import { Serving } from './serving/serving.ts';
import { statusOf, type StatusSources } from './replica-status.ts';
import type { AppliedTurn, RenewResult, Replica, ReplicaStatus } from './types.ts';

type Phase = StatusSources['phase'];

/** One member from start to stop. Rejects every call with NOT_SERVING until it serves. */
export class MemberReplica implements Replica {
  readonly electionTimeoutMs: number;
  /** Changes of all tables except the instances. */
  readonly feed: Feed;
  readonly admin: ClusterAdmin = {
    membership: () => this.#operations().membership(),
    changeMembership: (...operation) => this.#live((serving) => serving.operations.changeMembership(...operation)),
    transferLeadership: (to) => this.#live((serving) => serving.operations.transferLeadership(to)),
  };
  readonly #options: MemberReplicaOptions;
  readonly #startedMs: number;
  readonly #appliedListeners = new Set<(turn: AppliedTurn) => void>();
  readonly #replacedListeners = new Set<(revision: number) => void>();
  readonly #queries = new PeerQueries();
  readonly #emptyState: Registry;
  #phase: Phase = 'forming';
  readonly #bootstrap: Bootstrap;
  #serving: Serving | undefined;
  #freeBytes = 0;
  #removed = false;
  #splitMembers: readonly MemberId[] = [];
  #requestStop: () => void = () => undefined;
  #starting: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(options: MemberReplicaOptions) {
    this.#options = options;
    this.electionTimeoutMs = options.times.electionTimeoutMs;
    this.#startedMs = options.clock.monotonicMs();
    this.#emptyState = options.createState();
    const stopRequested = new Promise<void>((resolve) => {
      this.#requestStop = resolve;
    });
    this.#bootstrap = new Bootstrap(options, stopRequested, () => this.#phase !== 'forming');
    this.feed = new Feed(this);
    options.consensus.attach(this.#events());
  }

  get state(): Registry {
    return this.#serving?.state.registry ?? this.#emptyState;
  }

  /** The id from the data directory, once that has been read: see `rejoinedId`. */
  get memberId(): MemberId {
    return this.#bootstrap.memberId;
  }

  get clusterId(): string {
    return this.#bootstrap.identity?.clusterId ?? '';
  }

  get phase(): Phase {
    return this.#phase;
  }

  /**
   * Starts the member. Resolves once it serves, even without a leader, or if it is stopped before. Rejects with
   * StorageError if its disk or its place in the cluster does not allow a start.
   *
   * @param onListening Called with the port for peers as soon as the member listens.
   */
  start(onListening: (peerPort: number) => void = () => undefined): Promise<void> {
    assert(this.#starting === undefined, 'member started twice');
    this.#starting = this.#start(onListening);
    return this.#starting;
  }

  /**
   * Stops the member. Everything acknowledged becomes durable, and everything else is rejected. Rejects if the disk
   * fails, or does not answer within `graceMs`. May be called at any time, and twice.
   */
  stop(graceMs: number): Promise<void> {
    this.#phase = 'stopping';
    this.#requestStop();
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  async #start(onListening: (peerPort: number) => void): Promise<void> {
    ({ freeBytes: this.#freeBytes } = await this.#options.storage.space.read());
    if ((await this.#bootstrap.run(onListening)) && this.#phase === 'forming') this.#serve();
  }

  async #stop(graceMs: number): Promise<void> {
    const { clock, consensus } = this.#options;
    const endMs = clock.monotonicMs() + graceMs;
    // The startup cache is optional, so it must leave time to close everything.
    const startupCacheDeadlineMs = endMs - graceMs / 5;
    await this.handOver(graceMs / 2);
    try {
      await within(clock, endMs - clock.monotonicMs(), graceMs, this.#close(startupCacheDeadlineMs));
    } finally {
      await consensus.stop(Math.max(0, endMs - clock.monotonicMs()));
    }
  }

  async #close(startupCacheDeadlineMs: number): Promise<void> {
    if (this.#serving !== undefined) {
      await this.#serving.stop(startupCacheDeadlineMs);
      return;
    }
    // A running start notices the phase at its next step and ends. Its own caller gets its error.
    await this.#starting?.catch(() => undefined);
    const { recovered } = this.#bootstrap;
    if (recovered !== undefined) await closeRecovered(recovered, this.#options.consensus);
  }

  /**
   * Transfers leadership before this member leaves, so that nobody has to wait for an election timeout. Resolves when
   * another member leads, or after `msMax`, at most an election timeout. Resolves at once if this member does not lead.
   */
  async handOver(msMax: number): Promise<void> {
    const serving = this.#serving;
    if (serving === undefined || serving.soft.role !== 'leader' || serving.fenced || this.#removed) return;
    await handOver(serving.operations, this.#options.clock, Math.min(msMax, this.electionTimeoutMs));
  }

  execute(command: Command, deadlineMs?: number): Promise<CommandResult> {
    return this.#live((serving) => serving.execute(command, deadlineMs));
  }

  renew(leaseIds: readonly number[]): Promise<readonly RenewResult[]> {
    return this.#live((serving) => serving.renew(leaseIds));
  }

  leaseAgeMs(leaseId: number): number | undefined {
    return this.#serving?.leases.ageMs(leaseId);
  }

  readBarrier(): Promise<void> {
    return this.#live((serving) => serving.readBarrier());
  }

  async *backup(version: string, isStale: boolean = false): ReturnType<Replica['backup']> {
    this.assertServing();
    yield* must(this.#serving, 'parts of a serving member').backups.read(version, isStale);
  }

  async request(...[member, ...query]: Parameters<Replica['request']>): Promise<Uint8Array | undefined> {
    if (this.#phase !== 'serving' || this.#serving === undefined) return undefined;
    return this.#queries.request(this.memberId, this.#serving.forwarder, member, ...query);
  }

  onQuery(...responder: Parameters<Replica['onQuery']>): void {
    this.#queries.set(...responder);
  }

  waitForRevision(revision: number): Promise<void> {
    return this.#live((serving) => serving.waitForRevision(revision));
  }

  ageMs(): number {
    return this.#serving?.freshness.ageMs() ?? unknownAgeMs;
  }

  /** Throws if this member must not serve even stale reads. */
  assertServing(): void {
    if (this.#phase === 'forming') throw bootstrapping(this.#bootstrap.waitingFor);
    if (this.#phase !== 'serving') throw stopping();
    if (this.#removed) throw removed();
    this.#serving?.assertServing();
  }

  onApplied(listener: (turn: AppliedTurn) => void): () => void {
    this.#appliedListeners.add(listener);
    return () => this.#appliedListeners.delete(listener);
  }

  onReplaced(listener: (revision: number) => void): () => void {
    this.#replacedListeners.add(listener);
    return () => this.#replacedListeners.delete(listener);
  }

  status(): ReplicaStatus {
    const { identity, membership, recovered, waitingFor } = this.#bootstrap;
    return statusOf({
      memberId: this.memberId,
      identity,
      levels: this.#options.levels,
      membership,
      phase: this.#phase,
      waitingFor,
      serving: this.#serving,
      recovered,
      consensus: this.#options.consensus.status(),
      diskFreeBytes: this.#freeBytes,
      memory: this.#options.memory,
      awaitedMembers: this.#bootstrap.awaitedMembers,
      splitMembers: this.#splitMembers,
      backupError: this.#options.backupError?.() ?? '',
      uptimeMs: Math.round(this.#options.clock.monotonicMs() - this.#startedMs),
    });
  }

  async #live<T>(call: (serving: Serving) => Promise<T>): Promise<T> {
    this.assertServing();
    assert(this.#serving !== undefined, 'a serving member has its parts');
    return call(this.#serving);
  }

  #serve(): void {
    const { identity, membership, ownAddress, recovered, sponsors } = this.#bootstrap;
    assert(recovered !== undefined && membership !== undefined, 'a member serves what it has recovered');
    const { revision } = recovered.state.position;
    const { corruption, lastIndex } = recovered.consensus;
    const serving = new Serving({
      ...this.#options,
      memberId: this.memberId,
      clusterId: this.clusterId,
      membership,
      ownAddress,
      formState: () => this.#bootstrap.formState(),
      onMembership: (news) => this.#membershipChanged(news),
      recovered,
      queries: this.#queries,
      onApplied: (turn) => {
        for (const listener of this.#appliedListeners) listener(turn);
      },
      onReplaced: (newRevision) => {
        for (const listener of this.#replacedListeners) listener(newRevision);
      },
    });
    this.#serving = serving;
    this.#phase = 'serving';
    watchForSuccessor({
      ...this.#options,
      memberId: this.memberId,
      clusterId: this.clusterId,
      electionTimeoutMs: this.electionTimeoutMs,
      own: () => this.#bootstrap.formState(),
      awaited: () => this.#bootstrap.awaitedMembers,
      onSplit: (members) => (this.#splitMembers = members),
      hasLeader: () => serving.soft.leader !== '',
      isStopping: () => this.#phase !== 'serving',
      onEvent: (event) => this.#options.observer.event(event),
      onReplaced: (error) => serving.onFatal(error),
    });
    // Until now, readers saw an empty state.
    for (const listener of this.#replacedListeners) listener(revision);
    serving.start({
      identity: {
        clusterId: this.clusterId,
        memberId: this.memberId,
        directoryId: identity?.directoryId ?? '',
        boot: recovered.consensus.boot,
        // Random, so that two starts with the same boot do not share it. 0 means none.
        startId: 1 + this.#options.random.below('start-id', Number.MAX_SAFE_INTEGER),
        clientAddress: this.#options.clientAddress,
        peerAddress: ownAddress,
        // Peers reject a member that has lost entries unknowingly. This member knows of its loss, and does not vote.
        startIndex: corruption === undefined ? lastIndex : Number.MAX_SAFE_INTEGER,
        levels: this.#options.levels,
      },
      addresses: new Map(this.#options.initialMembers.map(({ id, peerAddress }) => [id, peerAddress])),
      sponsors,
    });
  }

  #membershipChanged({ inForce, committed, committedIndex, cause }: MembershipUpdate): void {
    if (inForce !== committed) return;
    const before = this.#bootstrap.membership;
    this.#bootstrap.membershipChanged(committed);
    const names = (records: readonly { readonly id: string }[]): string => records.map(({ id }) => id).join(' ');
    const { voters, learners } = committed;
    // At a start, nothing has changed yet.
    if (!isDeepStrictEqual(before, committed)) {
      const event = { index: committedIndex, voters: names(voters), learners: names(learners) };
      this.#options.observer.event({ kind: 'membership', ...event, ...cause });
    }
    const isOf = (one: MembershipRecord): boolean => membersOf(one).some(({ id }) => id === this.memberId);
    const wasOf = before !== undefined && isOf(before);
    if (!isOf(committed) && (wasOf || committed.removedIds.includes(this.memberId))) this.#wasRemoved(this.memberId);
  }

  /**
   * The cluster has removed this member. It ends one election timeout later. Until then, the others learn from it what
   * was committed, and the caller learns that the removal is done.
   */
  #wasRemoved(by: MemberId): void {
    if (this.#removed) return;
    this.#removed = true;
    this.#options.observer.event({ kind: 'removed', by });
    this.#serving?.retire();
    this.#options.clock.setTimer(this.electionTimeoutMs, () => {
      if (this.#phase !== 'serving') return;
      const problem = `member ${this.memberId} was removed from cluster ${this.clusterId} for good`;
      const advice = 'To add this machine again, start with an empty directory, a new member id and --join';
      this.#serving?.onFatal(new StorageError('refused', 'identity', `${problem}. ${advice}.`));
    });
  }

  /** Passes the events of the consensus side to the serving side, if it has started. */
  #events(): ConsensusEvents {
    const { observer } = this.#options;
    return {
      onTurn: (turn) => this.#serving?.onTurn(turn),
      onTick: (stalled) => this.#serving?.onTick(stalled),
      onStall: () => this.#serving?.onStall(),
      onStateReplaced: (base) => this.#serving?.onStateReplaced(base),
      activateSnapshot: (base) => this.#serving?.state.install.activate(base) ?? Promise.reject(stopping()),
      onSnapshotDurable: () => this.#serving?.state.install.durable(),
      onForwarded: (from, boot, forwarded) => this.#serving?.onForwarded(from, boot, forwarded),
      onConnected: (peer) => observer.event({ kind: 'connected', peer }),
      onUnreachable: (peer, reason) => {
        observer.event({ kind: 'unreachable', peer, reason });
        this.#serving?.forwarder.unreachable(peer);
      },
      onLogUnreadable: (peer, problem) => observer.event({ kind: 'log-unreadable', peer, problem }),
      onSuspected: (leader, term) => observer.event({ kind: 'suspected', leader, term }),
      onRemoved: (by) => this.#wasRemoved(by),
      onUnsent: (peer) => this.#serving?.forwarder.unreachable(peer),
      onSnapshot: (incoming) => this.#serving?.state.snapshots.receive(incoming) ?? Promise.reject(stopping()),
      onLate: (kind, ms) => observer.late?.(kind, ms),
      onFatal: (error) => {
        if (this.#serving === undefined) observer.fatal(error);
        else this.#serving.onFatal(error);
      },
    };
  }

  #operations(): Serving['operations'] {
    // A removed member still shows the members that it knew last.
    if (!this.#removed) this.assertServing();
    return must(this.#serving, 'parts of a serving member').operations;
  }
}

/** Transfers leadership to another member. Resolves when that leads, or after `msMax`. */
async function handOver(
  operations: Pick<AdminOperations, 'transferLeadership'>,
  clock: Clock,
  msMax: number,
): Promise<void> {
  let timer: Timer | undefined;
  const late = new Promise<void>((resolve) => {
    timer = clock.setTimer(msMax, resolve);
  });
  try {
    await Promise.race([late, operations.transferLeadership('')]);
  } catch (error) {
    // There is no other member, or none took over in time. An election will follow.
    if (!(error instanceof RollcallError)) throw error;
  } finally {
    timer?.cancel();
  }
}

/** Rejects if `work` takes longer than `ms`. The work itself continues. The message names the whole grace period. */
async function within(clock: Clock, ms: number, graceMs: number, work: Promise<void>): Promise<void> {
  let timer: Timer | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = clock.setTimer(ms, () => reject(new StorageError('io', 'disk', `does not answer within ${graceMs} ms`)));
  });
  try {
    await Promise.race([work, late]);
  } finally {
    timer?.cancel();
  }
}
