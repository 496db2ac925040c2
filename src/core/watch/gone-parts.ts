import { must } from '../../base/assert.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { writeGone } from './batch-encoder.ts';

interface Gone {
  readonly revision: number;
  readonly kind: 'delete' | 'leaves';
  readonly service: string;
  readonly id: string;
}

/** Memory of one entry. It shares its strings with the change log. */
const goneBytes = 64;
/** Bytes of an encoded event besides the three names. */
const fieldBytes = 32;

/**
 * The instances of a coalesced batch that are gone or do not match, in the order of their last changes. They are
 * encoded when they are sent, since their revision is not known earlier.
 */
export class GoneParts {
  readonly #partBytesMax: number;
  readonly #namespace: string;
  #entries: Gone[] = [];
  /** The first entry of each part, and the largest size that the part can have. */
  readonly #starts: number[] = [];
  readonly #sizes: number[] = [];

  constructor(partBytesMax: number, namespace: string) {
    this.#partBytesMax = partBytesMax;
    this.#namespace = namespace;
  }

  get bytes(): number {
    return this.#entries.length * goneBytes;
  }

  add(revision: number, kind: 'delete' | 'leaves', service: string, id: string): void {
    this.#entries.push({ revision, kind, service, id });
  }

  remove(isRemoved: (service: string, id: string) => boolean): void {
    this.#entries = this.#entries.filter(({ service, id }) => !isRemoved(service, id));
  }

  /** Call it once after the last `add`. */
  close(): void {
    let bytes = 0;
    for (const [i, { service, id }] of this.#entries.entries()) {
      const length = fieldBytes + this.#namespace.length + service.length + Buffer.byteLength(id);
      if (i === 0 || bytes + length > this.#partBytesMax) {
        this.#starts.push(i);
        bytes = 0;
      }
      bytes += length;
      this.#sizes[this.#starts.length - 1] = bytes;
    }
  }

  /** The number of parts with changes after `after`. */
  partsBehind(after: number): number {
    return this.#starts.length - this.#firstAfter(after);
  }

  /** The largest size of the first of these parts. */
  firstPartBytes(after: number): number {
    return must(this.#sizes[this.#firstAfter(after)], 'size of a part');
  }

  /** Encodes part `index`, counting only changes after `after`. Its events carry the revision `to`. */
  part(index: number, after: number, to: number): Uint8Array {
    const part = this.#firstAfter(after) + index;
    const out = new WireWriter();
    for (const gone of this.#entries.slice(must(this.#starts[part], 'part'), this.#starts[part + 1])) {
      if (gone.revision <= after) continue;
      writeGone(out, gone.kind, to, { namespace: this.#namespace, service: gone.service, id: gone.id });
    }
    return out.finish();
  }

  #firstAfter(after: number): number {
    const index = this.#starts.findIndex((_, part) => {
      const last = this.#entries[(this.#starts[part + 1] ?? this.#entries.length) - 1];
      return must(last, 'last of a part').revision > after;
    });
    return index < 0 ? this.#starts.length : index;
  }
}
