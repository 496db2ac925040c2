const memoryBytes = 40 * 1_024;
const viewBytesMax = 1_024;

/** Lends arrays for values that are used at once. Hot paths then need no allocation. */
export class Scratch {
  readonly #memory = new ArrayBuffer(memoryBytes);
  /** Views of `#memory`, by length. */
  readonly #views = Array.from({ length: viewBytesMax + 1 }, (): Buffer | undefined => undefined);

  /** Returns exactly this many bytes, of any content. They are valid until the next call. */
  take(length: number): Buffer {
    if (length <= viewBytesMax) return (this.#views[length] ??= Buffer.from(this.#memory, 0, length));
    return length <= memoryBytes ? Buffer.from(this.#memory, 0, length) : Buffer.allocUnsafe(length);
  }
}
