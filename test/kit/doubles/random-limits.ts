import type { Random } from '../../../src/base/random.ts';
import { type StateMachineLimits, stateMachineLimits } from '../../../src/core/state-machine/types.ts';

/** Small enough that random runs reach them, or as they really are. */
const choices: Partial<Readonly<Record<keyof StateMachineLimits, readonly number[]>>> = {
  lostPerSessionMax: [1, 3, 1_000],
  markedPerCommandMax: [1, 7, 10_000],
  requestIdsTrimmedMin: [1, 1_000],
  historyTrimmedMin: [1, 8],
  tableChangesMax: [1, 20, 10_000],
  keyVersionsMax: [2, 3, 10],
  deletedKeysMax: [1, 6, 1_000],
  deletedKeyBytesMax: [300, 3_000, 32 * 1024 * 1024],
};

/**
 * Bounds under which members keep all promises.
 *
 * @param eventsMin What one command may need: no smaller `eventsPerRevisionMax` is drawn.
 */
export function randomLimits(random: Random, eventsMin: number): StateMachineLimits {
  const pick = (values: readonly number[]): number => values[random.below('bounds', values.length)] ?? 0;
  const drawn = Object.entries(choices).map(([name, values]) => [name, pick(values)] as const);
  const eventsPerRevisionMax = pick([eventsMin, 2 * eventsMin, 1_000]);
  // Those who follow a lock see up to two changes when an ended lease loses it.
  const locksReleasedMax = pick([1, Math.min(200, Math.floor(eventsPerRevisionMax / 2))]);
  return { ...stateMachineLimits, ...Object.fromEntries(drawn), eventsPerRevisionMax, locksReleasedMax };
}
