// A call succeeds with its response headers, so a body that stalls or crawls does not show in its other figures.
import {
  bucketOf,
  bucketsPerDoubling as doubling,
  firstOpenBucket,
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

interface Bodies extends Pick<Side, 'latency' | 'openBodies' | 'pauses'> {
  /** No other call has a body that counts. */
  readonly successes: number;
}

const noBodies: Bodies = { latency: noLatency, openBodies: noLatency, pauses: noLatency, successes: 0 };
/** Callers report all pauses from this bucket on. */
const firstBucket = bucketOf(pauseUsMin) + 1;
/** Older intervals fade only above `callsMin` calls to the canary, so that a quiet service keeps its evidence. */
const fading = { factor: 0.9, callsMin: 200 } as const;
const sensitivity = { excessMin: 0.05, rateMin: 0.01, isKnown: false } as const;

/** Compares the response bodies of a canary with those of the other versions: their pauses, and the open ones. */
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
    const open = countFrom(0, this.#canary.openBodies) / (this.#canary.successes || 1);
    return Math.max(open, rateFrom(firstBucket, this.#canary)) >= sensitivity.excessMin;
  }

  /** Undefined unless far more of its bodies pause, or stay open, twice as long. */
  describe(): string | undefined {
    return this.#describePauses() ?? this.#describeOpenBodies();
  }

  /** Compares bodies of about the same age, so the older streams of the other versions hide nothing. */
  #describeOpenBodies(): string | undefined {
    const [canary, others] = [this.#canary, this.#others];
    for (let bucket = latencyBuckets - 2 * doubling; bucket >= firstOpenBucket; bucket -= doubling) {
      const own = openRate(bucket + doubling, canary);
      const usual = Math.max(openRate(bucket, others), openRate(bucket + doubling, others));
      if (!this.#isWorse(own, usual + this.#buffered(bucket))) continue;
      return `at least ${percentText(own)} of its response bodies were still open after ${secondsText(bucket + doubling)}, far more than in the other versions`;
    }
    return undefined;
  }

  #describePauses(): string | undefined {
    const [canary, others] = [this.#canary, this.#others];
    for (let bucket = latencyBuckets - 1 - doubling; bucket >= firstBucket; bucket--) {
      const own = rateFrom(bucket + doubling, canary);
      const usual = rateFrom(bucket, others) + this.#buffered(bucket);
      if (!this.#isWorse(own, usual)) continue;
      return `${percentText(own)} of its response bodies paused for over ${secondsText(bucket + doubling)}, and ${percentText(usual)} for over ${secondsText(bucket)} in the other versions`;
    }
    return undefined;
  }

  /** A version that begins to stream waits after its headers, where the others wait before theirs. */
  #buffered(bucket: number): number {
    return Math.max(0, slowShare(bucket, this.#others, 0) - slowShare(bucket, this.#canary, 1));
  }

  #isWorse(own: number, usual: number): boolean {
    return isWorse(sampleOf(own, this.#canary), sampleOf(usual, this.#others), sensitivity);
  }
}

function fadedSum({ latency, openBodies, pauses, successes }: Bodies, factor: number, more: Side): Bodies {
  const faded = ({ counts, first }: Latency): Latency => ({ first, counts: counts.map((count) => factor * count) });
  return {
    latency: mergeLatency(faded(latency), more.latency),
    openBodies: mergeLatency(faded(openBodies), more.openBodies),
    pauses: mergeLatency(faded(pauses), more.pauses),
    successes: factor * successes + Math.max(0, more.calls - measures.failed.of(more).bad - more.clientErrors),
  };
}

/** For each success. A body may end long after its call has counted, so this can exceed 1. */
function rateFrom(bucket: number, { pauses, successes }: Bodies): number {
  return countFrom(bucket, pauses) / (successes || 1);
}

/** The bodies that were seen open within one doubling of their age, for each success. */
function openRate(bucket: number, { openBodies, successes }: Bodies): number {
  return (countFrom(bucket, openBodies) - countFrom(bucket + doubling, openBodies)) / (successes || 1);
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
