import type { Random } from '../../../src/base/random.ts';
import { type StateMachineLimits, stateMachineLimits } from '../../../src/core/state-machine/types.ts';

/** Candidates for each limit: small values that random runs can reach, and the production value. */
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
 * Picks random limits under which all guarantees still hold.
 *
 * @param eventsMin The most events that one command may emit, and so the minimum `eventsPerRevisionMax`.
 */
export function randomLimits(random: Random, eventsMin: number): StateMachineLimits {
  const pick = (values: readonly number[]): number => values[random.below('bounds', values.length)] ?? 0;
  const drawn = Object.entries(choices).map(([name, values]) => [name, pick(values)] as const);
  const eventsPerRevisionMax = pick([eventsMin, 2 * eventsMin, 1_000]);
  // Releasing the lock of an ended lease sends its watchers up to two changes.
  const locksReleasedMax = pick([1, Math.min(200, Math.floor(eventsPerRevisionMax / 2))]);
  return { ...stateMachineLimits, ...Object.fromEntries(drawn), eventsPerRevisionMax, locksReleasedMax };
}
