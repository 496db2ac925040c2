// Turns a comparison into the verdict about a step, with its reason.
import { explainedErrors, noReasons } from '../../domain/call-reasons.ts';
import { formatAge } from '../../base/text/duration.ts';
import { counted } from '../../base/text/quantities.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { type CallableSet, type Choosable, isCallable } from '../../domain/routing/callable-set.ts';
import type { Guard } from '../../domain/routing/guarded-route.ts';
import type { RolloutProgress } from '../../gen/responses.ts';
import { percentText } from '../call-stats/outlier-test.ts';
import { type Comparison, type Interval, type Symptom, symptoms } from './comparison.ts';
import type { Crashes } from './crashes.ts';

export type Verdict = Pick<RolloutProgress, 'detail' | 'verdict'>;

/** The callable instances on each side. `others` counts only versions that the route gives calls. */
export interface Capacity {
  readonly canary: number;
  readonly warming: number;
  readonly others: number;
  /** The canary's part of the calls, from 0 to 1. */
  readonly share: number;
}

/** The attempts of one call, as in the libraries and the gateway. */
const attemptsMax = 3;

export function capacityOf({ instances, parts }: CallableSet<Choosable>, version: string): Capacity {
  const callable = instances.filter(isCallable);
  const own = callable.filter((each) => each.version === version);
  return {
    canary: own.length,
    warming: own.filter(({ warmUpPercent }) => warmUpPercent !== undefined).length,
    others: callable.filter((each) => each.version !== version && each.route?.percent !== 0).length,
    share: parts.find((part) => part.version === version)?.share ?? 0,
  };
}

/**
 * A call that has failed at all other instances is retried at the canary, whatever its share. If the request itself is
 * at fault, the canary would then seem to fail far more often. Returns how many of its calls may be such retries. They
 * come on top of its share.
 */
export function forcedRetries(capacity: Capacity, { canary, others }: Interval): number {
  const perError = Math.min(capacity.canary, Math.max(0, attemptsMax - capacity.others)) / Math.max(1, capacity.others);
  const due = capacity.share < 1 ? (others.calls * capacity.share) / (1 - capacity.share) : 0;
  const surplus = canary.calls - due + 2 * Math.sqrt(due);
  const { errors, reasons = noReasons } = others;
  const retriedMax = errors - explainedErrors(reasons) + reasons.retried;
  return Math.max(0, Math.min(perError * retriedMax, surplus));
}

export interface Circumstances {
  /** There were no calls to compare lately. */
  readonly isQuiet?: boolean;
  readonly isLastStep?: boolean;
  readonly isStreaming?: boolean;
  /** What is wrong with a single instance. */
  readonly badInstance?: string | undefined;
  /** How its response bodies stall. */
  readonly stalls?: string | undefined;
  readonly crash?: ReturnType<Crashes['recent']>;
}

export function verdictOf(
  comparison: Comparison,
  guard: Guard,
  capacity: Capacity,
  { badInstance, crash, isLastStep = false, isQuiet = false, isStreaming = false, stalls }: Circumstances = {},
): Verdict {
  const failing = comparison.worst('failing', ['errors', 'abandoned', 'slow', 'verySlow']);
  if (failing !== undefined) return { verdict: 'failing', detail: symptomText(comparison, failing) };
  if (crash?.isRepeated) return { verdict: 'failing', detail: crash.detail };
  const rejecting = comparison.worst('failing', ['denied', 'rejected']);
  if (rejecting !== undefined) return { verdict: 'rejecting', detail: symptomText(comparison, rejecting) };
  if (crash !== undefined)
    return {
      verdict: 'suspect',
      detail: `${crash.detail}; that holds the rollout for ${formatAge(thresholds.flapsWithinMs)}`,
    };
  if (capacity.canary === 0) return { verdict: 'undecided', detail: 'the version has no callable instance' };
  if (comparison.isOutage)
    return { verdict: 'undecided', detail: 'all versions fail most calls, so this time does not count' };
  const suspect = comparison.worst('suspect', symptoms);
  if (suspect !== undefined) return { verdict: 'suspect', detail: symptomText(comparison, suspect) };
  // That may be the fault of its machine, so it causes no rollback.
  if (badInstance !== undefined) return { verdict: 'suspect', detail: badInstance };
  // That may be intended.
  if (stalls !== undefined) return { verdict: 'suspect', detail: stalls };
  if (comparison.decline !== undefined) return { verdict: 'undecided', detail: declineText(comparison.decline) };
  const [ms, calls] = [guard.stepTimeMs - comparison.step.ms, guard.minCalls - comparison.step.calls];
  if (ms <= 0 && calls <= 0) {
    const uncleared = comparison.uncleared(isLastStep);
    const unseen = isStreaming
      ? '; but its responses are streamed, and only a --check can tell that they are complete'
      : '';
    if (uncleared === undefined)
      return { verdict: 'passed', detail: `it is no worse than the other versions${unseen}` };
    return {
      verdict: 'undecided',
      detail: `${symptomText(comparison, uncleared)}; more calls must rule out that it is worse`,
    };
  }
  const lacking = [ms > 0 && formatAge(Math.max(ms, 1_000)), calls > 0 && counted(calls, 'call')].filter(Boolean);
  const detail = obstacleOf(guard, capacity, isQuiet) ?? `the step needs another ${lacking.join(' and ')}`;
  const { endedId } = comparison.step;
  return {
    verdict: 'undecided',
    detail: endedId ? `${detail}; it began again when ${endedId} stopped or went down` : detail,
  };
}

function obstacleOf(guard: Guard, capacity: Capacity, isQuiet: boolean): string | undefined {
  if (capacity.others === 0) return 'no other version has a callable instance and a share, so none can be compared';
  if (isQuiet) {
    const who = guard.reporters.length > 0 ? "the guard's reporters" : 'the libraries and the gateway';
    return `too few calls are reported for a comparison; only those of ${who} count`;
  }
  return capacity.warming === capacity.canary ? 'its instances still warm up' : undefined;
}

function declineText({ before, now, symptom }: NonNullable<Comparison['decline']>): string {
  const how = { failed: 'fail', rejected: 'are rejected', slow: 'are slow' }[symptom];
  return `${percentText(now)} of the calls to all versions ${how}, against ${percentText(before)} before the rollout, so this time does not count`;
}

function symptomText(comparison: Comparison, symptom: Symptom): string {
  const { canary, others } = comparison.tests[symptom];
  const slow = `took over ${Number(((comparison.measureOf(symptom).limitUs ?? 0) / 1_000).toPrecision(2))} ms`;
  const what = {
    errors: 'failed',
    abandoned: 'were abandoned by their callers',
    slow,
    verySlow: slow,
    mostlySlow: slow,
    denied: 'were denied or throttled',
    rejected: 'were rejected as client errors',
  }[symptom];
  return `${canary.bad} of its ${canary.calls} calls ${what} (${percentText(canary)}), and ${percentText(others)} in the other versions`;
}
