import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { StorageError } from '../../../src/domain/errors.ts';
import { stateKeyBytesMax, stateValueBytesMax } from '../../../src/core/storage/state/state-envelope.ts';
import { emptyStateCheckpoint } from '../../../src/core/storage/state/state-checkpoint.ts';
import { sliceBytesMax, sliceChangesMax } from '../../../src/core/storage/state/level-state-store.ts';
import type { StateChange, StateStore } from '../../../src/core/storage/state/state-store.ts';
import { CountingClock, changesOf, contentOf, checkpointOf, someContent } from '../storage/state-fixtures.ts';

/** The contract of LevelStateStore and its fake. `make` returns what opens a new, empty state. */
export function stateStoreSuite(
  name: string,
  make: (clock: CountingClock) => Promise<() => Promise<StateStore>>,
): void {
  describe(`${name} as a state store`, () => {
    let clock: CountingClock;
    let open: () => Promise<StateStore>;
    let store: StateStore;

    beforeEach(async () => {
      clock = new CountingClock();
      open = await make(clock);
      store = await open();
    });

    afterEach(() => store.close());

    const reopen = async (): Promise<void> => {
      await store.close();
      store = await open();
    };

    const context: SuiteContext = { store: () => store, reopen, turns: () => clock.turns };
    contents(context);
    manners(context);
    snapshots(context);
    limits(context);
    failures(context);
  });
}

interface SuiteContext {
  readonly store: () => StateStore;
  readonly reopen: () => Promise<void>;
  readonly turns: () => number;
}

function contents({ store, reopen }: SuiteContext): void {
  it('is empty at index 0 when it is new', async () => {
    expect(store().checkpoint).toEqual(emptyStateCheckpoint);
    expect(await contentOf(store().readAll(10))).toEqual(new Map());
  });

  it('keeps pairs and checkpoint across a reopen, and hides its reserved key', async () => {
    const content = someContent(50, 100);
    const mark = checkpointOf(7, content, 3);
    await store().flush(changesOf(content), mark);
    expect(store().checkpoint).toEqual(mark);
    await reopen();
    expect(store().checkpoint).toEqual(mark);
    expect(await contentOf(store().readAll(1_000))).toEqual(content);
  });

  it('reads in byte order of keys, within the requested batch size', async () => {
    // In UTF-16 the pair of surrogates of U+1F600 sorts before U+FF5E; in bytes it does not.
    const keys = ['\u{1f600}', '\uff5e', 'é', 'z', 'a/b', 'a', 'a\u0000', '\u0001'];
    await store().flush(
      keys.map((key) => ({ key, value: Buffer.from(key) })),
      checkpointOf(1, new Map()),
    );
    const read: string[] = [];
    for await (const batch of store().readAll(3)) {
      expect(batch.length).toBeLessThanOrEqual(3);
      read.push(...batch.map(({ key }) => key));
    }
    expect(read).toEqual(['\u0001', 'a', 'a\u0000', 'a/b', 'z', 'é', '\uff5e', '\u{1f600}']);
  });

  it('matches a Map after the same flushes', async () => {
    const key = fc.constantFrom('a', 'b', 'c/1', 'c/2', 'ü');
    const value = fc.option(fc.uint8Array({ maxLength: 40 }), { nil: undefined });
    const flush = fc.uniqueArray(fc.record({ key, value }), { selector: (change) => change.key });
    let index = 0;
    const model = new Map<string, Buffer>();
    await fc.assert(
      fc.property(fc.array(flush, { maxLength: 4 }), fc.boolean(), async (flushes, restart) => {
        for (const changes of flushes) {
          for (const { key: changed, value: set } of changes) {
            if (set === undefined) model.delete(changed);
            else model.set(changed, Buffer.from(set));
          }
          index += 1;
          await store().flush(changes, checkpointOf(index, model));
        }
        if (restart) await reopen();
        expect(await contentOf(store().readAll(2))).toEqual(model);
        expect(store().checkpoint.index).toBe(index);
      }),
      { numRuns: 40 },
    );
  });
}

/** Guarantees other than the content. */
function manners({ store, turns }: SuiteContext): void {
  it('yields to the event loop after each slice of a flush', async () => {
    const byCount = changesOf(someContent(sliceChangesMax * 3, 10));
    await store().flush(byCount, checkpointOf(1, new Map()));
    const before = turns();
    expect(before).toBeGreaterThanOrEqual(2);
    const byBytes = changesOf(someContent(4, sliceBytesMax));
    await store().flush(byBytes, checkpointOf(2, new Map()));
    expect(turns() - before).toBeGreaterThanOrEqual(3);
  });

  it('shares no buffers with its caller', async () => {
    const value = Buffer.from('as it was');
    await store().flush([{ key: 'k', value }], checkpointOf(1, new Map()));
    value.fill(0);
    for await (const batch of store().readAll(1)) batch[0]?.value?.fill(0);
    expect(await contentOf(store().readAll(1))).toEqual(new Map([['k', Buffer.from('as it was')]]));
  });

  it('can stop reading early', async () => {
    await store().flush(changesOf(someContent(100, 10)), checkpointOf(1, new Map()));
    for await (const batch of store().readAll(10)) {
      expect(batch.length).toBe(10);
      break;
    }
    await store().syncDirectory();
    expect((await contentOf(store().readAll(7))).size).toBe(100);
  });
}

function snapshots({ store }: SuiteContext): void {
  it('isolates a snapshot from later flushes', async () => {
    const before = someContent(20, 50);
    const mark = checkpointOf(1, before);
    await store().flush(changesOf(before), mark);
    const snapshot = await store().openSnapshot();
    await store().flush(
      [...before.keys()].map((key) => ({ key, value: undefined })),
      checkpointOf(2, new Map()),
    );
    expect(snapshot.checkpoint).toEqual(mark);
    expect(await contentOf(snapshot.read(3))).toEqual(before);
    expect(await contentOf(snapshot.read(1_000))).toEqual(before);
    await snapshot.close();
    expect(await contentOf(store().readAll(10))).toEqual(new Map());
  });

  it('gives a snapshot the matching checkpoint, even during a flush', async () => {
    const flushes = (async () => {
      for (let index = 1; index <= 40; index++) {
        const changes = [...Array(60).keys()].map((n) => ({ key: `k${n}`, value: Buffer.from(String(index)) }));
        await store().flush(changes, checkpointOf(index, new Map()));
      }
    })();
    const seen = new Set<number>();
    while (store().checkpoint.index < 40) {
      const snapshot = await store().openSnapshot();
      const values = new Set([...(await contentOf(snapshot.read(1_000))).values()].map(String));
      expect([...values]).toEqual(snapshot.checkpoint.index === 0 ? [] : [String(snapshot.checkpoint.index)]);
      seen.add(snapshot.checkpoint.index);
      await snapshot.close();
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
    }
    await flushes;
    expect(seen.size).toBeGreaterThan(1);
  });

  it('rejects reads from a closed snapshot and stays usable', async () => {
    const snapshot = await store().openSnapshot();
    await snapshot.close();
    expect(() => snapshot.read(1)).toThrow(InvariantError);
    await store().flush([], checkpointOf(1, new Map()));
  });

  it('ends snapshot reads when the store is closed', async () => {
    await store().flush(changesOf(someContent(100, 10)), checkpointOf(1, new Map()));
    const snapshot = await store().openSnapshot();
    const reading = snapshot.read(10)[Symbol.asyncIterator]();
    expect((await reading.next()).done).toBe(false);
    await store().close();
    await expect(reading.next()).rejects.toMatchObject({ name: 'StorageError', kind: 'refused' });
    await snapshot.close();
  });
}

function limits({ store }: SuiteContext): void {
  const flushOne = (key: string, value: Uint8Array = Buffer.alloc(0)): Promise<void> =>
    store().flush([{ key, value }], { ...checkpointOf(1, new Map()), index: store().checkpoint.index + 1 });

  it('accepts keys and values up to their limits', async () => {
    const longest = 'k'.repeat(stateKeyBytesMax - 2) + 'ü';
    const largest = Buffer.alloc(stateValueBytesMax, 'largest');
    await flushOne(longest, largest);
    const read = await contentOf(store().readAll(10));
    expect(read.get(longest)?.equals(largest)).toBe(true);
  });

  it.each([
    ['a key over the limit', 'k'.repeat(stateKeyBytesMax + 1), 0],
    ['a value over the limit', 'k', stateValueBytesMax + 1],
    ['an empty key', '', 0],
    ['a key of the store’s own', '\u0000mark', 0],
    ['a key with half a surrogate pair', 'k\ud83d', 0],
  ])('rejects %s as a caller bug', async (_what, key, valueBytes) => {
    await expect(flushOne(key, Buffer.alloc(valueBytes))).rejects.toThrow(InvariantError);
  });

  it.each([['index'], ['term'], ['revision']])('rejects a checkpoint whose %s decreases', async (field) => {
    const mark = { ...checkpointOf(5, new Map(), 5), revision: 5 };
    await store().flush([], mark);
    await expect(store().flush([], { ...mark, index: 6, [field]: 4 })).rejects.toThrow(InvariantError);
  });

  it('accepts only an identical checkpoint at the same index', async () => {
    const mark = checkpointOf(5, new Map());
    await store().flush([], mark);
    await store().flush([], mark);
    await expect(store().flush([], { ...mark, stateHash: 'f'.repeat(32) })).rejects.toThrow(InvariantError);
  });

  it('rejects a concurrent flush', async () => {
    const first = store().flush(changesOf(someContent(10, 10)), checkpointOf(1, new Map()));
    await expect(store().flush([], checkpointOf(2, new Map()))).rejects.toThrow(InvariantError);
    await first;
    expect(store().checkpoint.index).toBe(1);
  });
}

function failures({ store, reopen }: SuiteContext): void {
  it('rejects every call after a failed flush, and keeps the previous state', async () => {
    const content = someContent(10, 10);
    await store().flush(changesOf(content), checkpointOf(1, content));
    function* broken(): Generator<StateChange> {
      yield { key: 'half', value: Buffer.from('of it') };
      throw new Error('the source broke');
    }
    await expect(store().flush(broken(), checkpointOf(2, new Map()))).rejects.toThrow('the source broke');
    await expectAllCallsRejected(store());
    await reopen();
    expect(store().checkpoint.index).toBe(1);
    expect(await contentOf(store().readAll(100))).toEqual(content);
  });

  it('rejects everything once it is closed, and can be closed twice', async () => {
    await store().close();
    await expectAllCallsRejected(store());
    await store().close();
  });

  it('finishes an in-flight flush before closing', async () => {
    const content = someContent(sliceChangesMax * 2, 10);
    const flush = store().flush(changesOf(content), checkpointOf(1, content));
    await reopen();
    await flush;
    expect(store().checkpoint.index).toBe(1);
    expect(await contentOf(store().readAll(1_000))).toEqual(content);
  });
}

/** Every call is rejected, with a message that says why. */
export async function expectAllCallsRejected(store: StateStore): Promise<void> {
  const rejection = { name: 'StorageError', kind: 'refused' };
  await expect(store.flush([], checkpointOf(99, new Map()))).rejects.toMatchObject(rejection);
  await expect(contentOf(store.readAll(10))).rejects.toMatchObject(rejection);
  await expect(store.openSnapshot()).rejects.toMatchObject(rejection);
  await expect(store.syncDirectory()).rejects.toMatchObject(rejection);
  await expect(store.syncDirectory()).rejects.toThrow(StorageError);
}
