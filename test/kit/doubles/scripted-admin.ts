import { assert, unreachable } from '../../../src/base/assert.ts';
import type { RollcallError } from '../../../src/domain/errors.ts';
import type { MembershipCause } from '../../../src/core/raft/membership.ts';
import type {
  ClusterAdmin,
  MembershipOperation,
  RecordedMember,
  RecordedMembership,
} from '../../../src/core/replica/membership/cluster-admin.ts';

export function recordedMember(memberId: string, extra: Partial<RecordedMember> = {}): RecordedMember {
  const directoryId = memberId.padStart(32, '0');
  return { memberId, directoryId, peerAddress: `${memberId}:7401`, kind: 'voter', autoPromote: false, ...extra };
}

export interface SeenOperation {
  readonly order: MembershipOperation;
  readonly force: boolean;
}

/** A fake ClusterAdmin that applies each operation directly to a list, unless the test rejects it. */
export class ScriptedAdmin implements ClusterAdmin {
  readonly orders: SeenOperation[] = [];
  /** The cause of each operation that gave one. */
  readonly causes: MembershipCause[] = [];
  readonly transfers: string[] = [];
  /** Errors for the next operations, one each. */
  readonly refusals: RollcallError[] = [];
  /** If set, reading the membership fails with this error. */
  unreadable: RollcallError | undefined;
  /** The member waiting to be added at each address. */
  readonly waiting = new Map<string, string>();
  leader = 'a';
  current: RecordedMembership = {
    clusterId: 'c1',
    index: 5,
    members: ['a', 'b', 'c'].map((memberId) => recordedMember(memberId)),
    joint: false,
    removedIds: [],
  };

  membership(): RecordedMembership {
    if (this.unreadable !== undefined) throw this.unreadable;
    return this.current;
  }

  async changeMembership(
    order: MembershipOperation,
    force: boolean,
    cause?: MembershipCause,
  ): Promise<RecordedMembership> {
    this.orders.push({ order, force });
    if (cause !== undefined) this.causes.push(cause);
    this.#reject();
    const { members, removedIds } = this.#after(order);
    const sorted = members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1));
    this.current = { ...this.current, index: this.current.index + 1, members: sorted, removedIds };
    return this.current;
  }

  async transferLeadership(to: string): Promise<string> {
    this.transfers.push(to);
    this.#reject();
    if (to !== '') this.leader = to;
    return this.leader;
  }

  #reject(): void {
    const rejection = this.refusals.shift();
    if (rejection !== undefined) throw rejection;
  }

  #after(order: MembershipOperation): Pick<RecordedMembership, 'members' | 'removedIds'> {
    const { members, removedIds } = this.current;
    const others = (id: string): RecordedMember[] => members.filter(({ memberId }) => memberId !== id);
    switch (order.kind) {
      case 'add': {
        const { peerAddress, autoPromote } = order;
        const id = this.waiting.get(peerAddress);
        assert(id !== undefined, () => `nobody waits at ${peerAddress}`);
        const added = recordedMember(id, { peerAddress, autoPromote, kind: 'learner' });
        return { members: [...others(id), added], removedIds };
      }
      case 'promote': {
        const { memberId } = order;
        return { members: [...others(memberId), this.#voter(memberId)], removedIds };
      }
      case 'remove': {
        const { memberId } = order;
        return { members: others(memberId), removedIds: [...removedIds, memberId] };
      }
      case 'replace': {
        const { memberId, by } = order;
        const left = members.filter((each) => each.memberId !== memberId && each.memberId !== by);
        return { members: [...left, this.#voter(by)], removedIds: [...removedIds, memberId] };
      }
      default:
        return unreachable(order);
    }
  }

  #voter(id: string): RecordedMember {
    const found = this.current.members.find(({ memberId }) => memberId === id);
    assert(found !== undefined, () => `${id} is no member`);
    return { ...found, kind: 'voter', autoPromote: false };
  }
}
