// Which lost instances have a successor. Nothing names one, so times decide.
import { groupBy } from '../../base/group-by.ts';
import type { Departure, Loss, Recorded } from './instance-events.ts';

/** What has recently happened in one service. */
export interface Turnover {
  readonly losses: readonly Recorded<Loss>[];
  readonly returns: readonly Pick<Departure, 'startMs'>[];
  readonly departures: readonly Departure[];
}

/** A deployment starts the new instance at most this long before it kills the old one. */
const overlapMs = 5 * 60_000;
/** Instances that start this close together are peers, not replacements. */
const sameStartMs = 60_000;
/** The same two limits, for a program that is restarted before its lease has expired. */
export const restart = { overlapMs: 30_000, sameStartMs: 10_000 } as const;
/** How long before or after an instance's deregistration its successor starts. */
const handover = { beforeMs: 30_000, afterMs: 120_000 } as const;

/**
 * Each start replaces one instance: its own former self, or else one that was deregistered around that time, or else
 * the loss that is nearest in time.
 *
 * @param open The losses that still need a successor.
 * @param startsMs Of the registered instances.
 */
export function unreplaced(
  open: readonly Recorded<Loss>[],
  startsMs: readonly number[],
  turnover: Turnover,
): Recorded<Loss>[] {
  const vacancies = [...turnover.departures].sort((a, b) => a.leftMs - b.leftMs);
  const later = [...open].sort((a, b) => replaceableFromMs(b) - replaceableFromMs(a));
  /** In the order of their times. */
  const waiting: Recorded<Loss>[] = [];
  for (const life of newLives(startsMs, turnover)) {
    for (let next = later.at(-1); next && replaceableFromMs(next) <= life.startMs; next = later.at(-1))
      waiting.splice(countUntil(waiting, next.atMs), 0, ...later.splice(-1));
    const vacancy = vacancies.findIndex((each) => succeeds(life, each));
    if (vacancy >= 0) vacancies.splice(vacancy, 1);
    else waiting.splice(nearest(waiting, life.startMs), 1);
  }
  return [...waiting, ...later];
}

function countUntil(sorted: readonly Recorded<Loss>[], ms: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle]?.atMs ?? 0) <= ms) low = middle + 1;
    else high = middle;
  }
  return low;
}

function nearest(sorted: readonly Recorded<Loss>[], ms: number): number {
  const after = countUntil(sorted, ms);
  const distanceMs = (at: number): number => Math.abs((sorted[at]?.atMs ?? Infinity) - ms);
  return distanceMs(after) < distanceMs(after - 1) ? after : after - 1;
}

/** In the order of their starts. One that has ended may still have replaced another, as the next run of a job does. */
function newLives(startsMs: readonly number[], { departures, losses, returns }: Turnover): Departure[] {
  const ofReturns = groupBy(returns, ({ startMs }) => String(startMs));
  return [
    ...startsMs.map((startMs) => ({ startMs, leftMs: Infinity })),
    ...losses.map(({ atMs, createdMs }) => ({ startMs: createdMs, leftMs: atMs })),
    ...departures,
  ]
    .filter(({ startMs }) => ofReturns.get(String(startMs))?.pop() === undefined)
    .sort((a, b) => a.startMs - b.startMs);
}

function succeeds(next: Departure, { leftMs, startMs }: Departure): boolean {
  const isNear = next.startMs >= leftMs - handover.beforeMs && next.startMs <= leftMs + handover.afterMs;
  return isNear && next.startMs > startMs && next.leftMs > leftMs;
}

function replaceableFromMs({ atMs, createdMs, unreplacedMs }: Recorded<Loss>): number {
  if (unreplacedMs !== undefined) return unreplacedMs + 1;
  return Math.min(
    atMs,
    Math.max(createdMs + sameStartMs, atMs - overlapMs),
    Math.max(createdMs + restart.sameStartMs, atMs - restart.overlapMs),
  );
}
