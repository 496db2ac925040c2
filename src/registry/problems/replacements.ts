// Which lost instances have a successor. Nothing names one, so times decide.
import { groupBy } from '../../base/group-by.ts';
import type { Departure, Loss, Recorded, Return } from './instance-events.ts';

/** What has recently happened in one service. */
export interface Turnover {
  readonly losses: readonly Recorded<Loss>[];
  readonly returns: readonly Return[];
  readonly departures: readonly Departure[];
}

/** An instance that has become ready. */
export interface Start {
  readonly startMs: number;
  readonly version: string;
}

/** How long before a loss its successor may start: when it brings another version, and when it does not. */
const overlapMs = { deployment: 5 * 60_000, restart: 30_000 } as const;
/** Instances that start this close together are peers, not replacements. */
export const sameStartMs = 10_000;
/** How long before or after an instance's deregistration its successor starts. */
const handover = { beforeMs: 30_000, afterMs: 120_000 } as const;

/**
 * Each instance replaces one other: one that was deregistered around its first start, or else the nearest loss.
 *
 * @param open The losses that still need a successor.
 */
export function unreplaced(
  open: readonly Recorded<Loss>[],
  starts: readonly Start[],
  turnover: Turnover,
): Recorded<Loss>[] {
  const lives = newLives(starts, turnover);
  const replaceableFromMs = replaceableFrom(lives);
  // An instance that had left before any loss was probably not needed.
  const firstLossMs = turnover.losses.reduce((ms, { atMs }) => Math.min(ms, atMs), Infinity);
  const vacancies = turnover.departures
    .filter(({ leftMs }) => leftMs >= firstLossMs)
    .sort((a, b) => a.leftMs - b.leftMs);
  const later = [...open].sort((a, b) => replaceableFromMs(b) - replaceableFromMs(a));
  /** By time, then by host, so that all services agree on which of two hosts was replaced. */
  const waiting: Recorded<Loss>[] = [];
  for (const life of lives) {
    for (let next = later.at(-1); next && replaceableFromMs(next) <= life.startMs; next = later.at(-1))
      waiting.splice(countUntil(waiting, next.atMs, next.host), 0, ...later.splice(-1));
    const vacancy = vacancies.findIndex((each) => succeeds(life, each));
    if (vacancy >= 0) vacancies.splice(vacancy, 1);
    else waiting.splice(nearest(waiting, life), 1);
  }
  return [...waiting, ...later];
}

function countUntil(sorted: readonly Recorded<Loss>[], ms: number, host?: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const { atMs = 0, host: own = '' } = sorted[middle] ?? {};
    if (atMs < ms || (atMs === ms && (host === undefined || own <= host))) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Among the losses that it has lived to see; the length if there is none. */
function nearest(sorted: readonly Recorded<Loss>[], { leftMs, startMs }: Departure): number {
  const after = countUntil(sorted, startMs);
  const [beforeMs, afterMs] = [sorted[after - 1]?.atMs ?? -Infinity, sorted[after]?.atMs ?? Infinity];
  if (afterMs - overlapMs.restart <= leftMs && afterMs - startMs < startMs - beforeMs) return after;
  return after > 0 ? after - 1 : sorted.length;
}

/** In the order of their starts. One that has ended may still have replaced another, as the next run of a job does. */
function newLives(starts: readonly Start[], { departures, losses, returns }: Turnover): Departure[] {
  const ofReturns = groupBy(returns, ({ startMs }) => String(startMs));
  return [
    ...starts.map((each) => ({ leftMs: Infinity, ...each })),
    ...losses.map(({ atMs, createdMs, version }) => ({ version, startMs: createdMs, leftMs: atMs })),
    ...departures,
  ]
    .map((each) => ({ ...each, startMs: ofReturns.get(String(each.startMs))?.pop()?.firstMs ?? each.startMs }))
    .sort((a, b) => a.startMs - b.startMs);
}

function succeeds(next: Departure, { leftMs, startMs }: Departure): boolean {
  const isNear = next.startMs >= leftMs - handover.beforeMs && next.startMs <= leftMs + handover.afterMs;
  return isNear && next.startMs > startMs && next.leftMs > leftMs;
}

/** Returns since when a start can replace a loss. An earlier one of the same version has only added capacity. */
function replaceableFrom(lives: readonly Start[]): (loss: Recorded<Loss>) => number {
  const newestFirst = lives.toReversed();
  const [newest] = newestFirst;
  const newestOfOthers = newestFirst.find(({ version }) => version !== newest?.version);
  return ({ atMs, createdMs, unreplacedMs, version }) => {
    if (unreplacedMs !== undefined) return unreplacedMs + 1;
    const other = version === newest?.version ? newestOfOthers : newest;
    const isDeployment = other !== undefined && other.startMs >= Math.max(createdMs, atMs - overlapMs.deployment);
    const earliestMs = atMs - (isDeployment ? overlapMs.deployment : overlapMs.restart);
    return Math.min(atMs, Math.max(createdMs + sameStartMs, earliestMs));
  };
}
