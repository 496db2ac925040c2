import type { Timer } from '../../../base/clock.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { LogBase, MemberId, SoftState } from '../../raft/types.ts';
import { encodeCommand } from '../../state-machine/codecs/command-codec.ts';
import type { Command, CommandResult } from '../../state-machine/types.ts';
import type { Forwarded } from '../../transport/types.ts';
import type { ConsensusTurn } from '../consensus/consensus-turn.ts';
import type { ConsensusPort, ConsensusStart } from '../consensus/consensus-port.ts';
import { LeaderTasks } from '../leader-task.ts';
import { weightOf } from '../entry-weight.ts';
import type { ReplicaEvent } from '../events.ts';
import { verifyStartupCache, saveStartupCache, unverifiedIndex } from '../cached-startup.ts';
import { Forwarder } from '../forwarding/forwarder.ts';
import { LeaseService, renewAt, unavailable } from '../leases/lease-service.ts';
import { heldKeys, heldLocks, LockReleases } from '../leases/lock-releases.ts';
import { AdminOperations } from '../membership/admin-operations.ts';
import { closeRecovered } from '../recovery.ts';
import { fenced, removed, restoring, split, stopping } from '../rejections.ts';
import type { RenewResult } from '../types.ts';
import { Admission } from './admission.ts';
import { Freshness } from './freshness.ts';
import { FullDisk } from './full-disk.ts';
import { HashCheck } from './hash-check.ts';
import { HistoryLimiter } from './history-limiter.ts';
import { MemoryGuard, memoryReport } from './memory-guard.ts';
import { PeerRequests } from './peer-requests.ts';
import { ReadBarriers } from './read-barriers.ts';
import { ReplicatedState } from './replicated-state.ts';
import type { ServingOptions } from './serving-options.ts';
import { StateBackups } from './state-backups.ts';
import { WriteCalls } from './write-calls.ts';

/**
 * The serving side of a member that belongs to a cluster. It answers calls and keeps leases. The consensus side reports
 * to it once a turn.
 */
export class Serving {
  readonly state: ReplicatedState;
  readonly leases: LeaseService;
  readonly forwarder: Forwarder;
  readonly operations: AdminOperations;
  readonly freshness: Freshness;
  readonly fullDisk: FullDisk;
  readonly memory: MemoryGuard;
  readonly backups: StateBackups;
  readonly #options: ServingOptions;
  readonly #consensus: ConsensusPort;
  readonly #calls: WriteCalls;
  readonly #admission: Admission;
  readonly #barriers: ReadBarriers;
  readonly #hashes: HashCheck;
  readonly #leaderTasks: LeaderTasks;
  readonly #requests: PeerRequests;
  #soft: SoftState = { role: 'follower', term: 0, leader: '', ownTermCommitted: false };
  #ticks = 0;
  #scheduled: Timer | undefined;
  #fenced = false;
  #split = false;
  #isRetired = false;
  #stopped = false;

  constructor(options: ServingOptions) {
    this.#options = options;
    const { clock, consensus, memberId, recovered, times } = options;
    this.freshness = new Freshness({ nowMs: () => clock.monotonicMs(), barrier: () => this.readBarrier(true) });
    this.#consensus = consensus;
    this.forwarder = new Forwarder({
      forward: (to, boot, forwarded) => consensus.forward(to, boot, forwarded),
      requestTimeoutTicks: times.callTimeoutTicks,
      onRequest: (from, request, respond) => this.#requests.handle(from, request, respond),
      onMalformed: (from, error) => options.observer.event({ kind: 'malformed-forward', from, problem: error.message }),
      onFailed: (to, error) => options.observer.event({ kind: 'forward-failed', to, problem: String(error) }),
    });
    this.#calls = new WriteCalls({
      clock,
      memberId,
      timeoutTicks: times.callTimeoutTicks,
      propose: (id, data) => this.#consensus.propose(id, data),
      request: (to, request, onResponse, isRepeatable) => this.forwarder.request(to, request, onResponse, isRepeatable),
    });
    this.#barriers = new ReadBarriers({
      memberId,
      boot: recovered.consensus.boot,
      timeoutTicks: times.callTimeoutTicks,
      revisionTimeoutTicks: times.electionTicksMax,
      readIndex: (context) => this.#consensus.readIndex(context),
    });
    this.fullDisk = this.#makeFullDisk();
    this.memory = this.#makeMemoryGuard();
    this.state = this.#makeState();
    const parts = { calls: this.#calls, fullDisk: this.fullDisk, memory: this.memory };
    this.#admission = new Admission({ ...options, ...parts, state: () => this.state.registry });
    this.backups = new StateBackups({
      ...options,
      directory: recovered.directory,
      state: () => this.state.registry,
      assertServing: () => this.assertServing(),
      barrier: () => this.readBarrier(),
      flush: () => this.state.flusher.flushNow(),
      applied: () => this.state.lastApplied,
      onFatal: (error) => this.onFatal(error),
    });
    this.leases = this.#makeLeases();
    this.operations = this.#makeOperations();
    this.#hashes = this.#makeHashes();
    this.#leaderTasks = new LeaderTasks(
      {
        tickMs: times.tickMs,
        state: () => this.state.registry,
        propose: (body, reason) => this.execute({ actor: 'system', origin: memberId, reason, requestId: '', body }),
      },
      (context) => [
        this.leases,
        new LockReleases(context, heldLocks),
        new LockReleases(context, heldKeys),
        this.#hashes,
        this.fullDisk,
        this.memory,
        new HistoryLimiter(context, () => this.memory.shortage),
        ...(options.leaderTasks?.(context) ?? []),
      ],
      (error) => options.observer.taskFailed(error),
    );
    this.#requests = this.#makeRequests();
  }

  get soft(): SoftState {
    return this.#soft;
  }

  get fenced(): boolean {
    return this.#fenced;
  }

  start(start: ConsensusStart): void {
    const { flusher, hashes, registry, restore, skipped } = this.state;
    const { index, revision } = registry.position;
    this.#barriers.applied(index, revision);
    // The leader also compares members that have nothing to apply.
    hashes.record(index, registry.stateHash());
    skipped.start();
    this.#consensus.start(start);
    flusher.start();
    restore.start();
    const { clock, recovered } = this.#options;
    if (recovered.unchecked === undefined) return;
    verifyStartupCache(recovered.unchecked, clock, () => this.#stopped).catch((error: unknown) =>
      this.#checkFailed(error),
    );
  }

  async execute(command: Command, deadlineMs?: number): Promise<CommandResult> {
    this.assertServing();
    if (this.#split) throw split();
    const weight = this.#admission.admit(command, this.#soft.role === 'leader');
    const result = this.#calls.execute(command, { deadlineMs, weight });
    this.#schedule();
    return result;
  }

  async renew(leaseIds: readonly number[]): Promise<readonly RenewResult[]> {
    this.assertServing();
    if (this.leases.leading) return this.leases.renew(leaseIds);
    const { leader } = this.#soft;
    return leader === this.#options.memberId ? unavailable(leaseIds) : renewAt(leader, leaseIds, this.forwarder);
  }

  /**
   * @param isPiggybacked The barrier may wait for the next heartbeat, as for renewals and for the age of stale responses.
   */
  async readBarrier(isPiggybacked: boolean = false): Promise<void> {
    this.assertServing();
    const barrier = isPiggybacked ? this.#barriers.piggybackedBarrier() : this.#barriers.barrier();
    this.#schedule();
    const requestedMs = this.#options.clock.monotonicMs();
    await barrier;
    this.freshness.confirmed(requestedMs);
  }

  waitForRevision(revision: number): Promise<void> {
    this.assertServing();
    return this.#barriers.revision(revision);
  }

  onForwarded(from: MemberId, boot: number, forwarded: readonly Forwarded[]): void {
    if (!this.#stopped) this.forwarder.receive(from, boot, forwarded);
  }

  onTurn(turn: ConsensusTurn): void {
    if (this.#stopped) return;
    if (turn.membership !== undefined) {
      this.operations.known(turn.membership);
      this.#options.onMembership(turn.membership);
    }
    this.operations.transfersEnded(turn.transfersEnded);
    for (const end of turn.transfersEnded) this.#options.observer.event({ kind: 'transferred', ...end });
    if (turn.softState !== undefined) this.#roleChanged(turn.softState);
    for (const outcome of turn.proposed) this.#calls.proposed(outcome);
    for (const context of turn.abortedReads) this.#barriers.aborted(context);
    this.state.commit = turn.commit;
    if (turn.committed.length > 0) this.state.apply.push(turn.committed);
    for (const read of turn.confirmedReads) this.#barriers.confirmed(read);
    for (const peer of turn.snapshotsWanted) this.state.snapshots.send(peer);
    this.#schedule();
  }

  /** Waiting renewals and reads need rounds that start after the stall. */
  onStall(): void {
    this.#barriers.restart();
    this.#schedule();
  }

  onTick(stalled: boolean): void {
    if (this.#stopped) return;
    this.#ticks++;
    if (stalled) this.#options.observer.event({ kind: 'stalled', stallMsMin: this.#options.times.stallMs });
    this.forwarder.tick(this.#ticks);
    this.#calls.tick(this.#ticks);
    this.#barriers.tick(this.#ticks);
    this.#leaderTasks.tick(this.#ticks, stalled);
    this.operations.tick(this.#ticks);
    this.state.skipped.tick();
    if (this.state.restore.isOpen) this.state.restore.tick(this.#ticks);
    else if (!this.#fenced && this.#ticks % this.#options.times.heartbeatTicks === 0) this.freshness.request();
    // Forwarded writes may have returned in the meantime.
    if (this.#isRetired) this.retire();
  }

  onStateReplaced(base: LogBase): void {
    this.#calls.replaced(base.index);
    this.state.install.begin();
  }

  /** The cluster has removed this member, so nobody confirms its reads or accepts its writes. */
  retire(): void {
    this.#barriers.failAll(removed());
    this.#calls.retire(removed(), this.#isRetired && this.state.apply.backlog === 0);
    this.#isRetired = true;
  }

  onFatal(error: unknown): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#consensus.halt();
    this.state.apply.stop();
    this.state.install.stop();
    this.#options.observer.fatal(error);
  }

  /**
   * Rejects new calls, makes everything written durable, and closes the disk.
   *
   * @param startupCacheDeadlineMs At this monotonic time, the member gives up writing the startup cache.
   */
  async stop(startupCacheDeadlineMs: number): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#scheduled?.cancel();
    this.#leaderTasks.follow();
    // Stop the forwarder first: that requeues the forwarded writes, which `endAll` then fails.
    this.forwarder.stop();
    this.#calls.endAll(stopping());
    this.operations.stop(stopping());
    this.#barriers.failAll(stopping());
    this.state.install.stop();
    this.#consensus.halt();
    this.state.apply.stop();
    try {
      await this.#consensus.settle();
      await this.state.flusher.stop();
      const problem = await this.#saveStartupCache(startupCacheDeadlineMs);
      if (problem !== undefined) this.#options.observer.event({ kind: 'startup-cache-skipped', problem });
    } finally {
      await closeRecovered(this.#options.recovered, this.#consensus);
    }
  }

  async #saveStartupCache(deadlineMs: number): Promise<string | undefined> {
    const { clock, recovered, storage } = this.#options;
    const { store } = recovered.directory;
    // Fencing and restoring have their own log messages.
    if (this.#fenced || this.state.restore.isOpen) return undefined;
    if (unverifiedIndex(recovered.unchecked, store) !== undefined) return 'the previous one is not verified yet';
    return saveStartupCache(this.state.registry, store, storage.space, () => clock.monotonicMs() >= deadlineMs);
  }

  #schedule(): void {
    if (this.#stopped || this.#scheduled !== undefined) return;
    this.#scheduled = this.#options.clock.nextTurn(() => {
      this.#scheduled = undefined;
      this.#barriers.dispatch();
      this.#calls.dispatch();
    });
  }

  #roleChanged(soft: SoftState): void {
    const before = this.#soft;
    this.#soft = soft;
    if (soft.role !== before.role || soft.term !== before.term || soft.leader !== before.leader) {
      this.#options.observer.event({ kind: 'role', role: soft.role, term: soft.term, leader: soft.leader });
      if (soft.role !== 'leader' || soft.term !== before.term) this.#leaderTasks.follow();
      // Notify the forwarder first, so that the writes it requeues go to the new leader together with the others.
      this.forwarder.leaderChanged(soft.leader);
      this.#calls.leaderChanged(soft.leader);
      this.operations.roleChanged();
    }
    this.#leadIfReady();
  }

  /** Leader tasks start once an entry of the current term is applied: only then is the state complete. */
  #leadIfReady(): void {
    if (this.#leaderTasks.leading || this.#soft.role !== 'leader' || this.#fenced) return;
    if (this.state.registry.position.term !== this.#soft.term) return;
    this.#leaderTasks.lead(this.#soft.term);
    this.#options.observer.event({
      kind: 'leading',
      term: this.#soft.term,
      leases: this.state.registry.counts().leases,
    });
  }

  /** Throws if this member must not serve anything, not even stale reads. */
  assertServing(): void {
    if (this.#stopped) throw stopping();
    if (this.#fenced) throw fenced();
    if (this.state.restore.isOpen) throw restoring(this.state.restore.waitingFor);
  }

  #fence(index: number, own: string, majority: string): void {
    this.#withdraw({ kind: 'fenced', index, own, majority }, (applied) =>
      this.state.restore.fenced(applied, `at index ${index}: ${own}, the majority has ${majority}`),
    );
  }

  /** The check after a start from the startup cache has failed. */
  #checkFailed(error: unknown): void {
    const { memberId, recovered } = this.#options;
    const kind = error instanceof StorageError ? error.kind : undefined;
    // A stop or a snapshot has closed the store.
    if (this.#stopped || kind === 'refused' || recovered.directory.store !== recovered.unchecked?.store) return;
    // A sole voter exits. Its next start reads the store, and repairs it from the startup cache or the log.
    if (kind !== 'damaged' || this.operations.voters.every((id) => id === memberId)) this.onFatal(error);
    else {
      const event = { kind: 'state-lost', from: 'leader', problem: (error as StorageError).message } as const;
      this.#withdraw(event, (applied) => this.state.restore.corrupt(applied));
    }
  }

  /** Stops serving, since the state may be wrong. `restore` gets the applied index and asks for another state. */
  #withdraw(event: ReplicaEvent, restore: (applied: number) => void): void {
    if (this.#fenced) return;
    this.#fenced = true;
    this.#options.observer.event(event);
    this.#leaderTasks.follow();
    // Results from a wrong state may be wrong, too.
    this.#calls.endAll(fenced());
    this.#barriers.failAll(fenced());
    const { index: applied, revision } = this.state.registry.position;
    restore(applied);
    // Wakes the owners of streams, which check whether this member still serves.
    this.#options.onApplied({ events: [], revision, sessions: [] });
  }

  #makeLeases(): LeaseService {
    return new LeaseService({
      ...this.#options,
      ...this.#options.times,
      timeoutTicks: this.#options.times.callTimeoutTicks,
      state: () => this.state.registry,
      barrier: (piggybacked) => this.readBarrier(piggybacked),
      propose: (command, onOutcome) => {
        this.#calls.add(encodeCommand(command), 'own', onOutcome, { weight: weightOf(this.state.registry, command) });
        this.#schedule();
      },
      nextTurn: (work) => void this.#options.clock.nextTurn(work),
      onExpired: (leases) => this.#options.observer.event({ kind: 'expired', leases }),
    });
  }

  #makeFullDisk(): FullDisk {
    const { memberId, queries, times } = this.#options;
    queries.set('disk', async (from, freeBytes) => {
      this.fullDisk.reported(from, Number(Buffer.from(freeBytes).toString()) || 0);
      return new Uint8Array();
    });
    return new FullDisk({
      ...this.#options,
      ...times,
      storedBytes: () => this.state.registry.storedBytes,
      report: (leader, freeBytes) =>
        void queries.request(memberId, this.forwarder, leader, 'disk', Buffer.from(String(freeBytes))),
      cutLog: () => this.state.flusher.changed(),
      transferLeadership: (to) => this.operations.transferLeadership(to),
      onFatal: (error) => this.onFatal(error),
    });
  }

  #makeMemoryGuard(): MemoryGuard {
    const { memberId, queries, times } = this.#options;
    queries.set('memory', async (from, report) => {
      this.memory.reported(from, memoryReport.decode(report));
      return new Uint8Array();
    });
    return new MemoryGuard({
      ...this.#options,
      ...times,
      voters: () => this.operations.voters,
      registry: () => this.state.registry,
      report: (voter, report) =>
        void queries.request(memberId, this.forwarder, voter, 'memory', memoryReport.encode(report)),
      holdsTwoStates: () => this.state.install.isLoading,
      isRestoring: () => this.state.restore.isOpen,
      onFatal: (error) => this.onFatal(error),
    });
  }

  #makeHashes(): HashCheck {
    const { observer, times } = this.#options;
    return new HashCheck({
      ...this.#options,
      ...times,
      voters: () => this.operations.voters,
      learners: () => this.operations.learners,
      stateHashes: this.state.hashes,
      forwarder: this.forwarder,
      appliedIndex: () => this.state.registry.position.index,
      onDiverged: (index, own, majority) => this.#fence(index, own, majority),
      onSplit: (index, hashes) => {
        if (this.#split) return;
        this.#split = true;
        observer.event({ kind: 'hash-split', index, hashes: [...hashes].map((pair) => pair.join('=')).join(' ') });
      },
      onCompared: (index, responses) => observer.event({ kind: 'hashes-compared', index, answers: responses }),
    });
  }

  #makeOperations(): AdminOperations {
    const { times } = this.#options;
    return new AdminOperations({
      ...this.#options,
      ...times,
      soft: () => this.#soft,
      featureLevel: () => this.state.registry.featureLevel,
      request: (to, request, onResponse) => this.forwarder.request(to, request, onResponse),
      timeoutTicks: times.callTimeoutTicks,
      silentTicksMax: times.electionTicksMin,
      nowMs: () => this.#options.clock.monotonicMs(),
      onFatal: (error) => this.onFatal(error),
    });
  }

  #makeRequests(): PeerRequests {
    return new PeerRequests({
      calls: this.#calls,
      leases: this.leases,
      hashes: this.#hashes,
      operations: this.operations,
      queries: this.#options.queries,
      sendState: (to) => this.state.snapshots.send(to),
      nowMs: () => this.#options.clock.monotonicMs(),
      admit: (command) => {
        if (this.#fenced || this.#split) throw fenced();
        return this.#admission.admit(command, true);
      },
      schedule: () => this.#schedule(),
      onFatal: (error) => this.onFatal(error),
      onFailed: (to, error) => this.#options.observer.event({ kind: 'forward-failed', to, problem: String(error) }),
    });
  }

  #makeState(): ReplicatedState {
    return new ReplicatedState({
      ...this.#options,
      fullDisk: this.fullDisk,
      forwarder: this.forwarder,
      soft: () => this.#soft,
      voters: () => this.operations.voters,
      barrier: () => this.#barriers.barrier(),
      mayServe: () => !this.#fenced && !this.#stopped && !this.state.restore.isOpen,
      onEntry: (entry, outcome) => {
        this.#calls.applied(entry.index, entry.term, outcome.results);
        this.#leaderTasks.applied(outcome);
      },
      onPosition: (index, revision) => this.#barriers.applied(index, revision),
      onSliceEnd: () => this.#leadIfReady(),
      onRestored: () => void (this.#fenced = false),
      onFatal: (error) => this.onFatal(error),
    });
  }
}
