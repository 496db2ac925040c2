import { must } from '../../base/assert.ts';

/**
 * A set of UTF-8 strings to look up in encoded messages. Binary search keeps the cost of any filter proportional to the
 * bytes that it examines.
 */
export class Needles {
  /** Sorted by length, then by bytes. */
  readonly #sorted: readonly Uint8Array[];

  /** @param texts Distinct. */
  constructor(texts: readonly string[]) {
    const encoder = new TextEncoder();
    this.#sorted = texts.map((text) => encoder.encode(text)).sort((a, b) => order(a, b, 0, b.length));
  }

  get size(): number {
    return this.#sorted.length;
  }

  /** Returns the index of the string at [start, end) of `view`, or -1. Indexes do not depend on input order. */
  placeOf(view: Uint8Array, start: number, end: number): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const compared = order(this.#sorted[middle] as Uint8Array, view, start, end);
      if (compared === 0) return middle;
      if (compared < 0) low = middle + 1;
      else high = middle;
    }
    return -1;
  }

  /** Returns the index of a string that is in the set. */
  placeOfText(text: string): number {
    const bytes = new TextEncoder().encode(text);
    const place = this.placeOf(bytes, 0, bytes.length);
    return must(place === -1 ? undefined : place, 'a text of the set');
  }

  has(view: Uint8Array, start: number, end: number): boolean {
    return this.placeOf(view, start, end) !== -1;
  }
}

function order(needle: Uint8Array, view: Uint8Array, start: number, end: number): number {
  const length = end - start;
  if (needle.length !== length) return needle.length - length;
  for (let i = 0; i < length; i++) {
    const difference = (needle[i] as number) - (view[start + i] as number);
    if (difference !== 0) return difference;
  }
  return 0;
}
