import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import type { PeerIdentity } from '../../../src/core/transport/peer-codec.ts';
import { type StreamStage, PeerGate } from '../../../src/core/transport/peer-gate.ts';
import { b, fromB, local } from './gate-identities.ts';

const peers = [b, { memberId: 'n', address: 'h:3', directoryId: '' }];

/** A gate that has heard boot 9 of b. */
function gate(): PeerGate {
  const made = new PeerGate(local, peers);
  made.record(fromB);
  return made;
}

function said(identity: PeerIdentity, stage: StreamStage): string {
  const verdict = gate().check(identity, stage);
  switch (verdict.kind) {
    case 'accept':
      return 'accept';
    case 'drop':
      return `drop ${verdict.reason}`;
    case 'reject':
      return `refuse ${verdict.rejection.reason}`;
  }
}

describe('the gate', () => {
  const table: readonly (readonly [string, Partial<PeerIdentity>, string, string])[] = [
    ['the peer as recorded', {}, 'accept', 'accept'],
    ['one that has not heard this member yet', { toBoot: 0, toStartId: 0 }, 'accept', 'accept'],
    ['a later boot', { boot: 10, startId: 91 }, 'accept', 'accept'],
    ['an earlier boot', { boot: 8 }, 'refuse old-copy', 'drop late-boot'],
    ['another start with the same boot', { startId: 91 }, 'refuse old-copy', 'drop other-start'],
    ['a batch for an earlier life of this member', { toBoot: 4 }, 'drop earlier-life', 'drop earlier-life'],
    [
      "one who knows another start with this member's boot",
      { toStartId: 51 },
      'refuse receiver-old-copy',
      'drop other-start',
    ],
    [
      'one who knows a later boot of this member',
      { toBoot: 6 },
      'refuse receiver-old-copy',
      'refuse receiver-old-copy',
    ],
    ['another cluster', { clusterId: 'c2' }, 'refuse wrong-cluster', 'refuse wrong-cluster'],
    ['another addressee', { toMemberId: 'b' }, 'refuse wrong-addressee', 'refuse wrong-addressee'],
    ['another directory', { directoryId: 'dx' }, 'refuse wrong-directory', 'refuse wrong-directory'],
    ['a member that is none', { memberId: 'x' }, 'refuse unknown-member', 'refuse unknown-member'],
    ["this member's own id", { memberId: 'a' }, 'refuse own-member-id', 'refuse own-member-id'],
    // The first problem is reported, and the addressee is checked before the sender.
    [
      'everything wrong',
      { toMemberId: 'b', clusterId: 'c2', boot: 1 },
      'refuse wrong-addressee',
      'refuse wrong-addressee',
    ],
    [
      'another directory with an old boot',
      { directoryId: 'dx', boot: 1 },
      'refuse wrong-directory',
      'refuse wrong-directory',
    ],
    ['an old boot to an earlier life', { boot: 8, toBoot: 4 }, 'refuse old-copy', 'drop late-boot'],
    ['another start to an earlier life', { startId: 91, toBoot: 4 }, 'refuse old-copy', 'drop other-start'],
  ];
  it.each(table)('%s', (_name, change, atOpening, later) => {
    expect(said({ ...fromB, ...change }, 'open')).toBe(atOpening);
    expect(said({ ...fromB, ...change }, 'later')).toBe(later);
  });

  it('has no side effects in check', () => {
    const one = gate();
    one.check({ ...fromB, boot: 20 }, 'open');
    expect(one.heardOf('b').boot).toBe(9);
    expect(one.check(fromB, 'open').kind).toBe('accept');
  });

  it('remembers the highest boot only, and the start that was heard with it', () => {
    const one = gate();
    one.record({ ...fromB, boot: 8, startId: 80 });
    expect(one.heardOf('b')).toMatchObject({ boot: 9, startId: 90 });
    one.record({ ...fromB, boot: 11, startId: 110 });
    expect(one.heardOf('b')).toMatchObject({ boot: 11, startId: 110 });
    expect(one.heardOf('n')).toEqual({ boot: 0, startId: 0 });
  });

  it('sticks to the first start that it sees until a higher boot appears', () => {
    const one = new PeerGate(local, peers);
    const second = { ...fromB, startId: 91 };
    // There is no way to tell which is the copy, so the first one is accepted.
    expect(one.check(second, 'open').kind).toBe('accept');
    one.record(second);
    const verdict = one.check(fromB, 'open');
    if (verdict.kind !== 'reject') throw new Error('two starts with one boot were let pass');
    expect(verdict.rejection.message).toBe(
      'old-copy: member b claims boot 9, another start with that number was heard before: one of them has an old ' +
        'copy of the directory; end it, and start the right one again',
    );
    expect(() => one.record(fromB)).toThrow(InvariantError);
    expect(one.check(second, 'open').kind).toBe('accept');
    const next = { ...fromB, boot: 10, startId: 92 };
    expect(one.check(next, 'open').kind).toBe('accept');
    one.record(next);
    expect(one.check(second, 'open').kind).toBe('reject');
    expect(one.check(second, 'later')).toEqual({ kind: 'drop', reason: 'late-boot' });
    // A start id is meaningful only together with its boot number.
    expect(one.check({ ...next, boot: 11 }, 'open').kind).toBe('accept');
  });

  it('accepts any directory if none is recorded, and tracks boots per directory', () => {
    const one = gate();
    const first = { ...fromB, memberId: 'n', directoryId: 'd1', boot: 30 };
    expect(one.check(first, 'open').kind).toBe('accept');
    one.record(first);
    expect(one.check({ ...first, boot: 29 }, 'open').kind).toBe('reject');
    const second = { ...first, directoryId: 'd2', boot: 1, startId: 10 };
    expect(one.check(second, 'open').kind).toBe('accept');
    one.record(second);
    expect(one.heardOf('n').boot).toBe(1);
  });

  it('sanitizes and truncates the id of the caller in rejection messages', () => {
    const verdict = gate().check({ ...fromB, memberId: `x\n\u0000é${'y'.repeat(1000)}` }, 'open');
    if (verdict.kind !== 'reject') throw new Error('a stranger was let pass');
    expect(verdict.rejection.message).toMatch(/^unknown-member: [\x20-\x7e]{1,310}$/);
    expect(verdict.rejection.code).toBe('FAILED_PRECONDITION');
  });

  it('rejects a new boot that lacks acknowledged entries, but not a known boot', () => {
    const made = new PeerGate(local, peers, (member) => (member === 'b' ? 30 : 0));
    made.record(fromB);
    const verdict = (change: Partial<PeerIdentity>, stage: StreamStage = 'open'): string => {
      const { kind, ...rest } = made.check({ ...fromB, ...change }, stage);
      return 'rejection' in rest ? rest.rejection.message : kind;
    };
    expect(verdict({ boot: 10, startIndex: 30 })).toBe('accept');
    expect(verdict({ boot: 10, startIndex: 29 })).toBe(
      'old-copy: member b, started as boot 10, has found its log up to index 29, it had acknowledged 30',
    );
    // The peer's index at startup says nothing about entries that it has acknowledged since.
    expect(verdict({ boot: 9, startIndex: 20 })).toBe('accept');
    expect(verdict({ boot: 10, startIndex: 29 }, 'later')).toBe('accept');
  });

  it('rejects an invalid identity or peer list', () => {
    expect(() => new PeerGate(local, [{ memberId: 'a', address: '', directoryId: '' }])).toThrow(InvariantError);
    expect(() => new PeerGate(local, [...peers, ...peers])).toThrow(InvariantError);
    expect(() => new PeerGate({ ...local, boot: 0 }, peers)).toThrow(InvariantError);
    expect(() => new PeerGate({ ...local, startId: 0 }, peers)).toThrow(InvariantError);
  });
});
