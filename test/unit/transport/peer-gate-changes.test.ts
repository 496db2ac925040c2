import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { decodeIdentity, type PeerIdentity } from '../../../src/core/transport/peer-codec.ts';
import { b, fromB, local } from './gate-identities.ts';
import { PeerGate } from '../../../src/core/transport/peer-gate.ts';
import type { PeerRejection } from '../../../src/core/transport/peer-rejection.ts';

function rejectionOf(gate: PeerGate, identity: PeerIdentity): PeerRejection {
  const verdict = gate.check(identity, 'open');
  if (verdict.kind !== 'reject') throw new Error(`${identity.memberId} was let pass`);
  return verdict.rejection;
}

describe('a gate whose peers change', () => {
  it('applies the new list at once, and remembers the boots of returning peers', () => {
    const gate = new PeerGate(local, [b]);
    gate.record(fromB);
    gate.setPeers([], []);
    expect(gate.check(fromB, 'later').kind).toBe('reject');
    expect(rejectionOf(gate, fromB).message).toBe('unknown-member: "b" is not a member of this cluster');
    expect(() => gate.record(fromB)).toThrow(InvariantError);
    expect(gate.heardOf('b')).toMatchObject({ boot: 9, startId: 90 });
    gate.setPeers([b], []);
    expect(gate.check(fromB, 'open').kind).toBe('accept');
    expect(rejectionOf(gate, { ...fromB, boot: 8 }).reason).toBe('old-copy');
    gate.setPeers([{ ...b, directoryId: 'other' }], []);
    expect(rejectionOf(gate, fromB).reason).toBe('wrong-directory');
  });

  it('identifies itself when rejecting a removed member, but not to another cluster or its own id', () => {
    const gate = new PeerGate(local, [b]);
    gate.record(fromB);
    gate.setPeers([], ['a', 'b', 'x']);
    const rejection = rejectionOf(gate, fromB);
    expect(rejection).toMatchObject({
      message: 'removed: member "b" was removed from cluster c1 for good, says member a',
      code: 'FAILED_PRECONDITION',
    });
    const identity = decodeIdentity(rejection.rejecter ?? new Uint8Array(0));
    expect(identity).toEqual({ ...local, toMemberId: 'b', toBoot: 9, toStartId: 90 });
    expect(rejectionOf(gate, { ...fromB, clusterId: 'c2' })).toMatchObject({
      reason: 'wrong-cluster',
      rejecter: undefined,
    });
    expect(rejectionOf(gate, { ...fromB, memberId: 'a' }).reason).toBe('own-member-id');
    expect(rejectionOf(gate, { ...fromB, memberId: 'y' }).reason).toBe('unknown-member');
    // A peer of which nothing was heard.
    expect(decodeIdentity(gate.absence('x').rejecter ?? new Uint8Array(0))).toMatchObject({ toBoot: 0, toStartId: 0 });
  });

  it('trusts a rejection only from the recorded, current identity of the expected peer', () => {
    const gate = new PeerGate(local, [b, { memberId: 'n', address: 'h:3', directoryId: '' }]);
    gate.record(fromB);
    const table: readonly (readonly [string, boolean, Partial<PeerIdentity>])[] = [
      ['the peer', true, {}],
      ['its next start', true, { boot: 10, startId: 91 }],
      ['one who has heard only an earlier start of this member', true, { toBoot: 4, toStartId: 40 }],
      ['one who has heard none', true, { toBoot: 0, toStartId: 0 }],
      ['an old copy', false, { boot: 8 }],
      ['another start with its boot', false, { startId: 91 }],
      ['another cluster', false, { clusterId: 'c2' }],
      ['another directory', false, { directoryId: 'dx' }],
      ['one who means another', false, { toMemberId: 'z' }],
      ['one who has heard a later start of this member', false, { toBoot: 6, toStartId: 60 }],
      ['another peer', false, { memberId: 'n', directoryId: '' }],
    ];
    for (const [name, believed, change] of table) {
      expect([name, gate.isFrom('b', { ...fromB, ...change })]).toEqual([name, believed]);
    }
    expect(gate.isFrom('n', { ...fromB, memberId: 'n', directoryId: 'dn' })).toBe(false);
    expect(gate.isFrom('x', { ...fromB, memberId: 'x' })).toBe(false);
  });

  it('keeps its peers if the new list is invalid', () => {
    const gate = new PeerGate(local, [b]);
    const odd: readonly (readonly [Parameters<PeerGate['setPeers']>[0], readonly string[]])[] = [
      [[b, b], []],
      [[{ ...b, memberId: 'a' }], []],
      [[b], ['b']],
    ];
    for (const [peers, removedIds] of odd) expect(() => gate.setPeers(peers, removedIds)).toThrow(InvariantError);
    expect(gate.check(fromB, 'open').kind).toBe('accept');
    expect(() => gate.absence('b')).toThrow(InvariantError);
  });
});
