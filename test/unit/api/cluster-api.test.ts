import { describe, expect, it } from 'vitest';
import { ReplicaClusterApi } from '../../../src/registry/api/cluster/cluster-api.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { recordedMember } from '../../kit/doubles/scripted-admin.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

const caller = { actor: 'anonymous', origin: '127.0.0.1:5000' };

function setUp(configuredClientAddresses = new Map<string, string>()): {
  readonly replica: ReplicaDouble;
  readonly api: ReplicaClusterApi;
} {
  const replica = new ReplicaDouble();
  const { clock, hub } = replica;
  const addresses = { peerAddress: 'a:7401', clientAddress: 'a:7400', configuredClientAddresses };
  return {
    replica,
    api: new ReplicaClusterApi({
      replica,
      hub,
      clock,
      sessionStreams: () => 0,
      version: '0.1.0',
      ...addresses,
      access: permissiveAccess(),
    }),
  };
}

describe('the status of a member', () => {
  it('lists voters and learners, including those known only from the log', () => {
    const { replica, api } = setUp();
    const learner = recordedMember('d', { kind: 'learner', peerAddress: 'd:9', autoPromote: true });
    const members = [recordedMember('a'), recordedMember('b', { kind: 'outgoing' }), recordedMember('c'), learner];
    replica.admin.current = { ...replica.admin.current, members };
    expect(api.status(caller).members.map(({ memberId, kind }) => [memberId, kind])).toEqual([
      ['a', 'voter'],
      ['b', 'outgoing'],
      ['c', 'voter'],
      ['d', 'learner'],
    ]);
    expect(api.status(caller).members[3]).toEqual({
      memberId: 'd',
      peerAddress: 'd:9',
      readReplica: false,
      clientAddress: '',
      reachable: false,
      matchIndex: 0,
      replicationState: '',
      lastContactMs: 5_000,
      kind: 'learner',
    });
  });

  it('counts only those learners as read replicas that will not become voters', () => {
    const { replica, api } = setUp();
    const learner = (id: string, autoPromote = false) => recordedMember(id, { kind: 'learner', autoPromote });
    const learners = [learner('b.4f09c2d1'), learner('d', true), learner('r'), learner('s.4f09c2d1')];
    const members = [recordedMember('a'), recordedMember('b'), ...learners];
    replica.admin.current = { ...replica.admin.current, members };
    const replicas = api.status(caller).members.filter(({ readReplica }) => readReplica);
    expect(replicas.map(({ memberId }) => memberId)).toEqual(['r', 's.4f09c2d1']);
  });

  it('uses configured addresses for members that have not connected yet', () => {
    const { replica, api } = setUp(new Map([['d', 'd:7400']]));
    replica.admin.current = { ...replica.admin.current, members: [recordedMember('a'), recordedMember('d')] };
    expect(api.status(caller).members.find(({ memberId }) => memberId === 'd')?.clientAddress).toBe('d:7400');
  });

  it('is available before the member belongs to a cluster', () => {
    const { replica, api } = setUp();
    replica.admin.unreadable = new RollcallError('NOT_SERVING', 'the member is starting', { retryAfterMs: 500 });
    expect(api.status(caller).members.map(({ kind }) => kind)).toEqual([undefined, undefined, undefined]);
  });
});

describe('cluster admin operations', () => {
  it('reach the replica unchanged, and its errors reach the caller', async () => {
    const { replica, api } = setUp();
    const remove = { order: { kind: 'remove', memberId: 'c' }, force: true } as const;
    const request = { ...remove, reason: 'its disk fails' };
    const left = await api.changeMembership(request, caller);
    expect(replica.admin.orders).toEqual([remove]);
    expect(replica.admin.causes).toEqual([{ ...caller, reason: 'its disk fails' }]);
    expect(await api.listMembers(caller)).toEqual(left);
    expect(left).toMatchObject({ index: 6, removedIds: ['c'], members: [{ memberId: 'a' }, { memberId: 'b' }] });
    expect([await api.transferLeadership('b', caller), await api.transferLeadership('', caller)]).toEqual(['b', 'b']);
    const rejection = new RollcallError('CHANGE_UNDER_WAY', 'another change is under way', { retryAfterMs: 100 });
    replica.admin.refusals.push(rejection, rejection);
    await expect(api.changeMembership(request, caller)).rejects.toBe(rejection);
    await expect(api.transferLeadership('', caller)).rejects.toBe(rejection);
    replica.admin.unreadable = rejection;
    await expect(api.listMembers(caller)).rejects.toBe(rejection);
  });
});
