import { assert } from '../../../base/assert.ts';

const segmentBits = 12;
const segmentItems = 2 ** segmentBits;
const itemsMin = 8;
const placesMax = 2 ** 31;

type Items = Uint8Array | Uint32Array | Float64Array;

/**
 * A growable numeric array whose elements default to 0. Segments of 4,096 keep growth cheap at any size. The first
 * segment starts small, since many columns are short.
 */
export class Column {
  readonly #make: (length: number) => Items;
  readonly #segments: Items[];

  /** @param make Creates a typed array for a segment. */
  constructor(make: (length: number) => Items) {
    this.#make = make;
    this.#segments = [make(itemsMin)];
  }

  get(place: number): number {
    return this.#segments[place >>> segmentBits]?.[place & (segmentItems - 1)] ?? 0;
  }

  /** @param place Zero-based index. Keep indexes dense: memory is allocated up to the highest. */
  set(place: number, value: number): void {
    const number = place >>> segmentBits;
    const at = place & (segmentItems - 1);
    let segment = this.#segments[number];
    if (segment === undefined || at >= segment.length) segment = this.#grow(place, number, at);
    segment[at] = value;
  }

  #grow(place: number, number: number, at: number): Items {
    assert(place >= 0 && place < placesMax, () => `place ${place} in a column`);
    if (number > 0) {
      while (this.#segments.length <= number) this.#segments.push(this.#make(segmentItems));
      return this.#segments[number] as Items;
    }
    const first = this.#segments[0] as Items;
    let length = first.length;
    while (length <= at) length *= 2;
    const grown = this.#make(length);
    grown.set(first);
    this.#segments[0] = grown;
    return grown;
  }
}
