import { fromMembership } from '../convert.ts';
import { checkArguments } from '../arguments.ts';
import type {
  AddMemberOptions,
  BackupOptions,
  BackupPart,
  CallOptions,
  ChangeMemberOptions,
  Membership,
  ReplaceMemberOptions,
} from '../types.ts';
import type { SendOrder } from '../calls/answers.ts';
import type { CallKind } from '../calls/unary-calls.ts';

/** Repeating a finished change is not an error, so a change can be retried until the deadline. */
const change: CallKind = { write: true };
/** A repeated transfer could move leadership again, so it is retried only if it was certainly not started. */
const handOver: CallKind = { write: true, repeatsUnknown: false };
const read: CallKind = { write: false };

/**
 * Changes the members of a cluster, through any of them. Each call rejects with ClientError: MEMBERSHIP_REFUSED (the
 * fact `problem` gives the cause), QUORUM_AT_RISK (`force` removes or replaces a member anyway, but does not promote
 * one), CHANGE_UNDER_WAY if another change takes too long, TRANSFER_FAILED, or an error of any write.
 */
export class ClusterOrders {
  readonly #send: SendOrder;
  readonly #backup: (options: BackupOptions) => AsyncGenerator<BackupPart, void, undefined>;

  /** @internal */
  constructor(send: SendOrder, backup: (options: BackupOptions) => AsyncGenerator<BackupPart, void, undefined>) {
    this.#send = send;
    this.#backup = backup;
  }

  /** Returns the membership in the responding member's log. Works without a leader. */
  async members(options: CallOptions = {}): Promise<Membership> {
    checkArguments.callOptions('', options);
    return fromMembership(await this.#send('listMembers', {}, withSignal(read, options)));
  }

  /** Adds the empty member that waits at an address, as a learner. */
  async addMember(options: AddMemberOptions): Promise<Membership> {
    checkArguments.addMember('', options);
    const { peerAddress, learnerOnly = false, force = false, reason = '' } = options;
    const request = { peerAddress, learnerOnly, force, reason };
    return fromMembership(await this.#send('addMember', request, withSignal(change, options)));
  }

  /** Makes a learner a voter. */
  async promoteMember(options: ChangeMemberOptions): Promise<Membership> {
    checkArguments.changeMember('', options);
    const { memberId, force = false, reason = '' } = options;
    const request = { memberId, force, reason };
    return fromMembership(await this.#send('promoteMember', request, withSignal(change, options)));
  }

  /** Removes a member permanently. */
  async removeMember(options: ChangeMemberOptions): Promise<Membership> {
    checkArguments.changeMember('', options);
    const { memberId, force = false, reason = '' } = options;
    const request = { memberId, force, reason };
    return fromMembership(await this.#send('removeMember', request, withSignal(change, options)));
  }

  /** Replaces a voter by a learner, in one step. */
  async replaceMember(options: ReplaceMemberOptions): Promise<Membership> {
    checkArguments.replaceMember('', options);
    const { memberId, byMemberId, force = false, reason = '' } = options;
    const request = { memberId, byMemberId, force, reason };
    return fromMembership(await this.#send('replaceMember', request, withSignal(change, options)));
  }

  /** Hands leadership to this voter, or to the one whose log is most complete. Resolves with the new leader. */
  async transferLeadership(toMemberId = '', options: CallOptions = {}): Promise<string> {
    checkArguments.transferLeadership('toMemberId', toMemberId);
    checkArguments.callOptions('', options);
    return (await this.#send('transferLeadership', { toMemberId }, withSignal(handOver, options))).leaderId;
  }

  /**
   * Reads a backup with everything acknowledged before the call. The member waits for a slow reader, but not for one
   * that reads nothing for 30 seconds. A backup is complete only if the last part came without an error.
   */
  backup(options: BackupOptions = {}): AsyncGenerator<BackupPart, void, undefined> {
    return this.#backup(options);
  }
}

function withSignal(kind: CallKind, { signal }: CallOptions): CallKind {
  return signal === undefined ? kind : { ...kind, signal };
}
