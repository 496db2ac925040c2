import { describe, expect, it } from 'vitest';
import { ClientError } from '../../../src/client/client-error.ts';
import type { FakeResponse, Behaviour } from '../../kit/doubles/fake-member.ts';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

async function setUp(unary: Behaviour['unary'] & object) {
  const member = await FakeMember.start({ unary });
  const client = newClient({ servers: member.address, spread: false, callTimeoutMs: 30_000 });
  return { member, cluster: client.cluster };
}

async function failureOf(call: Promise<unknown>): Promise<ClientError> {
  const outcome = await call.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (!(outcome instanceof ClientError)) throw new Error(`no ClientError: ${String(outcome)}`);
  return outcome;
}

const membership = {
  clusterId: 'c1',
  index: 7,
  joint: true,
  removedIds: ['x'],
  members: [
    { memberId: 'a', directoryId: 'd1', peerAddress: 'a:1', kind: 1, autoPromote: false },
    { memberId: 'b', directoryId: 'd2', peerAddress: 'b:1', kind: 2, autoPromote: true },
    { memberId: 'c', directoryId: 'd3', peerAddress: 'c:1', kind: 3, autoPromote: false },
    { memberId: 'd', directoryId: 'd4', peerAddress: 'd:1', kind: 9, autoPromote: false },
  ],
};
const told = (): FakeResponse => v1.ListMembersResponse.encode({ membership });

/** The protobufjs encoding, which omits default values. */
function hexOf(request: { finish(): Uint8Array }): string {
  return Buffer.from(request.finish()).toString('hex');
}

describe('cluster operations', () => {
  it('list members, and report a kind from a newer version as unknown', async () => {
    const { cluster } = await setUp(told);
    const kinds = ['voter', 'learner', 'outgoing', 'unknown'];
    expect(await cluster.members()).toEqual({
      ...membership,
      members: membership.members.map((member, i) => ({ ...member, kind: kinds[i] })),
    });
  });

  it('send the given options, with force off by default', async () => {
    const { member, cluster } = await setUp(told);
    await cluster.addMember({ peerAddress: 'd:1' });
    await cluster.addMember({ peerAddress: 'd:1', learnerOnly: true, force: true });
    await cluster.promoteMember({ memberId: 'd' });
    await cluster.removeMember({ memberId: 'c', force: true });
    await cluster.replaceMember({ memberId: 'c', byMemberId: 'd' });
    expect(member.seen.map(({ method, request }) => [method, request.toString('hex')])).toEqual(
      [
        ['addMember', v1.AddMemberRequest.encode({ peerAddress: 'd:1' })] as const,
        ['addMember', v1.AddMemberRequest.encode({ peerAddress: 'd:1', learnerOnly: true, force: true })] as const,
        ['promoteMember', v1.PromoteMemberRequest.encode({ memberId: 'd' })] as const,
        ['removeMember', v1.RemoveMemberRequest.encode({ memberId: 'c', force: true })] as const,
        ['replaceMember', v1.ReplaceMemberRequest.encode({ memberId: 'c', byMemberId: 'd' })] as const,
      ].map(([method, request]) => [method, hexOf(request)]),
    );
  });

  it('wait for a concurrent change, and fail as not applied at the deadline', async () => {
    const busy = { reason: 'CHANGE_UNDER_WAY', retryAfterMs: 20 } as const;
    const { member, cluster } = await setUp((_method, _request, n) => (n < 3 ? busy : told()));
    expect(await cluster.removeMember({ memberId: 'c' })).toMatchObject({ index: 7 });
    expect(member.seen).toHaveLength(4);
    // The last pause is longer than the time that is left.
    const always = await setUp((_method, _request, n) => (n < 3 ? busy : { ...busy, retryAfterMs: 60_000 }));
    const error = await failureOf(always.cluster.removeMember({ memberId: 'c' }));
    expect([error.reason, error.mayHaveApplied]).toEqual(['CHANGE_UNDER_WAY', false]);
  });

  it('retry a change with an unknown outcome, since it is idempotent', async () => {
    const { member, cluster } = await setUp((_method, _request, n) =>
      n === 0 ? { reason: 'OUTCOME_UNKNOWN' } : told(),
    );
    await cluster.promoteMember({ memberId: 'b' });
    expect(member.seen).toHaveLength(2);
  });

  it('do not retry a leadership transfer, which could move leadership again', async () => {
    for (const reason of ['OUTCOME_UNKNOWN', 'TRANSFER_FAILED'] as const) {
      const { member, cluster } = await setUp(() => ({ reason, retryAfterMs: 1 }));
      const error = await failureOf(cluster.transferLeadership());
      const unknown = reason === 'OUTCOME_UNKNOWN';
      expect([error.reason, error.mayHaveApplied, member.seen.length]).toEqual([reason, unknown, 1]);
    }
    const done = (): FakeResponse => v1.TransferLeadershipResponse.encode({ leaderId: 'b' });
    const { member, cluster } = await setUp((_method, _request, n) => (n === 0 ? { reason: 'NO_LEADER' } : done()));
    expect([await cluster.transferLeadership('b'), member.seen.length]).toEqual(['b', 2]);
  });

  it('find a reachable member, and report its rejection with the facts', async () => {
    const rejection = { reason: 'MEMBERSHIP_REFUSED', facts: { problem: 'not-caught-up' } } as const;
    const { member } = await setUp(() => rejection);
    const client = newClient({ servers: [await deadAddress(), member.address], spread: false });
    const error = await failureOf(client.cluster.promoteMember({ memberId: 'b' }));
    expect([error.reason, error.facts, error.mayHaveApplied]).toEqual([rejection.reason, rejection.facts, false]);
  });
});
