import { assert, assertSafeInteger } from '../../base/assert.ts';
import type { RaftConfig, RaftInitial } from './config.ts';
import { checkConfig, checkInitial } from './config-check.ts';
import { CoreState } from './core-state.ts';
import { campaign, countOwnVote, retrySuspicion, suspectLeader } from './elections.ts';
import { checkInvariants, watermarksOf } from './invariants.ts';
import type { Watermarks } from './invariants.ts';
import type { Membership, MembershipCause } from './membership.ts';
import type { MembershipChange } from './membership-plan.ts';
import type { Prefix } from './raft-log.ts';
import { isReady, takeReady } from './ready.ts';
import { broadcastHeartbeats, requestRead } from './reads.ts';
import {
  changeMembership,
  noteCatchUp,
  promoteLearners,
  resign,
  settleMembership,
  successorOf,
} from './reconfigure.ts';
import type { ChangeOptions, MembershipChangeResult } from './reconfigure.ts';
import { advanceCommit, sendLoaded } from './replication.ts';
import { becomeFollower, loseLeader } from './roles.ts';
import { statusOf } from './status.ts';
import type { RaftStatus } from './status.ts';
import { acknowledgeDurable } from './step-follower.ts';
import { recordPeerBoot, stepMessage } from './step.ts';
import { isFeatureLevelData, isSystemData } from './system-entries.ts';
import { expireTransfer, startTransfer } from './transfer.ts';
import type { TransferResult } from './transfer.ts';
import type {
  Entry,
  EntryRequest,
  MemberId,
  Message,
  ProposeResult,
  ReadContext,
  Ready,
  Role,
  SoftState,
} from './types.ts';

/** The outcome of sending a snapshot to a peer. `index` is the snapshot's last index. */
export type SnapshotReport = { readonly ok: true; readonly index: number } | { readonly ok: false };

/**
 * The Raft algorithm of one member (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm",
 * extended version; Ongaro's thesis for pre-vote and reads) as a pure state machine: no clock, no I/O, and only
 * injected randomness. The host feeds it input, calls `ready()`, and carries out the result. The messages of a `Ready`
 * may be sent before its `persist` is written, since the core holds back those that must wait. Persist steps are
 * written in order; several may be in flight.
 *
 * Not reentrant; no call blocks. After an InvariantError from any method the process must exit, since the core can no
 * longer be trusted.
 */
export class RaftCore {
  readonly #core: CoreState;
  #handedSoftState: SoftState | undefined;
  #watermarks: Watermarks;

  /**
   * @param initial The durable state loaded from disk. The core keeps the entries; do not modify them.
   * @throws InvariantError if the settings or the loaded state are inconsistent.
   */
  constructor(config: RaftConfig, initial: RaftInitial) {
    checkConfig(config);
    checkInitial(initial);
    this.#core = new CoreState(config, initial);
    this.#watermarks = watermarksOf(this.#core);
    // Committed entries that are not yet applied are handed out by the first ready().
    checkInvariants(this.#core, this.#watermarks);
    // A sole voter has nobody to hear from before it stands for election.
    if (this.#core.isAlone && this.#core.mayCampaign) campaign(this.#core);
  }

  /** Greatest term seen. */
  get term(): number {
    return this.#core.term;
  }

  get role(): Role {
    return this.#core.role;
  }

  /** The leader of the current term; '' if unknown. */
  get leader(): MemberId {
    return this.#core.leader;
  }

  get commit(): number {
    return this.#core.log.commit;
  }

  get lastIndex(): number {
    return this.#core.log.lastIndex;
  }

  /** The in-memory log is on the local disk up to this index. */
  get durableIndex(): number {
    return this.#core.durability.durableIndex;
  }

  /**
   * One unit of time has passed. Followers and candidates count to the next election; a leader sends heartbeats, and
   * steps down when it has heard no quorum for `electionTicksMin` ticks (thesis, section 6.2).
   */
  tick(): void {
    const core = this.#core;
    core.ticks += 1;
    expireTransfer(core);
    if (core.role === 'leader') {
      this.#tickLeader();
      return;
    }
    core.electionElapsedTicks += 1;
    core.forwards.resendSince(core.ticks - core.config.electionTicksMin);
    if (core.electionElapsedTicks < core.electionTimeoutTicks && !core.isAlone) return;
    if (core.mayCampaign) campaign(core);
    // A learner or removed member cannot campaign, but its reads must not wait for a dead leader.
    else if (core.leader !== '' && !core.quorum.has(core.id)) loseLeader(core);
  }

  /**
   * Takes a message from a peer. One that is malformed, late, repeated or not for this member is dropped and counted
   * in `status().dropped`. The core keeps the entries' data.
   *
   * @throws InvariantError if the sender's log contradicts this one: equal index and term with another prefix hash, a
   *   hash that does not fit the content, or an entry in place of a committed one.
   */
  step(message: Message): void {
    stepMessage(this.#core, message);
  }

  /**
   * Appends an entry to the leader's log. It is committed once `Ready.committed` has an entry with this index and term,
   * and lost if that index commits with another term. The core keeps `data`; do not modify it. `data` must not be a
   * system entry (system-entries.ts), except for a feature level.
   */
  propose(data: Uint8Array): ProposeResult {
    const core = this.#core;
    assert(!isSystemData(data) || isFeatureLevelData(data), () => `commands begin with byte ${data[0]}`);
    if (!core.eligible) return { accepted: false, reason: 'ineligible' };
    if (core.role !== 'leader') return { accepted: false, reason: 'not-leader' };
    if (core.transfer !== undefined) return { accepted: false, reason: 'transferring' };
    const { uncommittedBytes } = core.log;
    // An entry larger than the limit is accepted when nothing else is pending, or it would never be.
    if (uncommittedBytes > 0 && data.length > 0 && uncommittedBytes + data.length > core.config.uncommittedBytesMax) {
      return { accepted: false, reason: 'uncommitted-full' };
    }
    const { index, term } = core.log.append(core.term, data);
    return { accepted: true, index, term };
  }

  /**
   * Proposes all `changes` atomically. If the voters change, it goes through a joint state that the leader leaves
   * automatically. Complete once `Ready.committedMembership` is the target membership.
   *
   * @param options.force Also promotes members that have not caught up. The caller must check that enough voters are
   * reachable (`keepsQuorum`); the core does not.
   */
  proposeMembershipChange(
    changes: readonly MembershipChange[],
    options: ChangeOptions = { force: false },
  ): MembershipChangeResult {
    return changeMembership(this.#core, changes, options);
  }

  /**
   * Leader: transfers leadership to a voter. Proposals are rejected until `Ready.transfersEnded` reports the outcome,
   * within `electionTicksMin` ticks. Repeating the call is a no-op; a different target supersedes the first.
   */
  transferLeadership(to: MemberId): TransferResult {
    return startTransfer(this.#core, to);
  }

  /**
   * Forgets the leader because the host has evidence that it is gone. This member then grants pre-votes, and requests
   * them unless `campaigns` is false (`retrySuspicion` does so later). Term and vote do not change, and any message
   * from the leader ends the suspicion. Returns false if no leader is known or it was already suspected in this term.
   */
  suspectLeader(campaigns = true): boolean {
    return suspectLeader(this.#core, campaigns);
  }

  /**
   * Requests pre-votes while the leader is still suspected. Returns false if the suspicion has ended or this member may
   * not campaign.
   */
  retrySuspicion(): boolean {
    return retrySuspicion(this.#core);
  }

  /** The effective membership: the latest in the log, committed or not. */
  get membership(): Membership {
    return this.#core.memberships.inForce;
  }

  /** Who requested the effective membership, if its entry is retained and records it. */
  get membershipCause(): MembershipCause | undefined {
    return this.#core.memberships.cause;
  }

  /** The latest membership known to be committed. It has no voters if this member has none yet. */
  get committedMembership(): Membership {
    const { log, memberships } = this.#core;
    return memberships.at(log.commit);
  }

  /**
   * The membership at a committed, retained index, including the base; otherwise undefined. The initial membership is
   * in no entry, so a member that joined by replaying the log from index 1 also returns undefined before the first
   * membership entry. It can neither compact to such an index nor send a snapshot of it.
   */
  membershipAt(index: number): Membership | undefined {
    const { log, memberships } = this.#core;
    if (index < log.base.index || index > log.commit) return undefined;
    const membership = memberships.at(index);
    return membership.voters.length === 0 ? undefined : membership;
  }

  /**
   * Requests the index for a linearizable read (thesis, section 6.4), on any member. The result is in
   * `Ready.confirmedReads`. The read is aborted (`Ready.abortedReads`) if no leader is known, the leader or term
   * changes, or `pendingReadsMax` is exceeded; then retry with a new context. A duplicate context is ignored. A
   * piggybacked read starts no round and waits at most for the leader's next heartbeat.
   */
  readIndex(context: ReadContext): void {
    const { id, config } = this.#core;
    assert(
      context.member === id && context.boot === config.boot && Number.isSafeInteger(context.counter),
      () => `read ${context.member}/${context.boot}/${context.counter} on ${id}/${config.boot}`,
    );
    assert(context.counter >= 0, () => `read counter is ${context.counter}`);
    requestRead(this.#core, context);
  }

  /** Whether `ready()` would hand out anything. Changes nothing. */
  hasReady(): boolean {
    return isReady(this.#core, this.#handedSoftState);
  }

  /** Returns the new work since the last call. The host owns the arrays, but not the entries. */
  ready(): Ready {
    const ready = takeReady(this.#core, this.#handedSoftState);
    this.#handedSoftState = ready.softState ?? this.#handedSoftState;
    this.#watermarks = checkInvariants(this.#core, this.#watermarks);
    return ready;
  }

  /** Reports that all persist steps up to `sequence` are on disk. Releases held votes, acknowledgements and commits. */
  reportDurable(sequence: number): void {
    const core = this.#core;
    core.durability.report(sequence);
    countOwnVote(core);
    acknowledgeDurable(core);
    if (core.role !== 'leader') return;
    advanceCommit(core);
    settleMembership(core);
  }

  /** The state machine has applied everything up to `index`, all of which was handed out. */
  reportApplied(index: number): void {
    this.#core.log.appliedTo(index);
  }

  /** Messages to the peer were lost, or its stream broke: nothing sent to it can be counted on. */
  reportUnreachable(peer: MemberId): void {
    const core = this.#core;
    core.progress.get(peer)?.unreachable();
    if (peer === core.leader) core.forwards.resendSince(core.ticks);
  }

  /**
   * Reports the boot of a peer that the transport has connected to. Otherwise the next message, perhaps a vote request,
   * could be addressed to an earlier boot and be ignored. Resends an unanswered vote request. A boot of 0, or a lower
   * one than already seen, is ignored.
   */
  reportStart(peer: MemberId, boot: number): void {
    if (boot > 0) recordPeerBoot(this.#core, peer, boot);
  }

  /** Reports the outcome of a snapshot from `Ready.snapshotsWanted`. Ignored if the peer no longer needs it. */
  reportSnapshot(peer: MemberId, report: SnapshotReport): void {
    const core = this.#core;
    const progress = core.progress.get(peer);
    if (progress?.state !== 'snapshot') return;
    if (!report.ok) {
      progress.snapshotFailed();
      return;
    }
    assert(
      report.index >= 1 && report.index <= core.log.lastIndex,
      () => `snapshot at ${report.index} of a log to ${core.log.lastIndex}`,
    );
    progress.snapshotInstalled(report.index);
  }

  /**
   * Restarts the read rounds in flight after the host has stalled, since their responses may be as old as the stall.
   */
  restartRounds(): void {
    this.#core.rounds.restart();
  }

  /** The log on disk again holds everything that this member has acknowledged. */
  endRepair(): void {
    this.#core.mayVote = true;
  }

  /**
   * An ineligible member follows and votes, but neither campaigns nor leads; an ineligible leader resigns at once. It
   * campaigns only if nobody else can win, and then transfers leadership.
   */
  setEligible(eligible: boolean): void {
    const core = this.#core;
    core.eligible = eligible;
    if (eligible || core.role === 'follower') return;
    if (core.role === 'leader') resign(core);
    else becomeFollower(core, core.term, '');
  }

  /**
   * Forgets the entries up to `index`, which are applied and durable. Peers that need them will need a snapshot. An
   * index that is not kept any more is no error: a snapshot may have restarted the log above it meanwhile.
   */
  compact(index: number): void {
    assertSafeInteger(index, 'index of a compaction');
    if (index <= this.#core.log.base.index) return;
    const { durableIndex } = this.#core.durability;
    assert(index <= durableIndex, () => `compaction to ${index}, durable is ${durableIndex}`);
    assert(this.membershipAt(index) !== undefined, () => `compaction to ${index}, of a membership that is not known`);
    this.#core.log.compact(index);
    this.#core.memberships.compactTo(index);
  }

  /**
   * Shrinks the log in memory to `bytesMax`, as far as its entries are durable and handed out to be applied. If a peer
   * needs evicted entries, they appear in `Ready.entriesWanted`.
   */
  evict(bytesMax: number): void {
    const { durability, log } = this.#core;
    log.evict(Math.min(durability.durableIndex, log.handedOut), bytesMax);
  }

  /** Sends a prefix of the requested entries. Pass none if they are unreadable: the peer then gets a snapshot. */
  reportEntries(request: EntryRequest, entries: readonly Entry[]): void {
    sendLoaded(this.#core, request, entries);
  }

  /** The peer's match index in the current term; 0 if this member is not the leader. */
  acknowledgedBy(peer: MemberId): number {
    return this.#core.role === 'leader' ? (this.#core.progress.get(peer)?.match ?? 0) : 0;
  }

  /** Term and prefix hash at an index of the retained log, its base included; undefined outside it. */
  prefixAt(index: number): Prefix | undefined {
    return this.#core.log.prefixAt(index);
  }

  /** The retained entries in [from, to), including evicted ones. They are shared; do not modify them. */
  entriesBetween(from: number, to: number): Entry[] {
    return this.#core.log.between(from, to);
  }

  status(): RaftStatus {
    return statusOf(this.#core);
  }

  #tickLeader(): void {
    const core = this.#core;
    const heardTick = core.quorum.agreed((voter) => {
      return voter === core.id ? core.ticks : (core.progress.get(voter)?.heardTick ?? 0);
    });
    if (core.ticks - heardTick >= core.config.electionTicksMin) {
      becomeFollower(core, core.term, '');
      return;
    }
    for (const progress of core.progress.values()) noteCatchUp(core, progress);
    promoteLearners(core);
    if (!core.eligible && core.transfer === undefined && core.ownTermCommitted)
      startTransfer(core, successorOf(core) ?? '');
    core.heartbeatElapsedTicks += 1;
    if (core.heartbeatElapsedTicks < core.config.heartbeatTicks) return;
    broadcastHeartbeats(core);
    // TimeoutNow may have been lost, so resend it with each heartbeat.
    core.timeoutNowSent = false;
  }
}
