import { assert } from '../../base/assert.ts';
import type { DeltaBatch } from './delta-batch.ts';

/** Approximate memory of one queue slot. */
const placeBytes = 16;

/** Limits the memory of all batches that wait for sinks. A batch in several queues counts once. */
export class BacklogBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Whether one more queue may hold `batch`. */
  hasCapacity(batch: DeltaBatch): boolean {
    const bytes = batch.waiting === 0 ? batch.bytes + placeBytes : placeBytes;
    return this.#bytes + bytes <= this.#bytesMax;
  }

  take(batch: DeltaBatch): void {
    if (batch.waiting === 0) this.#bytes += batch.bytes;
    batch.waiting++;
    this.#bytes += placeBytes;
  }

  giveBack(batch: DeltaBatch): void {
    assert(batch.waiting > 0, 'a batch leaves a queue that it is not in');
    batch.waiting--;
    this.#bytes -= placeBytes;
    if (batch.waiting === 0) this.#bytes -= batch.bytes;
  }
}
