// The routes of a rollout. The members and the command line compute them alike.
import type { CallReasons } from '../call-reasons.ts';
import type { CallTally } from '../latency.ts';

export interface VersionShare {
  readonly version: string;
  readonly percent: number;
}

/** In the order of rollcall.v1.GuardState, from 1. The index is stored. */
export const guardStates = ['watching', 'rolled-back', 'promoted'] as const;

/** Makes the leader compare one version's calls with those of the others, and roll it back if it is clearly worse. */
export interface Guard {
  readonly version: string;
  /** The identities whose reports count. Empty: all that may read the service. */
  readonly reporters: readonly string[];
  /** The percentages of a rollout. Empty: it is only a guard. */
  readonly steps: readonly number[];
  /** A step passes after this much time with comparable calls. */
  readonly stepTimeMs: number;
  /** It also needs this many calls to the version. */
  readonly minCalls: number;
  /** Each next step needs the user's own check, so a rollout does not continue without one. */
  readonly needsCheck: boolean;
  readonly state: (typeof guardStates)[number];
  /** The route from before the guard, without `version`. A rollback returns to it. */
  readonly former: readonly VersionShare[];
  /** Unix ms. It stays the same from step to step. */
  readonly startTimeMs: number;
  /** Why the version was rolled back, and who reported the calls. */
  readonly evidence: string;
  /** Absent if the guard began below feature level 11. */
  readonly baseline?: Baseline | undefined;
}

/** The service in the minute before its guard began. */
export interface Baseline {
  /** Those that ran, except the guarded one. Empty: too many to name. */
  readonly versions: readonly string[];
  readonly calls: CallTally & { readonly clientErrors: number; readonly reasons: CallReasons };
}

export const guardLimits = {
  reportersMax: 8,
  versionsMax: 8,
  stepsMax: 16,
  stepTimeMsMin: 5_000,
  stepTimeMsDefault: 120_000,
  stepTimeMsMax: 86_400_000,
  minCallsDefault: 100,
} as const;

interface GuardedShares {
  readonly shares: readonly VersionShare[];
  readonly guard?: Guard | undefined;
}

/** Whether a rollout can take these steps: it needs one in which to compare, and ends with the promotion. */
export function areSteps(steps: readonly number[]): boolean {
  return steps.length > 1 && steps.at(-1) === 100 && steps.every((step, i) => step > (steps[i - 1] ?? 0));
}

export function percentOf(shares: readonly VersionShare[], version: string): number {
  return shares.find((share) => share.version === version)?.percent ?? 0;
}

/**
 * The route that a guard of `version` starts from. It replaces the guard of another version, which has then not
 * passed, and so gets 0.
 */
export function formerRoute(present: GuardedShares | undefined, version: string): VersionShare[] {
  const guard = present?.guard?.state === 'watching' ? present.guard : undefined;
  const shares = guard === undefined ? (present?.shares ?? []) : stepRoute(guard.former, guard.version, 0);
  const others = shares.filter((share) => share.version !== version);
  const unnamed = restOf(shares);
  return scaled(others, unnamed, 100);
}

/** Gives `version` its percentage, and scales the former route to the rest. Zeros stay, and so does a rest of 0. */
export function stepRoute(former: readonly VersionShare[], version: string, percent: number): VersionShare[] {
  // A promoted version leaves nothing to the others, so only the zeros say something.
  const kept = percent === 100 ? former.filter((share) => share.percent === 0) : former;
  return [{ version, percent }, ...scaled(kept, restOf(former), 100 - percent)];
}

/** Whether the route gives calls to one of these versions. */
export function servesAny(shares: readonly VersionShare[], versions: readonly string[]): boolean {
  const percentFor = (version: string): number =>
    shares.find((each) => each.version === version)?.percent ?? restOf(shares);
  return versions.some((version) => percentFor(version) > 0);
}

function restOf(shares: readonly VersionShare[]): number {
  return shares.reduce((left, { percent }) => left - percent, 100);
}

/** Whole percentages that add up to `total` with those of the unnamed versions. */
function scaled(shares: readonly VersionShare[], unnamed: number, total: number): VersionShare[] {
  const weights = [...shares.map(({ percent }) => percent), unnamed];
  const given = weights.map(() => 0);
  // Each percent goes to the part that lacks most. One without any comes first, since 0 would exclude its version.
  const claimOf = (at: number): number => (weights[at] ?? 0) / (given[at] ? given[at] + 0.5 : 1e-3);
  for (let left = weights.some(Boolean) ? total : 0; left > 0; left--) {
    const next = weights.reduce((best, _, at) => (claimOf(at) > claimOf(best) ? at : best), 0);
    given[next] = (given[next] ?? 0) + 1;
  }
  return shares.map(({ version }, at) => ({ version, percent: given[at] ?? 0 }));
}
