import { assert } from '../../../base/assert.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { MembershipChange } from '../../raft/membership-plan.ts';
import type { RaftCore } from '../../raft/raft-core.ts';
import type { ChangeOptions, MembershipChangeResult } from '../../raft/reconfigure.ts';
import { encodeFeatureLevel } from '../../raft/system-entries.ts';
import type { TransferResult } from '../../raft/transfer.ts';
import type {
  Entry,
  EntryRequest,
  LogBase,
  MemberId,
  Message,
  ReadContext,
  Ready,
  SnapshotMessage,
} from '../../raft/types.ts';
import type { Transport } from '../../transport/types.ts';
import { ApplyBacklog } from './apply-backlog.ts';
import { CollectedTurn, type ConsensusTurn, type MembershipUpdate, type ProposalOutcome } from './consensus-turn.ts';
import { type LateKind, SilenceWatch } from './lateness.ts';
import type { Persister } from './persister.ts';
import { SlowDisk } from './slow-disk.ts';
import { Ticker } from './ticker.ts';

/** Election timeouts between two leadership transfers caused by a slow disk. */
const slowDiskCooldownTimeouts = 10;
/** Entries that wait to be applied may take twice the log cache, and at least this much. */
const backlogBytesMin = 256 * 1024;

interface ConsensusListener {
  onTurn(turn: ConsensusTurn): void;
  /**
   * Called after each tick. `stalled`: the event loop paused for more than half an election timeout, so earlier read
   * rounds are aborted.
   */
  onTick(stalled: boolean): void;
  /** A snapshot with this base replaces the persisted state: load it again. Called before the next turn. */
  onStateReplaced(base: LogBase): void;
  /** The peers may have changed. Called before anything is sent to a new one. */
  onMembership(news: MembershipUpdate): void;
  /** For metrics: how late a tick or heartbeat was, ms. */
  onLate(kind: LateKind, ms: number): void;
  /** An invariant is broken or a write has failed: the member must exit. */
  onFatal(error: unknown): void;
}

export interface ConsensusOptions {
  readonly core: RaftCore;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  /** The longest election timeout. */
  readonly electionTicksMax: number;
  /** Half an election timeout, ms. A longer pause of the event loop is a stall. */
  readonly stallMs: number;
  readonly listener: ConsensusListener;
  readonly logCacheBytes: number;
  /** Resolves with no entries if they are unreadable. */
  readonly readEntries: (request: EntryRequest) => Promise<readonly Entry[]>;
}

interface OfferedSnapshot {
  readonly base: LogBase;
  taken: boolean;
}

/**
 * Runs the Raft core with its log, peers and ticks. It exchanges batches with the serving side once a turn, so it could
 * run on another thread. Calls only queue work. The work is done after the event loop has read all sockets of the turn.
 */
export class Consensus {
  readonly #options: ConsensusOptions;
  readonly #core: RaftCore;
  readonly #ticker: Ticker;
  #persister: Persister | undefined;
  #proposals: { readonly id: number; readonly data: Uint8Array }[] = [];
  #reads: ReadContext[] = [];
  #turnScheduled: Timer | undefined;
  #offered: OfferedSnapshot | undefined;
  #stopped = false;
  #notifiedCommit = 0;
  /** Peers to which a send failed in this turn. */
  readonly #unsent = new Set<MemberId>();
  #inTurn = false;
  /** The index of the last feature level that this leader has proposed. It may still be committed. */
  #levelProposed = 0;
  readonly #sentHeartbeats: SilenceWatch;
  readonly #heardHeartbeats: SilenceWatch;
  readonly #slowDisk: SlowDisk;
  readonly #backlog: ApplyBacklog;

  constructor(options: ConsensusOptions) {
    this.#options = options;
    this.#core = options.core;
    const heartbeatMs = options.tickMs * options.heartbeatTicks;
    this.#sentHeartbeats = new SilenceWatch(heartbeatMs);
    this.#heardHeartbeats = new SilenceWatch(heartbeatMs);
    this.#ticker = new Ticker({
      ...options,
      onLate: (ms) => options.listener.onLate('tick', ms),
      onStall: () => this.#core.restartRounds(),
      onTick: (stalled) => this.#tick(stalled),
    });
    const backlogBytesMax = Math.max(2 * options.logCacheBytes, backlogBytesMin);
    // A slow flush also stalls apply for seconds, and must not lift the limit.
    this.#backlog = new ApplyBacklog(backlogBytesMax, 30 * options.electionTicksMax);
    this.#slowDisk = new SlowDisk(options.electionTicksMax, slowDiskCooldownTimeouts * options.electionTicksMax);
  }

  get core(): RaftCore {
    return this.#core;
  }

  /** Starts the ticks. The persister must report to `reportDurable`. */
  start(persister: Persister): void {
    this.#persister = persister;
    this.#ticker.start();
    this.#schedule();
  }

  /** The outcome arrives in `ConsensusTurn.proposed` with the same id, in order. */
  propose(id: number, data: Uint8Array): void {
    this.#proposals.push({ id, data });
    this.#schedule();
  }

  /** The result arrives in `confirmedReads` or `abortedReads`. */
  readIndex(context: ReadContext): void {
    this.#reads.push(context);
    this.#schedule();
  }

  receive(messages: readonly Message[]): void {
    if (this.#stopped) return;
    this.#guard(() => {
      this.#ticker.noticeStall();
      for (const message of messages) if (!this.#backlog.shouldDrop(message)) this.#core.step(message);
    });
    if (messages.some(({ kind }) => kind === 'heartbeat')) this.#late('heartbeat-heard', this.#heardHeartbeats);
    this.#schedule();
  }

  unreachable(peer: MemberId): void {
    if (this.#stopped) return;
    this.#guard(() => this.#core.reportUnreachable(peer));
    this.#schedule();
  }

  /** See RaftCore.reportStart. */
  started(peer: MemberId, boot: number): void {
    if (this.#stopped) return;
    this.#guard(() => this.#core.reportStart(peer, boot));
    this.#schedule();
  }

  reportDurable(sequence: number): void {
    if (this.#stopped) return;
    this.#guard(() => this.#core.reportDurable(sequence));
    this.#schedule();
  }

  reportApplied(index: number): void {
    if (this.#stopped) return;
    this.#backlog.applied(index);
    this.#guard(() => this.#core.reportApplied(index));
    this.#schedule();
  }

  reportSnapshot(peer: MemberId, result: { ok: true; index: number } | { ok: false }): void {
    if (this.#stopped) return;
    this.#guard(() => this.#core.reportSnapshot(peer, result));
    this.#schedule();
  }

  /** Drops entries up to `index` from memory. The log on disk has already dropped them. */
  compact(index: number): void {
    this.#guard(() => this.#core.compact(index));
  }

  endRepair(): void {
    this.#guard(() => this.#core.endRepair());
  }

  /** With false, this member neither leads nor campaigns. Used for fenced members. */
  setEligible(eligible: boolean): void {
    this.#guard(() => this.#core.setEligible(eligible));
    this.#schedule();
  }

  /** See RaftCore.proposeMembershipChange. */
  changeMembership(changes: readonly MembershipChange[], options: ChangeOptions): MembershipChangeResult {
    let result: MembershipChangeResult = { outcome: 'refused', reason: 'not-leader', ids: [] };
    if (this.#stopped) return result;
    this.#guard(() => {
      result = this.#core.proposeMembershipChange(changes, options);
    });
    this.#schedule();
    return result;
  }

  /** See RaftCore.transferLeadership. */
  transferLeadership(to: MemberId): TransferResult {
    let result: TransferResult = { accepted: false, reason: 'not-leader' };
    if (this.#stopped) return result;
    this.#guard(() => {
      result = this.#core.transferLeadership(to);
    });
    this.#schedule();
    return result;
  }

  /** Leader: proposes this feature level, unless an earlier proposal may still be committed. */
  proposeLevel(level: number): void {
    if (this.#stopped || this.#levelProposed > this.#core.commit) return;
    this.#guard(() => {
      const result = this.#core.propose(encodeFeatureLevel(level));
      if (result.accepted) this.#levelProposed = result.index;
    });
    this.#schedule();
  }

  /** See RaftCore.suspectLeader. */
  suspectLeader(campaigns: boolean): boolean {
    return this.#suspicion(() => this.#core.suspectLeader(campaigns));
  }

  /** See RaftCore.retrySuspicion. */
  retrySuspicion(): boolean {
    return this.#suspicion(() => this.#core.retrySuspicion());
  }

  /**
   * Offers a complete received snapshot to the core. True: the core has accepted it, and a persist step activates it.
   * False: the snapshot is of an earlier term or not ahead of this member, and the caller must discard it.
   */
  offerSnapshot(message: SnapshotMessage): boolean {
    assert(this.#offered === undefined, 'one snapshot is offered at a time');
    const offered: OfferedSnapshot = { base: message.snapshot, taken: false };
    this.#offered = offered;
    this.#guard(() => this.#core.step(message));
    this.#turn();
    if (!offered.taken) this.#offered = undefined;
    return offered.taken;
  }

  /** A persist step activates the offered snapshot, so another one may be offered. */
  takeOffered(base: LogBase): void {
    const offered = this.#offered;
    assert(offered !== undefined, 'the snapshot to activate was not offered');
    assert(
      offered.base.index === base.index && offered.base.term === base.term && offered.base.hash === base.hash,
      () => `offered snapshot is at ${offered.base.index}, the core accepted one at ${base.index}`,
    );
    this.#offered = undefined;
  }

  stop(): void {
    this.#stopped = true;
    this.#ticker.stop();
    this.#turnScheduled?.cancel();
  }

  #tick(stalled: boolean): void {
    this.#guard(() => {
      this.#ticker.noticeStall();
      this.#core.tick();
      this.#backlog.tick();
      this.#leaveSlowDisk();
    });
    if (this.#stopped) return;
    this.#options.listener.onTick(stalled);
    this.#turn();
  }

  /** If the disk of this leader is too slow, the most up-to-date reachable voter takes over. */
  #leaveSlowDisk(): void {
    const { role, durableIndex, commit } = this.#core;
    if (!this.#slowDisk.tick({ leads: role === 'leader', durableIndex, commit })) return;
    const { successor } = this.#core.status();
    if (successor !== '') this.#core.transferLeadership(successor);
  }

  #suspicion(request: () => boolean): boolean {
    let stands = false;
    if (this.#stopped) return stands;
    this.#guard(() => {
      stands = request();
    });
    this.#schedule();
    return stands;
  }

  #schedule(): void {
    if (this.#stopped || this.#turnScheduled !== undefined || this.#persister === undefined) return;
    this.#turnScheduled = this.#options.clock.nextTurn(() => {
      this.#turnScheduled = undefined;
      this.#turn();
    });
  }

  #turn(): void {
    if (this.#stopped || this.#inTurn) return;
    this.#inTurn = true;
    this.#guard(() => {
      const proposed = this.#proposeAll();
      for (const context of this.#reads.splice(0)) this.#core.readIndex(context);
      const collected = new CollectedTurn();
      collected.proposed.push(...proposed);
      // Each `Ready` may cause another: a single voter commits at once. The loop still ends, since the core hands out
      // each entry once.
      while (this.#core.hasReady()) this.#handle(this.#core.ready(), collected);
      // After the loop: the core would otherwise send again at once, and the loop would never end.
      for (const peer of this.#unsent) this.#core.reportUnreachable(peer);
      this.#unsent.clear();
      this.#core.evict(this.#options.logCacheBytes);
      this.#deliver(collected, this.#core.commit);
    });
    this.#inTurn = false;
  }

  #proposeAll(): ProposalOutcome[] {
    return this.#proposals.splice(0).map(({ id, data }) => ({ id, result: this.#core.propose(data) }));
  }

  #handle(ready: Ready, collected: CollectedTurn): void {
    if (ready.persist?.snapshot !== undefined) {
      assert(this.#offered !== undefined, 'the core accepted a snapshot that was not offered');
      this.#offered.taken = true;
      this.#backlog.applied(ready.persist.snapshot.index);
      // Entries that were committed before the snapshot go first, since the serving side applies in the order of the
      // reports.
      this.#deliver(collected, this.#notifiedCommit);
      this.#options.listener.onStateReplaced(ready.persist.snapshot);
    }
    if (ready.softState !== undefined) {
      if (ready.softState.role !== 'leader') this.#levelProposed = 0;
      this.#sentHeartbeats.reset();
      this.#heardHeartbeats.reset();
    }
    if (ready.membership !== undefined || ready.committedMembership !== undefined) {
      const news = this.#membershipNews();
      collected.membership = news;
      this.#options.listener.onMembership(news);
    }
    this.#send(ready.messages);
    if (ready.persist !== undefined) this.#persister?.persist(ready.persist);
    for (const request of ready.entriesWanted) this.#load(request).catch((error: unknown) => this.#fail(error));
    this.#backlog.add(ready.committed);
    collected.add(ready);
  }

  async #load(request: EntryRequest): Promise<void> {
    const entries = await this.#options.readEntries(request);
    if (this.#stopped) return;
    this.#guard(() => this.#core.reportEntries(request, entries));
    this.#schedule();
  }

  #membershipNews(): MembershipUpdate {
    const inForce = this.#core.membership;
    const committed = this.#core.committedMembership;
    const committedIndex = inForce === committed ? this.#core.status().membershipIndex : 0;
    return { inForce, committed, committedIndex, cause: this.#core.membershipCause };
  }

  /** @param commit The turn's commit index. A snapshot's commit index must not be reported for the log before it. */
  #deliver(collected: CollectedTurn, commit: number): void {
    if (collected.empty) return;
    this.#notifiedCommit = commit;
    this.#persister?.noteCommit(commit);
    this.#options.listener.onTurn(collected.take(commit));
  }

  #send(messages: readonly Message[]): void {
    if (messages.length === 0) return;
    const byPeer = new Map<MemberId, Message[]>();
    for (const message of messages) {
      const list = byPeer.get(message.to);
      if (list === undefined) byPeer.set(message.to, [message]);
      else list.push(message);
    }
    for (const [peer, list] of byPeer) {
      if (!this.#options.transport.send(peer, list, [])) this.#unsent.add(peer);
    }
    if (messages.some(({ kind }) => kind === 'heartbeat')) this.#late('heartbeat-sent', this.#sentHeartbeats);
  }

  #late(kind: LateKind, watch: SilenceWatch): void {
    const ms = watch.heard(this.#options.clock.monotonicMs());
    if (ms !== undefined) this.#options.listener.onLate(kind, ms);
  }

  /** After a broken invariant nothing that the core says can be trusted, so the member ends. */
  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    this.stop();
    this.#options.listener.onFatal(error);
  }
}
