import { isDeepStrictEqual } from 'node:util';
import { must } from '../../base/assert.ts';
import type { MemberId } from '../../core/raft/types.ts';
import {
  type ChecksResponse,
  type ChecksRequest,
  type Listener,
  type ReportedStatus,
  deltasMax,
} from './check-messages.ts';
import { CheckAssignment } from './check-assignment.ts';
import { DeltaBuffer } from './delta-buffer.ts';

/** The leader's state for one member. */
interface HeardMember {
  heardTick: number;
  checks: boolean;
  listeners: readonly Listener[];
  readonly doubts: DeltaBuffer<true>;
  /** The member's last request started a new exchange. */
  isNew: boolean;
  /** Sequence numbers of the last response sent and the last one acknowledged. */
  sentMark: number;
  heardMark: number;
}

export interface CheckingMembersOptions {
  /** The first sequence number, chosen so as not to collide with those of other leaders. */
  readonly firstMark: number;
  /** A member that is silent for longer gets no checks assigned. */
  readonly silentTicksMax: number;
  /** Called when a reported status of the instance changes. */
  readonly onLocalStatus: (key: string) => void;
}

/** The leader's side of the exchange with the members that run checks. It lasts for one term. */
export class CheckingMembers {
  readonly #options: CheckingMembersOptions;
  readonly #members = new Map<MemberId, HeardMember>();
  /** By the key of the instance. */
  readonly #localStatuses = new Map<string, Map<MemberId, ReportedStatus>>();
  #nextMark: number;
  #firstHeardTick: number | undefined;
  #assignment = new CheckAssignment([]);
  #listeners: readonly Listener[] = [];

  constructor(options: CheckingMembersOptions) {
    this.#options = options;
    this.#nextMark = options.firstMark;
  }

  get assignment(): CheckAssignment {
    return this.#assignment;
  }

  /** Whether some member's local status differs from the replicated one. */
  isDisputed(key: string): boolean {
    return this.#localStatuses.has(key);
  }

  hasHeard(member: MemberId): boolean {
    return this.#members.has(member);
  }

  /** Whether each member has reported that its checks are disabled, or has stayed silent long after others reported. */
  areAllDisabled(all: readonly MemberId[], nowTick: number): boolean {
    const isOverdue = nowTick - (this.#firstHeardTick ?? nowTick) > this.#options.silentTicksMax;
    return all.every((id) => {
      const member = this.#members.get(id);
      return member === undefined ? isOverdue : !member.checks;
    });
  }

  localStatusOf(member: MemberId | undefined, key: string): ReportedStatus | undefined {
    return member === undefined ? undefined : this.#localStatuses.get(key)?.get(member);
  }

  /** Asks one member to confirm a suspected failure at once; undefined clears the request. */
  setDoubted(key: string, requested: MemberId | undefined): void {
    for (const [id, { doubts }] of this.#members) doubts.say(key, id === requested ? true : undefined);
  }

  /** Recomputes which members run checks. Returns true if they changed. */
  count(nowTick: number): boolean {
    const isHeard = ({ heardTick }: HeardMember): boolean => nowTick - heardTick <= this.#options.silentTicksMax;
    const members = [...this.#members].filter(([, member]) => member.checks && isHeard(member)).map(([id]) => id);
    const assignment = new CheckAssignment(members);
    if (assignment.members.join() === this.#assignment.members.join()) return false;
    this.#assignment = assignment;
    return true;
  }

  hear(from: MemberId, { checks, listeners, mark, localStatuses }: ChecksRequest, nowTick: number): void {
    const known = this.#members.get(from);
    const isNew = known === undefined || (mark !== known.sentMark && mark !== known.heardMark);
    const member = isNew ? this.#meet(from) : known;
    // In a new exchange, the member resends everything anyway.
    for (const { key, value } of isNew ? [] : localStatuses) this.#hear(from, key, value);
    if (mark === member.sentMark) member.doubts.heard();
    member.heardMark = mark;
    member.isNew = isNew;
    member.heardTick = nowTick;
    member.checks = checks;
    this.#firstHeardTick ??= nowTick;
    if (isDeepStrictEqual(member.listeners, listeners)) return;
    member.listeners = listeners;
    this.#listeners = [...this.#members.values()].flatMap((one) => one.listeners);
  }

  /**
   * The response to a member's last request.
   *
   * @param isReady Enough members have reported to assign the checks.
   */
  respond(to: MemberId, isReady: boolean): ChecksResponse {
    const member = must(this.#members.get(to), 'member that was heard');
    const { doubts, isNew } = member;
    member.sentMark = this.#nextMark;
    this.#nextMark += 1;
    return {
      mark: member.sentMark,
      isNew,
      members: isReady ? this.#assignment.members : [],
      listeners: isReady ? this.#listeners : [],
      doubts: doubts.next(deltasMax),
    };
  }

  /** Starts a new exchange, in which both sides resend everything. */
  #meet(id: MemberId): HeardMember {
    for (const key of this.#localStatuses.keys()) this.#hear(id, key, undefined);
    const member: HeardMember = {
      heardTick: 0,
      checks: false,
      listeners: [],
      doubts: new DeltaBuffer<true>((a, b) => a === b),
      isNew: true,
      sentMark: -1,
      heardMark: -1,
    };
    this.#members.set(id, member);
    return member;
  }

  #hear(from: MemberId, key: string, localStatus: ReportedStatus | undefined): void {
    let localStatuses = this.#localStatuses.get(key);
    if (localStatus !== undefined) {
      if (localStatuses === undefined) this.#localStatuses.set(key, (localStatuses = new Map()));
      localStatuses.set(from, localStatus);
    } else if (localStatuses?.delete(from) === true && localStatuses.size === 0) {
      this.#localStatuses.delete(key);
    }
    this.#options.onLocalStatus(key);
  }
}
