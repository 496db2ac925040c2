import { bucketOf, bucketsPerDoubling, firstOpenBucket, latencyBuckets } from '../../domain/latency.ts';

/** @internal */
export interface OpenBody {
  readonly version: string;
  readonly startMs: number;
  /** Called when the body is due in a report. False: nobody waits for it, so it does not count. */
  readonly confirm: () => boolean;
}

/** Bounds the memory for bodies that a program never closes. */
const bodiesMax = 10_000;

/**
 * The response bodies of one service that have not ended, for `open_bodies` of traffic.proto.
 * @internal
 */
export class OpenBodies {
  /** Each with the bucket from which it counts next. */
  readonly #bodies = new Map<OpenBody, number>();

  /** Returns a function to call at the end of the body. */
  add(body: OpenBody): () => void {
    if (this.#bodies.size < bodiesMax) this.#bodies.set(body, firstOpenBucket);
    return () => void this.#bodies.delete(body);
  }

  /** The bodies that count in a report at this time. */
  *due(nowMs: number): Generator<{ readonly version: string; readonly bucket: number }> {
    for (const [body, dueBucket] of this.#bodies) {
      const bucket = bucketOf((nowMs - body.startMs) * 1_000);
      if (bucket < dueBucket) continue;
      const next = bucket - (bucket % bucketsPerDoubling) + bucketsPerDoubling;
      if (next < latencyBuckets) this.#bodies.set(body, next);
      else this.#bodies.delete(body);
      if (body.confirm()) yield { version: body.version, bucket };
    }
  }
}
