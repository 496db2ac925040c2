import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { WireError } from '../../../src/base/encoding/wire-reader.ts';
import { type Membership, votersOnly } from '../../../src/core/raft/membership.ts';
import type { MembershipChange } from '../../../src/core/raft/membership-plan.ts';
import type { SoftState } from '../../../src/core/raft/types.ts';
import { AdminOperations, pendingOperationsMax } from '../../../src/core/replica/membership/admin-operations.ts';
import type { ExecuteOutcome } from '../../../src/core/replica/forwarding/forward-codec.ts';
import type { FormState, PeerStatus } from '../../../src/core/transport/types.ts';
import {
  decodeMembershipResponse,
  decodeOperation,
  encodeOperation,
  type ForwardedOperation,
} from '../../../src/core/replica/membership/operation-codec.ts';

const record = (id: string): Membership['voters'][number] => ({
  id,
  directoryId: id.repeat(32),
  peerAddress: `${id}:1`,
});
const three = votersOnly(['a', 'b', 'c'].map(record));

const clusterId = '1'.repeat(32);
const nobody = (): RollcallError => new RollcallError('NOT_SERVING', 'nobody is there');

function formOf(memberId: string, phase: FormState['phase'], ofCluster: string = clusterId): FormState {
  const directoryId = memberId.repeat(32);
  const isFormed = phase === 'formed';
  const named = { memberId, directoryId, phase, clusterId: isFormed ? ofCluster : '' };
  return { ...named, initialMembers: [], members: [], levels: supportedLevels, replaces: '' };
}

function connectedPeer(memberId: string): PeerStatus {
  const levels = supportedLevels;
  const rest = { boot: 1, levels, clientAddress: '', lastHeardMs: 1, queuedBytes: 0, droppedBatches: 0 };
  return { memberId, address: `${memberId}:1`, connected: true, ...rest };
}

/** A leader whose core accepts every change, and commits when the test tells it to. */
class Bench {
  readonly orders: AdminOperations;
  soft: SoftState = { role: 'leader', term: 1, leader: 'a', ownTermCommitted: true };
  asked: Uint8Array[] = [];
  readonly proposed: MembershipChange[] = [];
  /** The response to `requestBootstrapState`. */
  found: FormState | undefined;
  connected: string[] = [];
  /** Peers were heard at 1. */
  nowMs = 0;

  get changes(): string[] {
    return this.proposed.map(({ kind }) => kind);
  }
  index = 10;

  constructor(ownAddress: string = '') {
    this.orders = new AdminOperations({
      memberId: 'a',
      clusterId,
      membership: three,
      soft: () => this.soft,
      featureLevel: () => supportedLevels.max,
      observer: { event: () => undefined },
      formState: () => formOf('a', 'formed'),
      ownAddress,
      consensus: {
        requestBootstrapState: () =>
          this.found === undefined ? Promise.reject(nobody()) : Promise.resolve(this.found),
        changeMembership: (changes) => {
          this.proposed.push(...changes);
          return Promise.resolve({ outcome: 'accepted', index: ++this.index, term: 1 });
        },
        raiseLevel: () => undefined,
        transferLeadership: () => Promise.resolve({ accepted: true }),
        status: () => ({ core: undefined, logBytes: 0, peers: this.connected.map(connectedPeer) }),
      },
      request: (_to, request) => {
        if (request.kind === 'admin') this.asked.push(request.operation);
        return true;
      },
      timeoutTicks: 39,
      silentTicksMax: 10,
      tickMs: 50,
      nowMs: () => this.nowMs,
      onFatal: (error) => {
        throw error;
      },
    });
  }
}

async function told(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'done',
    (error: unknown) => (error instanceof RollcallError ? error.reason : String(error)),
  );
}

describe('AdminOperations', () => {
  let bench: Bench;

  beforeEach(() => {
    bench = new Bench();
  });

  const promote = (): Promise<unknown> => bench.orders.changeMembership({ kind: 'promote', memberId: 'd' }, true);

  it('completes an operation only once its non-joint membership is committed', async () => {
    const order = told(promote());
    await nextTurn();
    const joint: Membership = { ...three, voters: [...three.voters, record('d')], outgoing: three.voters };
    bench.orders.known({ inForce: joint, committed: joint, committedIndex: 11, cause: undefined });
    bench.orders.known({ inForce: votersOnly(joint.voters), committed: joint, committedIndex: 0, cause: undefined });
    let outcome = '';
    order.then((value) => (outcome = value)).catch(() => undefined);
    await nextTurn();
    expect(outcome).toBe('');
    const last = votersOnly(joint.voters);
    bench.orders.known({ inForce: last, committed: last, committedIndex: 12, cause: undefined });
    expect(await order).toBe('done');
    expect(bench.orders.voters).toEqual(['a', 'b', 'c', 'd']);
  });

  it('accepts a retry of a replacement in progress', async () => {
    const inForce: Membership = { ...votersOnly(['a', 'b', 'd'].map(record)), outgoing: three.voters };
    bench.orders.known({ inForce, committed: three, committedIndex: 0, cause: undefined });
    const again = told(bench.orders.changeMembership({ kind: 'replace', memberId: 'c', by: 'd' }, false));
    await nextTurn();
    expect(bench.proposed).toEqual([{ kind: 'replace', id: 'c', by: record('d') }]);
    const last: Membership = { ...votersOnly(inForce.voters), removedIds: ['c'] };
    bench.orders.known({ inForce: last, committed: last, committedIndex: 12, cause: undefined });
    expect(await again).toBe('done');
  });

  it('limits pending operations of all kinds, and rejects the next', async () => {
    const waiting = Array.from({ length: pendingOperationsMax - 1 }, () => told(promote()));
    waiting.push(told(bench.orders.transferLeadership('b')));
    // None of them has reached the core.
    expect(await told(promote())).toBe('OVERLOADED');
    expect(await told(bench.orders.transferLeadership('c'))).toBe('OVERLOADED');
    const responses: ExecuteOutcome[] = [];
    bench.orders.handle('b', encodeOperation({ kind: 'transfer', to: 'b' }), (outcome) => responses.push(outcome));
    await nextTurn();
    expect(responses).toMatchObject([{ ok: false, error: { reason: 'OVERLOADED' } }]);
    bench.orders.stop(new RollcallError('NOT_SERVING', 'stops'));
    expect(new Set(await Promise.all(waiting))).toEqual(new Set(['NOT_SERVING']));
    promote().catch(() => undefined);
    await nextTurn();
    expect(bench.changes).toHaveLength(pendingOperationsMax);
  });

  it('lets a member that lost its directory replace its former id once that is silent', async () => {
    const by = { id: 'b.0a0a0a0a', directoryId: '0a'.repeat(16), peerAddress: 'b:1' };
    bench.found = { ...formOf(by.id, 'joining'), directoryId: by.directoryId };
    const refused = { reason: 'MEMBERSHIP_REFUSED', facts: { problem: 'former-answers' } };
    const add = (): Promise<unknown> => {
      return bench.orders.changeMembership({ kind: 'add', peerAddress: 'b:1', autoPromote: true }, false);
    };
    const replace = (force: boolean): Promise<unknown> => {
      return bench.orders.changeMembership({ kind: 'replace', memberId: 'b', by: by.id }, force);
    };
    // A leader that has just started may not have heard it yet.
    await expect(add()).rejects.toMatchObject(refused);
    for (let tick = 1; tick <= 40; tick++) bench.orders.tick(tick);
    bench.connected = ['b', 'c'];
    await expect(add()).rejects.toMatchObject(refused);
    bench.connected = ['c'];
    void told(add());
    await nextTurn();
    expect(bench.proposed.splice(0)).toEqual([{ kind: 'add-learner', member: by, autoPromote: false }]);
    const inForce: Membership = { ...three, learners: [{ ...by, autoPromote: false }] };
    bench.orders.known({ inForce, committed: inForce, committedIndex: 11, cause: undefined });
    bench.connected = ['b', 'c'];
    await expect(replace(false)).rejects.toMatchObject(refused);
    void told(replace(true));
    await nextTurn();
    expect(bench.proposed).toEqual([{ kind: 'replace', id: 'b', by }]);
  });

  it('records a forwarded address only for its sender', async () => {
    bench.orders.handle('b', encodeOperation({ kind: 'move', peerAddress: 'b:2' }), () => undefined);
    await nextTurn();
    expect(bench.proposed).toEqual([{ kind: 'set-address', id: 'b', peerAddress: 'b:2' }]);
  });

  it('announces its own address to the leader, and waits before retrying', async () => {
    bench = new Bench('a:9');
    bench.soft = { role: 'follower', term: 2, leader: 'b', ownTermCommitted: false };
    bench.orders.known({ inForce: three, committed: three, committedIndex: 0, cause: undefined });
    for (let tick = 1; tick <= 39; tick++) bench.orders.tick(tick);
    expect(bench.asked.map(decodeOperation)).toEqual([{ kind: 'move', peerAddress: 'a:9' }]);
    bench.orders.tick(40);
    expect(bench.asked).toHaveLength(2);
    const moved = votersOnly(three.voters.map((one) => (one.id === 'a' ? { ...one, peerAddress: 'a:9' } : one)));
    bench.orders.known({ inForce: moved, committed: moved, committedIndex: 12, cause: undefined });
    for (let tick = 41; tick <= 200; tick++) bench.orders.tick(tick);
    expect(bench.asked).toHaveLength(2);
  });

  it('reports OUTCOME_UNKNOWN on timeout and on a leader change', async () => {
    const late = told(promote());
    await nextTurn();
    for (let tick = 1; tick <= 39; tick++) bench.orders.tick(tick);
    expect(await late).toBe('OUTCOME_UNKNOWN');
    const lost = told(promote());
    await nextTurn();
    bench.soft = { role: 'follower', term: 2, leader: 'b', ownTermCommitted: false };
    bench.orders.roleChanged();
    expect(await lost).toBe('OUTCOME_UNKNOWN');
  });

  it('rejects a change that would leave no live majority, counting only fresh responses', async () => {
    const removed = (): Promise<string> =>
      told(bench.orders.changeMembership({ kind: 'remove', memberId: 'b' }, false));
    // The peers were heard before the request, but not after it.
    [bench.connected, bench.nowMs] = [['b', 'c'], 1];
    const refused = removed();
    await nextTurn();
    for (let tick = 1; tick <= 10; tick++) bench.orders.tick(tick);
    expect(await refused).toBe('QUORUM_AT_RISK');
    expect(bench.changes).toEqual([]);
    [bench.connected, bench.nowMs] = [[], 0];
    const taken = removed();
    await nextTurn();
    bench.connected = ['c'];
    bench.orders.tick(11);
    await nextTurn();
    expect(bench.changes).toEqual(['remove']);
    bench.orders.stop(new RollcallError('NOT_SERVING', 'stops'));
    expect(await taken).toBe('NOT_SERVING');
  });

  it('aborts liveness checks when it loses leadership', async () => {
    const orders = [
      bench.orders.changeMembership({ kind: 'remove', memberId: 'b' }, false),
      bench.orders.transferLeadership('b'),
    ].map(told);
    await nextTurn();
    bench.soft = { role: 'follower', term: 2, leader: 'b', ownTermCommitted: false };
    bench.orders.roleChanged();
    expect(await Promise.all(orders)).toEqual(['NOT_PROPOSED', 'NOT_PROPOSED']);
  });

  it('queries the member at the address, and rejects one that cannot join', async () => {
    const added = (): Promise<string> =>
      told(bench.orders.changeMembership({ kind: 'add', peerAddress: 'd:1', autoPromote: true }, false));
    expect(await added()).toBe('MEMBERSHIP_REFUSED');
    bench.found = formOf('d', 'forming');
    expect(await added()).toBe('MEMBERSHIP_REFUSED');
    bench.found = formOf('d', 'formed', '2'.repeat(32));
    expect(await added()).toBe('MEMBERSHIP_REFUSED');
    expect(bench.changes).toEqual([]);
    bench.found = formOf('d', 'joining');
    added().catch(() => undefined);
    await nextTurn();
    expect(bench.changes).toEqual(['add-learner']);
  });

  it('changes the address of a member only if the recorded one is unreachable', async () => {
    const added = (): Promise<string> =>
      told(bench.orders.changeMembership({ kind: 'add', peerAddress: 'elsewhere:1', autoPromote: true }, false));
    bench.found = formOf('b', 'formed');
    bench.connected = ['b'];
    expect(await added()).toBe('done');
    expect(bench.changes).toEqual([]);
    bench.connected = [];
    added().catch(() => undefined);
    await nextTurn();
    expect(bench.changes).toEqual(['set-address']);
  });

  it('reports the outcome of a leadership transfer', async () => {
    bench.connected = ['b', 'c'];
    const done = told(bench.orders.transferLeadership('b'));
    const failed = told(bench.orders.transferLeadership('c'));
    await nextTurn();
    bench.orders.transfersEnded([
      { to: 'c', outcome: 'timed-out' },
      { to: 'b', outcome: 'transferred' },
    ]);
    expect([await done, await failed]).toEqual(['done', 'TRANSFER_FAILED']);
  });

  it('rejects a forwarded operation on a follower', async () => {
    bench.soft = { role: 'follower', term: 2, leader: 'b', ownTermCommitted: false };
    const responses: ExecuteOutcome[] = [];
    bench.orders.handle('b', encodeOperation({ kind: 'transfer', to: 'b' }), (outcome) => responses.push(outcome));
    await nextTurn();
    expect(responses).toMatchObject([{ ok: false, error: { reason: 'NOT_PROPOSED' } }]);
  });

  it('forwards an operation to the leader', async () => {
    bench.soft = { role: 'follower', term: 2, leader: 'b', ownTermCommitted: false };
    promote().catch(() => undefined);
    await nextTurn();
    expect(bench.asked.map(decodeOperation)).toEqual([
      { kind: 'membership', order: { kind: 'promote', memberId: 'd' }, force: true },
    ]);
  });
});

describe('the codec of admin operations', () => {
  const orders: ForwardedOperation[] = [
    { kind: 'membership', order: { kind: 'add', peerAddress: 'd:1', autoPromote: false }, force: false },
    { kind: 'membership', order: { kind: 'remove', memberId: 'b' }, force: true },
    { kind: 'membership', order: { kind: 'replace', memberId: 'b', by: 'd' }, force: false },
    { kind: 'transfer', to: '' },
    { kind: 'move', peerAddress: 'a:2' },
  ];

  it.each(orders)('round-trips %j', (order) => {
    expect(decodeOperation(encodeOperation(order))).toEqual(order);
  });

  it.each([
    '',
    '{}',
    '[]',
    'null',
    '{"kind":"transfer"}',
    '{"kind":"transfer","to":7}',
    '{"kind":"transfer","to":"b","more":1}',
    '{"kind":"move","peerAddress":""}',
    '{"kind":"move","memberId":"b","peerAddress":"a:2"}',
    '{"kind":"membership","order":{"kind":"remove"},"force":true}',
    '{"kind":"membership","order":{"kind":"expel","memberId":"b"},"force":true}',
    '{"kind":"membership","order":{"kind":"remove","memberId":"b"},"force":"yes"}',
  ])('rejects %s', (text) => {
    expect(() => decodeOperation(Buffer.from(text))).toThrow(WireError);
    expect(() => decodeMembershipResponse(Buffer.from(text))).toThrow(WireError);
  });
});
