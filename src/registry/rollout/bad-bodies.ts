// A call succeeds with its response headers, so a body that stalls or crawls does not show in its other figures.
import { bodyUsMin, bucketOf, type Latency, mergeLatency, noLatency } from '../../domain/latency.ts';
import { measures } from '../call-stats/figures.ts';
import { isWorse, noSample, type Sample } from '../call-stats/outlier-test.ts';
import type { Side } from './comparison.ts';

/** `calls` counts only successes, since no other call has a body that counts. */
type Bodies = Pick<Side, 'bodies' | 'calls' | 'cancelledStreams'>;

const noBodies: Bodies = { bodies: noLatency, calls: 0, cancelledStreams: 0 };
/** The canary's bodies over so many times a limit are compared with the others' over that limit. */
const slowFactor = 4;
/** The longest first, since it says the most. */
const limitsUs = Array.from({ length: 9 }, (_, i) => bodyUsMin * 2 ** (8 - i));
/** Older intervals fade only while the canary has so many calls, so that a quiet service keeps its evidence. */
const fading = { factor: 0.9, callsMin: 200 } as const;

/** Compares the response bodies of a canary with those of the other versions. */
export class BadBodies {
  #canary = noBodies;
  #others = noBodies;

  add(canary: Side, others: Side): void {
    const factor = this.#canary.calls > fading.callsMin ? fading.factor : 1;
    this.#canary = fadedSum(this.#canary, factor, canary);
    this.#others = fadedSum(this.#others, factor, others);
  }

  /** Undefined: they are no worse. */
  describe(): string | undefined {
    const [canary, others] = [this.#canary, this.#others];
    const isOftener = (own: number, usual: number): boolean =>
      isWorse(perCall(own, canary), perCall(usual, others), { excessMin: 0.05, rateMin: 0.01, isKnown: false });
    if (isOftener(canary.cancelledStreams, others.cancelledStreams)) {
      const [own, usual] = [percentOf(canary.cancelledStreams, canary), percentOf(others.cancelledStreams, others)];
      return `callers cancelled the streams of ${own} of its calls, and of ${usual} in the other versions`;
    }
    const us = limitsUs.find((each) => isOftener(over(slowFactor * each, canary.bodies), over(each, others.bodies)));
    if (us === undefined) return undefined;
    const [own, usual] = [
      percentOf(over(slowFactor * us, canary.bodies), canary),
      percentOf(over(us, others.bodies), others),
    ];
    return `${own} of its response bodies took over ${(slowFactor * us) / 1e6} s, and only ${usual} took over ${us / 1e6} s in the other versions`;
  }
}

function fadedSum({ bodies, calls, cancelledStreams }: Bodies, factor: number, more: Side): Bodies {
  const successes = more.calls - measures.failed.of(more).bad - more.clientErrors;
  return {
    bodies: mergeLatency({ ...bodies, counts: bodies.counts.map((count) => factor * count) }, more.bodies),
    calls: factor * calls + Math.max(0, successes),
    cancelledStreams: factor * cancelledStreams + more.cancelledStreams,
  };
}

function over(limitUs: number, { counts, first }: Latency): number {
  return counts.reduce((sum, count, i) => (first + i > bucketOf(limitUs) ? sum + count : sum), 0);
}

/** A body may end long after its call has counted, so it is no share of the calls. These odds are its count per call. */
function perCall(count: number, { calls }: Bodies): Sample {
  return calls > 0 ? { bad: count, calls: calls + count } : noSample;
}

function percentOf(count: number, { calls }: Bodies): string {
  return `${Math.min(100, Math.round((100 * count) / calls))}%`;
}
