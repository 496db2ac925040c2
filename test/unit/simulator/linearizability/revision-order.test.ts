import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  checkRevisionOrder,
  type RevisionOperation,
  type RevisionRule,
} from '../../../kit/simulator/linearizability/revision-order.ts';
import { HistoryError } from '../../../kit/simulator/linearizability/types.ts';

function respond(
  kind: RevisionOperation['kind'],
  start: number,
  end: number,
  revision: number,
  client = 'c',
): RevisionOperation {
  return { client, start, end, revision, kind, text: 'key' };
}

function ruleOf(history: readonly RevisionOperation[], staleNeverBack = false): RevisionRule | 'none' {
  const verdict = checkRevisionOrder(history, { staleNeverBack });
  return verdict.ok ? 'none' : verdict.rule;
}

describe('checkRevisionOrder', () => {
  it('requires a higher revision for a change that began after a response', () => {
    expect(ruleOf([respond('change', 0, 1, 5), respond('change', 2, 3, 6)])).toBe('none');
    expect(ruleOf([respond('change', 0, 1, 6), respond('change', 2, 3, 5)])).toBe('change-after');
    expect(ruleOf([respond('read', 0, 1, 5, 'a'), respond('change', 2, 3, 5, 'b')])).toBe('change-after');
    expect(ruleOf([respond('stale', 0, 1, 5, 'a'), respond('change', 2, 3, 5, 'b')])).toBe('change-after');
    expect(ruleOf([respond('change', 0, 2, 6), respond('change', 2, 3, 5)])).toBe('none');
  });

  it('requires at least the same revision for a read that began after a response', () => {
    expect(ruleOf([respond('change', 0, 1, 5, 'a'), respond('read', 2, 3, 5, 'b')])).toBe('none');
    expect(ruleOf([respond('change', 0, 1, 5, 'a'), respond('read', 2, 3, 4, 'b')])).toBe('read-after');
    expect(ruleOf([respond('change', 0, 1, 5, 'a'), respond('stale', 2, 3, 4, 'b')])).toBe('none');
  });

  it('allows only one change per revision', () => {
    expect(ruleOf([respond('change', 0, 9, 5), respond('change', 0, 9, 5)])).toBe('unique');
    expect(ruleOf([respond('change', 0, 9, 5), respond('read', 0, 9, 5)])).toBe('none');
  });

  it('requires monotonic revisions per client where they are guaranteed', () => {
    const back = [respond('stale', 0, 1, 5), respond('stale', 2, 3, 4)];
    expect(ruleOf(back)).toBe('none');
    expect(ruleOf(back, true)).toBe('back');
    expect(ruleOf([respond('stale', 0, 1, 5), respond('stale', 2, 3, 4, 'other')], true)).toBe('none');
  });

  it('treats a change with a lost response as never ending', () => {
    expect(ruleOf([respond('change', 0, Infinity, 9), respond('read', 5, 6, 3)])).toBe('none');
    expect(ruleOf([respond('read', 0, 1, 9), respond('change', 5, Infinity, 9)])).toBe('change-after');
  });

  it('names both operations', () => {
    const [first, second] = [respond('change', 0, 1, 6, 'a'), respond('read', 2, 3, 5, 'b')];
    expect(checkRevisionOrder([second, first])).toMatchObject({ ok: false, first, second });
    const verdict = checkRevisionOrder([first, second]);
    expect(!verdict.ok && verdict.text).toContain('[0 .. 1] a: change at revision 6: key');
  });

  it('rejects invalid operations', () => {
    const bad = [
      respond('read', Number.NaN, 1, 1),
      respond('read', 2, 1, 1),
      respond('read', 0, Infinity, 1),
      respond('read', 0, 1, -1),
      respond('read', 0, 1, 0.5),
    ];
    for (const operation of bad) expect(() => checkRevisionOrder([operation])).toThrow(HistoryError);
  });

  it('agrees with a pairwise comparison', async () => {
    const seen = { true: 0, false: 0 };
    const operation = fc
      .record({
        client: fc.constantFrom('a', 'b'),
        start: fc.nat(6),
        length: fc.nat(5),
        revision: fc.nat(5),
        kind: fc.constantFrom('change' as const, 'read' as const, 'stale' as const),
      })
      .map(({ client, start, length, revision, kind }) => respond(kind, start, start + length, revision, client));
    await fc.assert(
      fc.property(fc.array(operation, { maxLength: 5 }), fc.boolean(), (history, staleNeverBack) => {
        const expected = history.every((one, i) =>
          history.every((other, j) => i === j || isPairRight(one, other, staleNeverBack)),
        );
        seen[`${expected}`] += 1;
        expect(checkRevisionOrder(history, { staleNeverBack }).ok).toBe(expected);
      }),
      { numRuns: 3_000 },
    );
    expect(Math.min(seen.true, seen.false)).toBeGreaterThan(300);
  });
});

function isPairRight(one: RevisionOperation, other: RevisionOperation, staleNeverBack: boolean): boolean {
  if (one.kind === 'change' && other.kind === 'change' && one.revision === other.revision) return false;
  if (one.end >= other.start) return true;
  if (other.kind === 'change') return other.revision > one.revision;
  if (other.kind === 'read') return other.revision >= one.revision;
  const isBound = staleNeverBack && one.client === other.client;
  return !isBound || other.revision >= one.revision;
}
