import { assert } from '../../base/assert.ts';
import type { RaftConfig, RaftInitial } from './config.ts';
import { DropCounter } from './drops.ts';
import type { DropReason } from './drops.ts';
import { Durability } from './durability.ts';
import { hasData } from './evicted-entry.ts';
import { Outbox } from './outbox.ts';
import { PeerBoots } from './peer-boots.ts';
import { CatchUp } from './catch-up.ts';
import { JointQuorum } from './joint-quorum.ts';
import { isVoter, membersOf } from './membership.ts';
import type { Membership } from './membership.ts';
import { MembershipLog } from './membership-log.ts';
import { Progress } from './progress.ts';
import { RaftLog } from './raft-log.ts';
import { ReadForwards } from './read-forwards.ts';
import { ReadRounds } from './read-rounds.ts';
import type {
  ConfirmedRead,
  Entry,
  EntryRequest,
  LogBase,
  MemberId,
  Message,
  ReadContext,
  Role,
  TransferEnd,
  VoteRequest,
} from './types.ts';

/** An outgoing message without the sender and boot numbers, which `send` adds. */
export type Draft = Message extends infer M
  ? M extends Message
    ? Omit<M, 'from' | 'fromBoot' | 'toBoot'>
    : never
  : never;

/** A leadership transfer in progress. */
export interface Transfer {
  readonly to: MemberId;
  readonly sinceTick: number;
}

/** The responses in the current vote or pre-vote. A voter's first response counts, unless it is forgotten. */
class Votes {
  readonly #responses = new Map<MemberId, boolean>();

  clear(): void {
    this.#responses.clear();
  }

  record(voter: MemberId, granted: boolean): void {
    if (!this.#responses.has(voter)) this.#responses.set(voter, granted);
  }

  /** Discards a response from an earlier boot, or a pre-vote rejection that the voter has since reversed. */
  forget(voter: MemberId): void {
    this.#responses.delete(voter);
  }

  get anyRejected(): boolean {
    return [...this.#responses.values()].includes(false);
  }

  /** Undefined while the voter has not answered. */
  of(voter: MemberId): boolean | undefined {
    return this.#responses.get(voter);
  }
}

/** The mutable state of a Raft core, private to src/core/raft. The rules that change it are in the per-role files. */
export class CoreState {
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly memberships: MembershipLog;
  /** The quorum of the effective membership. */
  quorum: JointQuorum;
  /** All other members of the effective membership, including learners, in a fixed order. */
  peers: readonly MemberId[];
  readonly durability: Durability;
  readonly boots = new PeerBoots();
  readonly drops = new DropCounter();
  readonly votes = new Votes();
  readonly rounds: ReadRounds;
  readonly forwards: ReadForwards;
  readonly #outbox = new Outbox();

  /** Changed only through changeHardState. */
  #term: number;
  #vote: MemberId;
  role: Role = 'follower';
  /** '' where unknown. This member's own id exactly when it leads. */
  leader: MemberId = '';
  /** May campaign and lead. */
  eligible = true;
  /**
   * There is no leader, and another voter cannot win because its log is behind this one. An ineligible member then
   * leads until the others have the entries.
   */
  isNeeded = false;
  /** The log has every entry this member acknowledged. Otherwise its vote could elect a leader that lacks one. */
  mayVote: boolean;

  /** Ticks since the start. */
  ticks = 0;
  /** When a pre-vote was last given to another voter. */
  preVoteGivenTicks = Number.NEGATIVE_INFINITY;
  /** How often this member has yielded to another candidate, in this term or since it suspected the leader. */
  yields = 0;
  /** Ticks since the leader was last heard, a vote was given, or the last campaign began. */
  electionElapsedTicks = 0;
  electionTimeoutTicks = 0;
  heartbeatElapsedTicks = 0;

  /** Replication progress per peer; empty unless this member is the leader. */
  readonly progress = new Map<MemberId, Progress>();

  /**
   * Follower: the in-memory log matches the current leader's up to this index; 0 before the first append. It caps both
   * the commit index accepted from the leader and the durable index acknowledged to it.
   */
  verifiedIndex = 0;
  /** Follower: the greatest index acknowledged to the leader of this term. */
  acknowledgedIndex = 0;

  /** The last term whose leader was suspected. Allowed once per term, so a false suspicion is not repeated. */
  suspectedTerm = 0;
  /** The leader is suspected and has not been heard from since. */
  suspects = false;
  /** A pre-vote request for the next term that was rejected because the leader seemed alive. */
  rejectedPreVote: { readonly request: VoteRequest; readonly sinceTick: number } | undefined = undefined;
  /** How many more times this member may abandon a candidacy and start a new one. */
  candidaciesLeft = 0;

  /** The leadership transfer in progress. Stays set after stepping down, until the new leader is known. */
  transfer: Transfer | undefined = undefined;
  transfersEnded: TransferEnd[] = [];
  /** Leader: the tick at which a transfer to each member last timed out, in this term. */
  readonly missedTransfers = new Map<MemberId, number>();
  /** TimeoutNow was sent to the transfer target and does not need to be resent. */
  timeoutNowSent = false;

  /** The memberships last reported to the host. */
  handedMembership: Membership | undefined = undefined;
  handedCommittedMembership: Membership | undefined = undefined;

  /** A snapshot at which the log has restarted, not yet handed to the host. */
  snapshotToPersist: LogBase | undefined = undefined;
  confirmedReads: ConfirmedRead[] = [];
  abortedReads: ReadContext[] = [];
  snapshotsWanted: MemberId[] = [];
  entriesWanted: EntryRequest[] = [];

  constructor(config: RaftConfig, initial: RaftInitial) {
    this.config = config;
    this.log = new RaftLog(initial.base, initial.entries, initial.commit, initial.applied);
    const cached = initial.entries.filter(hasData);
    this.memberships = new MembershipLog(initial.base.index, initial.membership, cached, config.levels.max);
    this.quorum = quorumOf(this.memberships.inForce);
    this.peers = othersOf(this.memberships.inForce, config.id);
    this.durability = new Durability(this.log.lastIndex);
    this.rounds = new ReadRounds(config.pendingReadsMax, config.readRoundsMax);
    this.forwards = new ReadForwards(config.pendingReadsMax);
    this.#term = initial.hardState.term;
    this.#vote = initial.hardState.vote;
    this.mayVote = initial.mayVote ?? true;
    assert(this.#term >= this.log.lastTerm, () => `term ${this.#term} with a log of term ${this.log.lastTerm}`);
    this.drawElectionTimeout();
  }

  get id(): MemberId {
    return this.config.id;
  }

  get term(): number {
    return this.#term;
  }

  get vote(): MemberId {
    return this.#vote;
  }

  /** Whether this leader has committed an entry of its term, so its commit index is current (paper, section 8). */
  get ownTermCommitted(): boolean {
    return this.role === 'leader' && this.log.prefixAt(this.log.commit)?.term === this.#term;
  }

  /** Sets term and vote. Later messages are held back until both are durable. */
  changeHardState(term: number, vote: MemberId): void {
    assert(
      term > this.#term || (term === this.#term && this.#vote === ''),
      () => `vote for ${vote} in term ${term} after one for ${this.#vote} in term ${this.#term}`,
    );
    const termChanged = term !== this.#term;
    this.#term = term;
    this.#vote = vote;
    if (termChanged) {
      this.#outbox.dropHeld(this.durability.durableHardVersion);
      this.verifiedIndex = 0;
      this.acknowledgedIndex = 0;
      this.suspects = false;
      this.rejectedPreVote = undefined;
      this.yields = 0;
      this.missedTransfers.clear();
    }
    this.durability.hardStateChanged();
  }

  /** Resets the election timer to a new random timeout, so that split votes are rare (section 5.2). */
  drawElectionTimeout(): void {
    const { electionTicksMin, electionTicksMax, random } = this.config;
    this.electionElapsedTicks = 0;
    this.electionTimeoutTicks =
      electionTicksMin + random.below('election-timeout', electionTicksMax - electionTicksMin);
  }

  /** Queues a message. It is held until the hard state is durable, which only delays it at the start of a term. */
  send(draft: Draft): void {
    const { durableHardVersion, hardVersion } = this.durability;
    const message = { from: this.id, fromBoot: this.config.boot, toBoot: this.boots.of(draft.to), ...draft };
    const queued = this.#outbox.push(message, hardVersion, durableHardVersion);
    if (!queued) this.drop('outbox-full');
  }

  get hasMessages(): boolean {
    return this.#outbox.hasReleased(this.durability.durableHardVersion);
  }

  takeMessages(): Message[] {
    return this.#outbox.release(this.durability.durableHardVersion);
  }

  drop(reason: DropReason): void {
    this.drops.add(reason);
  }

  /**
   * A voter may campaign, and so may a former voter whose removal or demotion is not known to be committed (thesis,
   * section 4.2.2). The others may need its vote but be denied it because their logs lack that entry. Then only this
   * member can be elected, by the remaining voters and without counting its own vote.
   */
  get mayCampaign(): boolean {
    if (!this.mayVote || !(this.eligible || this.isNeeded)) return false;
    return this.quorum.has(this.id) || this.losesVote;
  }

  /** Whether the latest membership change takes away this member's vote and is not known to be committed. */
  get losesVote(): boolean {
    const { memberships } = this;
    if (this.quorum.has(this.id) || memberships.index <= this.log.commit) return false;
    return isVoter(memberships.at(memberships.index - 1), this.id);
  }

  /**
   * Whether this is the sole voter and can campaign without waiting. A candidate does wait: its vote is still being
   * persisted, and each new term would need another write.
   */
  get isAlone(): boolean {
    const { voters } = this.quorum;
    return this.role === 'follower' && this.leader === '' && voters.length === 1 && voters[0] === this.id;
  }

  newProgress(peer: MemberId): Progress {
    const progress = new Progress(this.config, this.log.lastIndex + 1, this.ticks);
    if (!this.quorum.has(peer)) progress.catchUp = new CatchUp(this.log.lastIndex, this.ticks);
    return progress;
  }

  /** Resets the progress of a restarted peer. A learner must catch up again. */
  restartProgress(peer: MemberId): void {
    const progress = this.progress.get(peer);
    if (progress === undefined) return;
    progress.restart(this.log.lastIndex + 1);
    if (progress.catchUp !== undefined) progress.catchUp = new CatchUp(this.log.lastIndex, this.ticks);
  }

  /** Replaces the log from the first of `entries` on, and updates the membership accordingly. */
  replaceEntries(entries: readonly Entry[]): void {
    const before = this.memberships.inForce;
    this.memberships.cutTo((entries[0]?.index ?? this.log.lastIndex + 1) - 1);
    this.log.replaceFrom(entries);
    this.memberships.append(entries);
    if (this.memberships.inForce !== before) this.adoptMembership();
  }

  /** The log restarts at a snapshot. */
  restartLog(base: LogBase, membership: Membership): void {
    this.durability.restartAt(base.index, this.log.commit);
    this.log.restartAt(base);
    this.memberships.restartAt(base.index, membership);
    this.snapshotToPersist = base;
    this.adoptMembership();
  }

  /** Updates the quorum, the peers and a leader's progress after the effective membership has changed. */
  adoptMembership(): void {
    const { inForce } = this.memberships;
    this.quorum = quorumOf(inForce);
    this.peers = othersOf(inForce, this.id);
    if (this.role !== 'leader') return;
    for (const peer of this.progress.keys()) if (!this.peers.includes(peer)) this.progress.delete(peer);
    this.snapshotsWanted = this.snapshotsWanted.filter((peer) => this.peers.includes(peer));
    for (const peer of this.peers) {
      const known = this.progress.get(peer);
      if (known === undefined) this.progress.set(peer, this.newProgress(peer));
      else if (this.quorum.has(peer)) known.catchUp = undefined;
      else known.catchUp ??= new CatchUp(this.log.lastIndex, this.ticks);
    }
  }
}

function quorumOf({ voters, outgoing }: Membership): JointQuorum {
  return new JointQuorum(
    voters.map(({ id }) => id),
    outgoing.map(({ id }) => id),
  );
}

function othersOf(membership: Membership, id: MemberId): MemberId[] {
  return membersOf(membership)
    .map((member) => member.id)
    .filter((member) => member !== id);
}
