import type { Writable } from 'node:stream';
import { formatBytes } from '../values.ts';

/** Minimum interval between updates. */
const everyMs = 200;
const eraseLine = '\r\u001b[K';

/** Shows backup progress on standard error, if that is a terminal. */
export class ProgressLine {
  readonly #stream: Writable;
  readonly #isShown: boolean;
  #bytes = 0;
  #expectedBytes = 0;
  #shownMs = Number.NEGATIVE_INFINITY;

  /** @param isWanted False for JSON output. */
  constructor(stream: Writable, isWanted: boolean) {
    this.#stream = stream;
    this.#isShown = isWanted && 'isTTY' in stream && stream.isTTY === true;
  }

  add(bytes: number, expectedBytes: number): void {
    this.#bytes += bytes;
    this.#expectedBytes += expectedBytes;
    const nowMs = performance.now();
    if (!this.#isShown || nowMs - this.#shownMs < everyMs) return;
    this.#shownMs = nowMs;
    const rest = this.#bytes < this.#expectedBytes ? ` of about ${formatBytes(this.#expectedBytes)}` : '';
    this.#stream.write(`${eraseLine}${formatBytes(this.#bytes)}${rest}`);
  }

  end(): void {
    if (this.#isShown) this.#stream.write(eraseLine);
  }
}
