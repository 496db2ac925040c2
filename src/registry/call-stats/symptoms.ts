// Whether the calls to a service work. This reads only the service's own counts, so no explanation can hide it.
import { explainedErrors, noReasons } from '../../domain/call-reasons.ts';
import { percentileUs } from '../../domain/latency.ts';
import { thresholds as t } from '../../domain/problems/thresholds.ts';
import { type Figures, type Measure, measures, slowerThan } from './figures.ts';
import { isWorse, outlierLimits, rateOf, type Sample } from './outlier-test.ts';
import type { ProblemSeverity } from '../../gen/responses.ts';

export type Symptom = 'failed' | 'rejected' | 'slow';

export interface Judged {
  readonly now: Figures;
  readonly usual: Figures;
  /** The severity with which it is listed. It needs less evidence to stay than to begin. */
  readonly listed: ProblemSeverity | undefined;
}

/** A symptom that the service shows as a whole. */
export interface Shown {
  readonly severity: ProblemSeverity;
  readonly measure: Measure;
  /** Set if it was judged against the usual calls. */
  readonly usual?: Sample | undefined;
}

export const judges: Readonly<Record<Symptom, (calls: Judged) => Shown | undefined>> = {
  failed(calls) {
    const { listed, now } = calls;
    const abandoned = excessOf(measures.abandoned, calls, t.unusualPercent);
    const stillFails = listed !== undefined && now.errors > 0 && 200 * now.errors >= t.errorPercent * now.calls;
    if (abandoned === 0 && !stillFails && !failsTooOften(now)) return undefined;
    const severity = severityOf(calls, abandoned + deniedExcessOf(calls));
    if (abandoned === 0) return { severity, measure: measures.errors };
    return { severity, measure: measures.failed, usual: measures.abandoned.of(calls.usual) };
  },

  rejected(calls) {
    const { listed, usual } = calls;
    const denied = deniedExcessOf(calls);
    // A cache may have any share of misses.
    const wasRare = 100 * rateOf(measures.rejected.of(usual)) <= 100 - t.nearlyAllPercent;
    const excess = denied || (wasRare || listed ? excessOf(measures.rejected, calls, t.criticalPercent) : 0);
    if (excess === 0) return undefined;
    const measure = denied > 0 ? measures.denied : measures.rejected;
    // Other client errors may well be the callers' own, as those of a crawler.
    const lost = denied || (excess * t.criticalPercent) / t.risenPercent;
    return { severity: severityOf(calls, lost), measure, usual: measure.of(usual) };
  },

  slow(calls) {
    const listed = calls.listed === 'notice' ? undefined : calls.listed;
    const measure = slowMeasures(calls.usual).find((each) => excessOf(each, { ...calls, listed }, t.slowPercent) > 0);
    if (measure !== undefined) return { severity: 'warning', measure, usual: measure.of(calls.usual) };
    const always = slowerThan(t.slowMs * 1_000);
    const own = always.of(calls.now);
    return own.calls >= t.peerCalls && rateOf(own) >= 0.75 ? { severity: 'notice', measure: always } : undefined;
  },
};

export function failsTooOften({ calls, errors }: Pick<Figures, 'calls' | 'errors'>): boolean {
  return errors >= t.errors && 100 * errors >= t.errorPercent * calls;
}

/** What is slow beside these calls. It has two limits: most of them may be slow, or be health checks that never are. */
export function slowMeasures({ latency }: Figures): Measure[] {
  return [60, 20].flatMap((percent) => {
    const us = percentileUs(latency, percent);
    return us === undefined ? [] : slowerThan(Math.max(outlierLimits.factor * us, us + t.slowerByMs * 1_000));
  });
}

/** The bad calls beyond the usual share; 0 unless they are far more. */
function excessOf(
  measure: Measure,
  { listed, now, usual }: Judged,
  percent: number,
  before: Sample = measure.of(usual),
): number {
  const own = measure.of(now);
  const sensitivity = { rateMin: measure.rateMin, excessMin: percent / 100, isKnown: listed !== undefined };
  return isWorse(own, before, sensitivity) ? own.bad - rateOf(before) * own.calls : 0;
}

function deniedExcessOf(calls: Judged): number {
  const own = measures.denied.of(calls.now);
  // Older libraries give no reasons, so their client errors may all have been denials.
  const { clientErrors, reasons = noReasons } = calls.usual;
  const before = { ...measures.denied.of(calls.usual), bad: clientErrors - reasons.rejected };
  const isNearlyAll = own.bad >= (calls.listed ? 1 : t.peerCalls) && 100 * rateOf(own) >= t.nearlyAllPercent;
  return isNearlyAll ? own.bad : excessOf(measures.denied, calls, t.unusualPercent, before);
}

/** Follows all that callers have lost after their retries: the errors, and `others`. */
function severityOf(
  { listed, now: { calls, errors, reasons = noReasons } }: Judged,
  others: number,
): Shown['severity'] {
  // Older libraries report neither reasons nor retries, so half of their errors count.
  const lost = (errors + explainedErrors(reasons)) / 2 - reasons.retried + others;
  const percent = 100 * rateOf({ bad: lost, calls: calls - reasons.retried });
  const isCritical =
    listed === 'critical' ? 2 * percent >= t.criticalPercent : 2 * lost >= t.errors && percent >= t.criticalPercent;
  return isCritical ? 'critical' : 'warning';
}
