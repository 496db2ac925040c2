import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { extendPrefixHash } from '../../../src/base/encoding/hash.ts';
import { RaftLog } from '../../../src/core/raft/raft-log.ts';
import type { Entry } from '../../../src/core/raft/types.ts';
import { bytesOf } from './network.ts';
import { emptyBase, entriesOf } from './single.ts';

/** The reference model: one array with every entry, never compacted. */
class Model {
  entries: Entry[] = [];
  base = 0;
  commit = 0;
  handed = 0;
  applied = 0;

  prefix(index: number): { term: number; hash: string } {
    return this.entries[index - 1] ?? emptyBase;
  }

  get last(): number {
    return Math.max(this.base, this.entries.length);
  }

  kept(): Entry[] {
    return this.entries.slice(this.base);
  }

  /** Walks down one by one. */
  agreementBelow(index: number, term: number): { index: number; term: number } {
    let at = Math.min(index, this.last);
    while (at > this.base && this.prefix(at).term > term) at -= 1;
    if (at < this.base || this.prefix(at).term > term)
      return { index: Math.max(0, Math.min(at, this.base - 1)), term: 0 };
    return { index: at, term: this.prefix(at).term };
  }
}

type Action =
  | { readonly kind: 'append'; readonly size: number; readonly raise: number }
  | { readonly kind: 'replace'; readonly at: number; readonly count: number }
  | { readonly kind: 'commit' | 'apply' | 'compact'; readonly at: number }
  | { readonly kind: 'take'; readonly bytes: number }
  | { readonly kind: 'restart'; readonly beyond: number };

const action: fc.Arbitrary<Action> = fc.oneof(
  fc.record({ kind: fc.constant('append' as const), size: fc.nat(6), raise: fc.nat(1) }),
  fc.record({ kind: fc.constant('replace' as const), at: fc.nat(100), count: fc.integer({ min: 1, max: 4 }) }),
  fc.record({ kind: fc.constantFrom('commit' as const, 'apply' as const, 'compact' as const), at: fc.nat(100) }),
  fc.record({ kind: fc.constant('take' as const), bytes: fc.nat(12) }),
  fc.record({ kind: fc.constant('restart' as const), beyond: fc.integer({ min: 1, max: 3 }) }),
);

/** A point of [low, high], chosen by `at`. */
const within = (low: number, high: number, at: number): number => low + (at % (high - low + 1));

function entryAfter(model: Model, index: number, term: number, data: Uint8Array): Entry {
  return { index, term, hash: extendPrefixHash(model.prefix(index - 1).hash, index, term, data), data };
}

function act(log: RaftLog, model: Model, step: Action): void {
  switch (step.kind) {
    case 'append': {
      const term = Math.max(1, model.prefix(model.last).term) + step.raise;
      const data = bytesOf('x'.repeat(step.size));
      model.entries.push(entryAfter(model, model.last + 1, term, data));
      expect(log.append(term, data)).toEqual(model.entries.at(-1));
      return;
    }
    case 'replace': {
      const first = within(model.commit + 1, model.last + 1, step.at);
      const term = model.prefix(model.last).term + 1;
      model.entries.length = first - 1;
      const fresh: Entry[] = [];
      for (let index = first; index < first + step.count; index++) {
        const entry = entryAfter(model, index, term, bytesOf(`r${index}`));
        model.entries.push(entry);
        fresh.push(entry);
      }
      log.replaceFrom(fresh);
      return;
    }
    case 'commit':
      // A lower index than the present one must change nothing.
      model.commit = Math.max(model.commit, within(0, model.last, step.at));
      log.commitTo(within(0, model.last, step.at));
      return;
    case 'take':
      take(log, model, step.bytes);
      return;
    case 'apply':
      model.applied = Math.max(model.applied, within(0, model.handed, step.at));
      log.appliedTo(within(0, model.handed, step.at));
      return;
    case 'compact':
      model.base = within(model.base, model.applied, step.at);
      log.compact(model.base);
      return;
    case 'restart':
      restart(log, model, step.beyond);
      return;
    default:
      step satisfies never;
  }
}

function take(log: RaftLog, model: Model, bytesMax: number): void {
  const expected: Entry[] = [];
  let bytes = 0;
  for (const entry of model.entries.slice(model.handed, model.commit)) {
    bytes += entry.data.length;
    if (expected.length > 0 && bytes > bytesMax) break;
    expected.push(entry);
  }
  expect(log.takeCommitted(bytesMax)).toEqual(expected);
  model.handed += expected.length;
}

function restart(log: RaftLog, model: Model, beyond: number): void {
  const index = model.commit + beyond;
  const term = model.prefix(model.last).term + 1;
  // The entries that the snapshot covers beyond the model's are unknown; any will do.
  model.entries.length = model.commit;
  while (model.entries.length < index) {
    model.entries.push(entryAfter(model, model.entries.length + 1, term, bytesOf('s')));
  }
  model.base = index;
  model.commit = index;
  model.handed = index;
  model.applied = index;
  log.restartAt({ index, term, hash: model.prefix(index).hash });
}

function compare(log: RaftLog, model: Model): void {
  const sum = (entries: readonly Entry[]): number => entries.reduce((bytes, entry) => bytes + entry.data.length, 0);
  log.check();
  expect({
    base: log.base.index,
    last: log.lastIndex,
    lastTerm: log.lastTerm,
    lastHash: log.lastHash,
    commit: log.commit,
    applied: log.applied,
    waits: log.hasCommitted,
    bytes: log.bytes,
    uncommitted: log.uncommittedBytes,
    entries: log.between(log.base.index + 1, log.lastIndex + 1),
  }).toEqual({
    base: model.base,
    last: model.last,
    lastTerm: model.prefix(model.last).term,
    lastHash: model.prefix(model.last).hash,
    commit: model.commit,
    applied: model.applied,
    waits: model.handed < model.commit,
    bytes: sum(model.kept()),
    uncommitted: sum(model.entries.slice(model.commit)),
    entries: model.kept(),
  });
  for (const index of [0, model.base - 1, model.base, model.base + 1, model.last, model.last + 1]) {
    const held = model.base <= index && index <= model.last;
    expect(log.prefixAt(index)?.hash).toBe(held ? model.prefix(index).hash : undefined);
    for (const term of [0, 1, 2, 3, 100]) {
      if (index >= 0) expect(log.agreementBelow(index, term)).toEqual(model.agreementBelow(index, term));
    }
  }
}

describe('RaftLog', () => {
  it('matches an array that is never compacted', async () => {
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 40 }), (actions) => {
        const log = new RaftLog(emptyBase, [], 0, 0);
        const model = new Model();
        for (const step of actions) {
          act(log, model, step);
          compare(log, model);
        }
      }),
      { numRuns: 300 },
    );
  });

  it('returns committed entries up to the byte limit, but at least one', () => {
    const log = new RaftLog(emptyBase, entriesOf([1, 1, 1, 1]), 4, 0);
    expect(log.takeCommitted(1)).toHaveLength(1);
    expect(log.takeCommitted(2)).toHaveLength(2);
    expect(log.takeCommitted(100)).toHaveLength(1);
    expect(log.takeCommitted(100)).toHaveLength(0);
  });

  it('rejects input that would violate its invariants', () => {
    const entries = entriesOf([1, 1, 2]);
    const make = (): RaftLog => new RaftLog(emptyBase, entries, 2, 1);
    expect(() => new RaftLog(emptyBase, entries.slice(1), 0, 0)).toThrow(InvariantError);
    expect(() => new RaftLog(emptyBase, entries, 4, 0)).toThrow(InvariantError);
    expect(() => new RaftLog(emptyBase, entries, 1, 2)).toThrow(InvariantError);
    expect(() => make().replaceFrom(entries.slice(1, 2))).toThrow(InvariantError);
    expect(() => make().replaceFrom(entriesOf([1, 1, 2, 2, 2]).slice(4))).toThrow(InvariantError);
    expect(() => make().commitTo(4)).toThrow(InvariantError);
    expect(() => make().appliedTo(2)).toThrow(InvariantError);
    expect(() => make().compact(2)).toThrow(InvariantError);
    expect(() => make().restartAt({ index: 2, term: 1, hash: '' })).toThrow(InvariantError);
    expect(() => make().append(1, bytesOf('x'))).toThrow(InvariantError);
    expect(() => make().between(0, 2)).toThrow(InvariantError);
  });
});
