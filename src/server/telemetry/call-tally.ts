import type { Counter, Histogram } from 'prom-client';

/** The largest batch. */
const untoldMax = 512;

interface Untold {
  /** By outcome. */
  readonly counts: Map<string, number>;
  readonly seconds: number[];
}

/** Records call metrics in batches. Recording each call separately costs 5% of a small read. */
export class CallTally {
  readonly #calls: Counter<'method' | 'code'>;
  readonly #seconds: Histogram<'method'>;
  /** By method. */
  readonly #untold = new Map<string, Untold>();
  #untoldCalls = 0;

  constructor(calls: Counter<'method' | 'code'>, seconds: Histogram<'method'>) {
    this.#calls = calls;
    this.#seconds = seconds;
  }

  /** @param seconds Undefined: the call is only counted. */
  add(method: string, code: string, seconds: number | undefined): void {
    let untold = this.#untold.get(method);
    if (untold === undefined) this.#untold.set(method, (untold = { counts: new Map(), seconds: [] }));
    untold.counts.set(code, (untold.counts.get(code) ?? 0) + 1);
    if (seconds !== undefined) untold.seconds.push(seconds);
    if (++this.#untoldCalls >= untoldMax) this.tell();
  }

  /** Call it before the metrics are read. */
  tell(): void {
    for (const [method, { counts, seconds }] of this.#untold) {
      for (const [code, count] of counts) this.#calls.inc({ method, code }, count);
      const histogram = this.#seconds.labels({ method });
      for (const each of seconds) histogram.observe(each);
    }
    this.#untold.clear();
    this.#untoldCalls = 0;
  }
}
