import { checkedMetaOf } from '../codecs/view-codec.ts';

const specTag = 0x0a;
const metaTag = 0x12;
const metaFields = 7;
const varintBytesMax = 8;

/**
 * Validates views like `checkedMetaOf`. A load validates every current and historical view, so the common case (no
 * condition or route) is read in place without allocating. Other views fall back to `checkedMetaOf`.
 */
export class LoadedView {
  /** The fields of the meta, by their numbers. */
  readonly #meta = new Float64Array(1 + metaFields);
  #at = 0;

  get modifyRevision(): number {
    return this.#meta[3] as number;
  }

  get leaseId(): number {
    return this.#meta[6] as number;
  }

  /** Throws InvariantError unless `writeView` gives these bytes. The getters then describe this view. */
  check(bytes: Uint8Array, start: number, end: number): void {
    if (this.#isUsual(bytes, start, end)) return;
    const { leaseId, modifyRevision } = checkedMetaOf(bytes.subarray(start, end));
    this.#meta[3] = modifyRevision;
    this.#meta[6] = leaseId;
  }

  #isUsual(bytes: Uint8Array, start: number, end: number): boolean {
    if (bytes[start] !== specTag) return false;
    const specBytes = this.#positive(bytes, start + 1, end);
    if (specBytes === 0 || specBytes > end - this.#at - 2) return false;
    const metaAt = this.#at + specBytes + 2;
    if (bytes[metaAt - 2] !== metaTag || bytes[metaAt - 1] !== end - metaAt) return false;
    const meta = this.#meta;
    this.#at = metaAt;
    for (let field = 1; field <= metaFields; field += 1) {
      const isThere = this.#at < end && bytes[this.#at] === field * 8;
      const value = isThere ? this.#positive(bytes, this.#at + 1, end) : 0;
      if (isThere && value === 0) return false;
      meta[field] = value;
    }
    const incarnation = meta[1] as number;
    const modifyRevision = meta[3] as number;
    const specRevision = meta[7] as number;
    return (
      this.#at === end &&
      (meta[2] as number) <= incarnation &&
      incarnation <= modifyRevision &&
      (specRevision === 0 || (incarnation <= specRevision && specRevision < modifyRevision))
    );
  }

  /** Reads a minimal varint and moves `#at` past it. Returns 0 if it is zero, too large or malformed. */
  #positive(bytes: Uint8Array, start: number, end: number): number {
    const limit = end < start + varintBytesMax ? end : start + varintBytesMax;
    let value = 0;
    for (let at = start, scale = 1; at < limit; at += 1, scale *= 128) {
      const byte = bytes[at] as number;
      value += (byte & 0x7f) * scale;
      if (byte >= 0x80) continue;
      this.#at = at + 1;
      return byte === 0 || value > Number.MAX_SAFE_INTEGER ? 0 : value;
    }
    return 0;
  }
}
