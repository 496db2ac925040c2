// The call statistics that the list of problems and the guards share, and what counts as a bad call in them.
import { addReasons, type CallReasons, reasonsOf } from '../../domain/call-reasons.ts';
import { bucketOf, type CallTally, latencyOf, mergeLatency, noLatency, noTally } from '../../domain/latency.ts';
import type { PeerFigures } from '../../gen/peer-queries.ts';
import type { Sample } from './outlier-test.ts';

export interface Figures extends CallTally {
  /** Calls that the instance rejected, such as with 404. They are not among `errors`. Older libraries report 0. */
  readonly clientErrors: number;
  readonly reasons?: CallReasons | undefined;
}

export const noFigures: Figures = { clientErrors: 0, ...noTally };

export function addFigures(a: Figures, b: Figures): Figures {
  return {
    calls: a.calls + b.calls,
    errors: a.errors + b.errors,
    clientErrors: a.clientErrors + b.clientErrors,
    latency: mergeLatency(a.latency, b.latency),
    reasons: addReasons(a.reasons, b.reasons),
  };
}

export function sumOf(all: readonly Figures[]): Figures {
  return all.reduce(addFigures, noFigures);
}

/** Callers may report more for the instances than for their version, so no count falls below 0. */
export function without(all: Figures, part: Figures): Figures {
  return part.calls === 0 ? all : combined(all, part, (whole, own) => Math.max(0, whole - own));
}

export function scaled(figures: Figures, factor: number): Figures {
  return combined(figures, noFigures, (count) => count * factor);
}

export function fromPeer(
  figures: (Omit<Figures, 'latency'> & Partial<Pick<PeerFigures, 'latency'>>) | undefined,
): Figures {
  const { calls, clientErrors, errors, latency = noLatency, reasons } = figures ?? noFigures;
  return { calls, errors, clientErrors, latency, reasons };
}

/** Clients may report any numbers, and the sums must still be encoded. */
export function rounded(figures: Figures): Figures {
  return combined(figures, noFigures, (count) => Math.min(Math.round(count), Number.MAX_SAFE_INTEGER));
}

export function toPeer(figures: Figures): PeerFigures {
  return { warmingCalls: 0, pauses: undefined, openBodies: undefined, reasons: undefined, ...rounded(figures) };
}

function combined(a: Figures, b: Figures, combine: (a: number, b: number) => number): Figures {
  const countAt = ({ latency }: Figures, bucket: number): number => latency.counts[bucket - latency.first] ?? 0;
  const { reasons } = a;
  return {
    calls: combine(a.calls, b.calls),
    errors: combine(a.errors, b.errors),
    clientErrors: combine(a.clientErrors, b.clientErrors),
    latency: latencyOf((bucket) => combine(countAt(a, bucket), countAt(b, bucket)), a.latency),
    reasons: reasons && reasonsOf((name) => combine(reasons[name], b.reasons?.[name] ?? 0)),
  };
}

/** Counts one kind of bad call. */
export interface Measure {
  readonly of: (figures: Figures) => Sample;
  /** Others count as having at least this rate, since beside flawless ones any rate is infinitely worse. */
  readonly rateMin: number;
  /** Of slow calls. */
  readonly limitUs?: number;
}

const abandonedIn = ({ reasons }: Figures): number => reasons?.abandoned ?? 0;
const deniedIn = ({ reasons }: Figures): number => (reasons ? reasons.denied + reasons.throttled : 0);

function ofCalls(rateMin: number, badIn: (figures: Figures) => number): Measure {
  return { rateMin, of: (figures) => ({ bad: badIn(figures), calls: figures.calls }) };
}

function ofResponses(rateMin: number, badIn: (figures: Figures) => number): Measure {
  return { rateMin, of: (figures) => ({ bad: badIn(figures), calls: figures.calls - figures.errors }) };
}

export const measures = {
  errors: ofCalls(0.001, ({ errors }) => errors),
  abandoned: ofCalls(0.005, abandonedIn),
  failed: ofCalls(0.001, (figures) => figures.errors + abandonedIn(figures)),
  unserved: ofCalls(0.001, (figures) => figures.errors + abandonedIn(figures) + deniedIn(figures)),
  denied: ofResponses(0.005, deniedIn),
  rejected: ofResponses(0.01, ({ clientErrors }) => clientErrors),
} as const;

/** @param limitUs 0: unknown, so that no call counts. */
export function slowerThan(limitUs: number, rateMin: number = 0.02): Measure {
  const of = ({ latency }: Figures): Sample => {
    const { counts, first } = limitUs === 0 ? noLatency : latency;
    const last = bucketOf(limitUs) - first;
    let [bad, calls] = [0, 0];
    for (const [i, count] of counts.entries()) {
      calls += count;
      if (i > last) bad += count;
    }
    return { bad, calls };
  };
  return { rateMin, limitUs, of };
}
