import { assert, must } from '../../base/assert.ts';
import { type Uint64, WireWriter } from '../../base/encoding/wire-writer.ts';
import type { ChangeEvent } from '../state-machine/types.ts';
import type { BatchHeader } from './batch-encoder.ts';
import { encodeBody, encodeHead, headBytesMax, joined, writeEvent } from './batch-encoder.ts';
import type { EventKind } from './classify-event.ts';

/** The responses to one watch for one batch, in order. */
type Responses = readonly Uint8Array[];

/**
 * The changes up to revision `to`, encoded once for all watches of a group. Each watch only adds its own head. So the
 * batch is in memory once, however many slow readers wait for it.
 */
export class DeltaBatch {
  readonly to: number;
  /** Maximum total size of the responses to one watch. */
  readonly bytes: number;
  /** The number of queues that hold it. Only BacklogBudget changes it. */
  waiting = 0;
  readonly #bodies: readonly Uint8Array[];
  /** By the previous revision of the watch, then by its id. Kept only while the live watches get the batch. */
  readonly #responses = new Map<number, Map<Uint64, Responses>>();
  // Caches the last lookup: most watches have the same id and `from` revision as the previous one.
  #lastFrom = -1;
  #lastWatchId: Uint64 = -1;
  #last: Responses = [];

  constructor(to: number, segments: readonly Uint8Array[], header: BatchHeader) {
    this.to = to;
    this.#bodies = segments.map((segment, i) => encodeBody(to, segment, { more: i + 1 < segments.length }, header));
    this.bytes = this.#bodies.reduce((sum, body) => sum + headBytesMax + body.length, 0);
  }

  get parts(): number {
    return this.#bodies.length;
  }

  /** Maximum size of one response. */
  partBytes(part: number): number {
    return headBytesMax + must(this.#bodies[part], 'part of a batch').length;
  }

  /** The responses for all watches with this id and `from` revision. Do not change them: watches share the buffers. */
  responses(watchId: Uint64, from: number): Responses {
    if (from === this.#lastFrom && watchId === this.#lastWatchId) return this.#last;
    let byWatchId = this.#responses.get(from);
    if (byWatchId === undefined) this.#responses.set(from, (byWatchId = new Map()));
    let responses = byWatchId.get(watchId);
    if (responses === undefined) {
      responses = this.#bodies.map((_, part) => this.response(part, watchId, from));
      byWatchId.set(watchId, responses);
    }
    this.#lastFrom = from;
    this.#lastWatchId = watchId;
    this.#last = responses;
    return responses;
  }

  /** Encodes one response again. */
  response(part: number, watchId: Uint64, from: number): Uint8Array {
    assert(from < this.to, () => `delta from ${from} to ${this.to}`);
    return joined(encodeHead(watchId, 'delta', from), must(this.#bodies[part], 'part of a batch'));
  }

  /** Frees the shared responses after the fan-out. A slow watch encodes its own when it reads the batch. */
  forgetResponses(): void {
    this.#responses.clear();
    this.#lastFrom = this.#lastWatchId = -1;
    this.#last = [];
  }
}

/**
 * Collects events into batches of at most `segmentBytesMax`. A revision is never divided between batches: a larger one
 * is a batch of several segments.
 */
export class DeltaBuilder {
  readonly #segmentBytesMax: number;
  readonly #out = new WireWriter();
  #closed: { readonly to: number; readonly segments: readonly Uint8Array[] }[] = [];
  /** Complete revisions up to `#segmentTo`. */
  #segment: Uint8Array[] = [];
  #segmentBytes = 0;
  #segmentTo = 0;
  /** Events of the current revision. */
  #revision = 0;
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;

  constructor(segmentBytesMax: number) {
    this.#segmentBytesMax = segmentBytesMax;
  }

  /** The number of complete batches. */
  get closed(): number {
    return this.#closed.length;
  }

  add(event: ChangeEvent, kind: EventKind): void {
    assert(event.revision >= this.#revision, () => `event of revision ${event.revision} after ${this.#revision}`);
    if (event.revision > this.#revision) this.#closeRevision();
    this.#revision = event.revision;
    writeEvent(this.#out, event, kind);
    const encoded = this.#out.finish();
    this.#pending.push(encoded);
    this.#pendingBytes += encoded.length;
  }

  /** Returns the first complete batch and forgets all later events. */
  firstClosed(header: BatchHeader): DeltaBatch {
    const { to, segments } = must(this.#closed[0], 'closed batch');
    return new DeltaBatch(to, segments, header);
  }

  /** Returns everything. The last batch ends at `to`, since nothing else has changed until then. */
  finish(to: number, header: BatchHeader): DeltaBatch[] {
    this.#closeRevision();
    this.#closeBatch();
    assert(this.#revision <= to, () => `events of revision ${this.#revision} in a batch to ${to}`);
    const last = this.#closed.length - 1;
    const batches = this.#closed.map((batch, i) => new DeltaBatch(i === last ? to : batch.to, batch.segments, header));
    this.#closed = [];
    return batches;
  }

  #closeRevision(): void {
    if (this.#pending.length === 0) return;
    if (this.#segmentBytes + this.#pendingBytes > this.#segmentBytesMax) this.#closeBatch();
    this.#segment.push(...this.#pending);
    this.#segmentBytes += this.#pendingBytes;
    this.#segmentTo = this.#revision;
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  #closeBatch(): void {
    if (this.#segment.length === 0) return;
    this.#closed.push({ to: this.#segmentTo, segments: packed(this.#segment, this.#segmentBytesMax) });
    this.#segment = [];
    this.#segmentBytes = 0;
  }
}

/** Joins encoded events into segments of at most `bytesMax`. A larger event gets a segment of its own. */
function packed(events: readonly Uint8Array[], bytesMax: number): Uint8Array[] {
  const segments: Uint8Array[] = [];
  const out = new WireWriter();
  for (const event of events) {
    if (out.length > 0 && out.length + event.length > bytesMax) segments.push(out.finish());
    out.raw(event);
  }
  segments.push(out.finish());
  return segments;
}
