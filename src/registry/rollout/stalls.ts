// A call succeeds with its response headers, so a body that stalls or crawls does not show in its other figures.
import {
  bucketOf,
  type Latency,
  latencyBuckets,
  mergeLatency,
  noLatency,
  pauseUsMin,
  startUsOf,
} from '../../domain/latency.ts';
import { measures } from '../call-stats/figures.ts';
import { isWorse, type Sample } from '../call-stats/outlier-test.ts';
import type { Side } from './comparison.ts';

interface Bodies extends Pick<Side, 'latency' | 'pauses'> {
  /** No other call has a body that counts. */
  readonly successes: number;
}

const noBodies: Bodies = { latency: noLatency, pauses: noLatency, successes: 0 };
/** The number of buckets in which a duration doubles. */
const doubling = 4;
/** Callers report all pauses from this bucket on. */
const firstBucket = bucketOf(pauseUsMin) + 1;
/** Older intervals fade only above `callsMin` calls to the canary, so that a quiet service keeps its evidence. */
const fading = { factor: 0.9, callsMin: 200 } as const;
const sensitivity = { excessMin: 0.05, rateMin: 0.01, isKnown: false } as const;

/** Compares the pauses in the response bodies of a canary with those of the other versions. */
export class Stalls {
  #canary = noBodies;
  #others = noBodies;

  add(canary: Side, others: Side): void {
    const factor = this.#canary.successes > fading.callsMin ? fading.factor : 1;
    this.#canary = fadedSum(this.#canary, factor, canary);
    this.#others = fadedSum(this.#others, factor, others);
  }

  /** Whether at least 5 % of the canary's response bodies are streamed. */
  get isStreaming(): boolean {
    return rateFrom(firstBucket, this.#canary) >= sensitivity.excessMin;
  }

  /** Undefined unless far more of its bodies pause twice as long. */
  describe(): string | undefined {
    const [canary, others] = [this.#canary, this.#others];
    for (let bucket = latencyBuckets - 1 - doubling; bucket >= firstBucket; bucket--) {
      const own = rateFrom(bucket + doubling, canary);
      // A version that begins to stream waits after its headers, where the others wait before theirs.
      const buffered = Math.max(0, slowShare(bucket, others, 0) - slowShare(bucket, canary, 1));
      const usual = rateFrom(bucket, others) + buffered;
      if (!isWorse(sampleOf(own, canary), sampleOf(usual, others), sensitivity)) continue;
      return `${percentText(own)} of its response bodies paused for over ${secondsText(bucket + doubling)}, and ${percentText(usual)} for over ${secondsText(bucket)} in the other versions`;
    }
    return undefined;
  }
}

function fadedSum({ latency, pauses, successes }: Bodies, factor: number, more: Side): Bodies {
  const faded = ({ counts, first }: Latency): Latency => ({ first, counts: counts.map((count) => factor * count) });
  return {
    latency: mergeLatency(faded(latency), more.latency),
    pauses: mergeLatency(faded(pauses), more.pauses),
    successes: factor * successes + Math.max(0, more.calls - measures.failed.of(more).bad - more.clientErrors),
  };
}

/** For each success. A body may end long after its call has counted, so this can exceed 1. */
function rateFrom(bucket: number, { pauses, successes }: Bodies): number {
  return countFrom(bucket, pauses) / (successes || 1);
}

/** @param unknown The result without timed calls, as during a warm-up. */
function slowShare(bucket: number, { latency }: Bodies, unknown: number): number {
  const all = countFrom(0, latency);
  return all > 0 ? countFrom(bucket, latency) / all : unknown;
}

function countFrom(bucket: number, { counts, first }: Latency): number {
  return counts.reduce((sum, count, i) => (first + i >= bucket ? sum + count : sum), 0);
}

/** Its odds are the rate. */
function sampleOf(rate: number, { successes }: Bodies): Sample {
  return { bad: rate * successes, calls: (1 + rate) * successes };
}

function percentText(rate: number): string {
  return `${Math.min(100, Math.round(100 * rate))}%`;
}

function secondsText(bucket: number): string {
  return `${Number((startUsOf(bucket) / 1e6).toPrecision(2))} s`;
}
