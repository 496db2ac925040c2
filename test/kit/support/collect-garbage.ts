import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
export const collectGarbage = runInNewContext('gc') as () => void;

/** Counts the objects that something still holds. */
export async function countKept(references: readonly WeakRef<object>[]): Promise<number> {
  // A weak reference holds its target until the end of the turn.
  await nextTurn();
  collectGarbage();
  return references.filter((each) => each.deref() !== undefined).length;
}
