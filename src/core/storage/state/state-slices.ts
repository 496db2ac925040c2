import { type Clock, nextTurn } from '../../../base/clock.ts';
import { encodeStateKey, encodeEnvelope } from './state-envelope.ts';
import type { StateChange } from './state-store.ts';

/** One slice of work ends after this many changes or bytes of values, whichever comes first: some 2 ms. */
export const sliceChangesMax = 500;
export const sliceBytesMax = 512 * 1_024;

/** Receives one change in its stored form. An undefined `sealed` is a deletion. */
export type TakeChange = (key: Buffer, sealed: Buffer | undefined) => void;

/** Encodes each change and passes it to `take`, yielding to the event loop after each slice. */
export async function takeInSlices(changes: Iterable<StateChange>, clock: Clock, take: TakeChange): Promise<void> {
  let sliceChanges = 0;
  let sliceBytes = 0;
  for (const change of changes) {
    if (sliceChanges >= sliceChangesMax || sliceBytes >= sliceBytesMax) {
      await nextTurn(clock);
      sliceChanges = 0;
      sliceBytes = 0;
    }
    const key = encodeStateKey(change.key);
    const sealed = change.value === undefined ? undefined : encodeEnvelope(key, change.value);
    take(key, sealed);
    sliceChanges += 1;
    sliceBytes += key.length + (sealed?.length ?? 0);
  }
}
