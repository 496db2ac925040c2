import type { StateChange, StateCheckpoint, StateSnapshot } from '../state/state-store.ts';

/** The snapshot as it would be after a flush of `changes` and `checkpoint`. Writes nothing. */
export function withChanges(
  snapshot: StateSnapshot,
  changes: readonly StateChange[],
  checkpoint: StateCheckpoint,
): StateSnapshot {
  const changed = new Set(changes.map(({ key }) => key));
  const written = changes.filter(({ value }) => value !== undefined).toSorted((a, b) => (a.key < b.key ? -1 : 1));
  return {
    checkpoint,
    close: () => snapshot.close(),
    async *read(batchMax) {
      let at = 0;
      for await (const batch of snapshot.read(batchMax)) {
        const merged: StateChange[] = [];
        for (const stored of batch) {
          for (let next = written[at]; next !== undefined && next.key < stored.key; next = written[++at])
            merged.push(next);
          if (!changed.has(stored.key)) merged.push(stored);
        }
        yield* batchesOf(merged, batchMax);
      }
      yield* batchesOf(written.slice(at), batchMax);
    },
  };
}

function* batchesOf(records: readonly StateChange[], batchMax: number): Iterable<readonly StateChange[]> {
  for (let at = 0; at < records.length; at += batchMax) yield records.slice(at, at + batchMax);
}
