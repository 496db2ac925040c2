import type { Membership, MembershipCause } from '../../raft/membership.ts';
import type {
  ConfirmedRead,
  Entry,
  MemberId,
  ProposeResult,
  ReadContext,
  Ready,
  SoftState,
  TransferEnd,
} from '../../raft/types.ts';

/** The outcome of one proposal: its place in the log, or why it was rejected. */
export interface ProposalOutcome {
  readonly id: number;
  readonly result: ProposeResult;
}

/** The members of the cluster, from the log of this member. */
export interface MembershipUpdate {
  /** The effective membership: the latest in the log, committed or not. */
  readonly inForce: Membership;
  readonly committed: Membership;
  /** The index of the committed membership if no newer one is in force; otherwise 0. */
  readonly committedIndex: number;
  /** Who requested the current membership, if known. */
  readonly cause: MembershipCause | undefined;
}

/** The report of the consensus side to the serving side after one turn. */
export interface ConsensusTurn {
  readonly softState: SoftState | undefined;
  readonly proposed: readonly ProposalOutcome[];
  /** In order. If a snapshot replaces the state, `onStateReplaced` comes before the entries after it. */
  readonly committed: readonly Entry[];
  readonly commit: number;
  readonly confirmedReads: readonly ConfirmedRead[];
  readonly abortedReads: readonly ReadContext[];
  readonly snapshotsWanted: readonly MemberId[];
  /** Set if either membership has changed. */
  readonly membership: MembershipUpdate | undefined;
  readonly transfersEnded: readonly TransferEnd[];
}

/** Whether the turn only reports accepted proposals. That can wait until they are committed. */
export function onlyAccepts(turn: ConsensusTurn): boolean {
  const { committed, confirmedReads, snapshotsWanted, transfersEnded, abortedReads } = turn;
  return (
    turn.softState === undefined &&
    turn.membership === undefined &&
    [committed, confirmedReads, snapshotsWanted, transfersEnded, abortedReads].every((list) => list.length === 0) &&
    turn.proposed.every(({ result }) => result.accepted)
  );
}

/** Collects the results of several `Ready` of one turn. */
export class CollectedTurn {
  proposed: ProposalOutcome[] = [];
  #committed: Entry[] = [];
  #confirmedReads: ConfirmedRead[] = [];
  #abortedReads: ReadContext[] = [];
  #snapshotsWanted: MemberId[] = [];
  #transfersEnded: TransferEnd[] = [];
  #softState: SoftState | undefined;
  membership: MembershipUpdate | undefined;

  get empty(): boolean {
    const { proposed } = this;
    const reads = this.#confirmedReads.length + this.#abortedReads.length;
    const others =
      proposed.length + this.#committed.length + this.#snapshotsWanted.length + this.#transfersEnded.length;
    return this.#softState === undefined && this.membership === undefined && reads + others === 0;
  }

  add(ready: Ready): void {
    if (ready.softState !== undefined) this.#softState = ready.softState;
    for (const entry of ready.committed) this.#committed.push(entry);
    for (const read of ready.confirmedReads) this.#confirmedReads.push(read);
    for (const read of ready.abortedReads) this.#abortedReads.push(read);
    for (const peer of ready.snapshotsWanted) this.#snapshotsWanted.push(peer);
    for (const end of ready.transfersEnded) this.#transfersEnded.push(end);
  }

  /** Returns the results, and starts again. */
  take(commit: number): ConsensusTurn {
    const turn: ConsensusTurn = {
      softState: this.#softState,
      proposed: this.proposed,
      committed: this.#committed,
      commit,
      confirmedReads: this.#confirmedReads,
      abortedReads: this.#abortedReads,
      snapshotsWanted: this.#snapshotsWanted,
      membership: this.membership,
      transfersEnded: this.#transfersEnded,
    };
    this.#softState = undefined;
    this.membership = undefined;
    this.#transfersEnded = [];
    this.proposed = [];
    this.#committed = [];
    this.#confirmedReads = [];
    this.#abortedReads = [];
    this.#snapshotsWanted = [];
    return turn;
  }
}
