import { assert } from '../../base/assert.ts';
import type { Uint64 } from '../../base/encoding/wire-writer.ts';
import type { ViewMatcher } from '../filter/types.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { ChangeEvent, InstanceName } from '../state-machine/types.ts';
import type { BatchHeader, BatchKind } from './batch-encoder.ts';
import { encodeBody, encodeHead, joined } from './batch-encoder.ts';
import { GoneParts } from './gone-parts.ts';
import { classifyEvent } from './classify-event.ts';
import { PutParts } from './put-parts.ts';
import type { Scope } from './scope.ts';
import { instanceKey } from './scope.ts';

/** A watch that is sent a batch, or waits for one. Its methods only record what happened. */
export interface BatchHolder {
  /** The batch that it holds or waits for. Only the cache sets it. */
  catchUp: CatchUpBatch | undefined;
  /** The revision that the watch has reached once it has the whole batch. The cache sets it with a complete batch. */
  catchUpTo: number;
  /** Parts sent so far. */
  partsTaken: number;
  /** When it last took a part, in monotonic ms. */
  takenMs: number;
  /** The watch has been sent all changes up to here. */
  readonly coveredTo: number;
  /** The batch is complete and held. If `catchUp` is undefined, the batch was dropped: ask for another one. */
  batchReady(): void;
  /** The cache has no capacity for the batch, or has dropped it after parts of it were sent. */
  batchLost(message: string): void;
}

/** The content of a batch: a scope, and a filter for its instances. */
export interface BatchSubject extends Scope {
  /** Equal for equal subjects. */
  readonly key: string;
  readonly matcher: ViewMatcher;
}

/** Reads the instances of a batch step by step. */
export interface InstanceReader {
  /** 'all': every instance. 'changes': the last state of each changed instance, even if it is gone. */
  readonly kind: 'all' | 'changes';
  readonly done: boolean;
  /** Memory that the reader itself needs. */
  readonly bytes: number;
  /** The batch has the changes after this revision; 0 for 'all'. It may decrease until the reader begins. */
  readonly from: number;
  /**
   * Called before the first `read`, when the hub has processed all applied changes. False: the changes are no longer
   * available.
   */
  begin(): boolean;
  /** Adds more instances in their present state. Returns how many bytes it has scanned. */
  read(state: Registry, batch: CatchUpBatch, bytesMax: number): number;
}

/** The parts of a response that differ between watches. */
export interface BatchReceiver {
  readonly watchId: Uint64;
  readonly kind: BatchKind;
  readonly from: number;
  /** Omits instances that have not changed after this revision. */
  readonly after: number;
}

/** Approximate memory of an empty batch. */
const batchOverheadBytes = 2 * 1024;

/**
 * Instances of one subject at exactly one revision, encoded in parts: all of them, or those that changed after a
 * revision.
 *
 * A large batch is made over several turns. The instances that change meanwhile are recorded, and corrected at the end.
 * Changes are in the order of their revisions, so a watch that has the older ones is sent only the rest.
 */
export class CatchUpBatch {
  readonly key: string;
  readonly subject: BatchSubject;
  readonly reader: InstanceReader;
  readonly waiting = new Set<BatchHolder>();
  readonly holders = new Set<BatchHolder>();
  /** When it was completed, in monotonic ms. */
  finishedMs = 0;
  /** The revision at the first read; undefined before. */
  #startRevision: number | undefined;
  #complete = false;
  #revision = 0;
  readonly #partBytesMax: number;
  readonly #puts: PutParts;
  readonly #gone: GoneParts;
  /** The last change of each instance that changed while the batch was made, by service and id, oldest first. */
  readonly #fixes = new Map<string, ChangeEvent>();
  #shared: { readonly name: string; readonly response: Uint8Array } | undefined;

  constructor(key: string, subject: BatchSubject, reader: InstanceReader, partBytesMax: number) {
    this.key = key;
    this.subject = subject;
    this.reader = reader;
    this.#partBytesMax = partBytesMax;
    this.#puts = new PutParts(partBytesMax);
    this.#gone = new GoneParts(partBytesMax, subject.namespace);
  }

  get begun(): boolean {
    return this.#startRevision !== undefined;
  }

  get startRevision(): number {
    assert(this.#startRevision !== undefined, 'start of a batch that has not begun');
    return this.#startRevision;
  }

  get complete(): boolean {
    return this.#complete;
  }

  /** The revision that the batch shows. Only a complete batch has one. */
  get revision(): number {
    assert(this.#complete, 'revision of a batch that is not complete');
    return this.#revision;
  }

  /** Its memory. It grows until the batch is complete. */
  get bytes(): number {
    const bytes = batchOverheadBytes + this.#puts.bytes + this.#gone.bytes;
    // A batch of one part also keeps its last response.
    if (this.#complete) return this.#puts.count <= 1 ? bytes + this.#puts.bytes : bytes;
    return bytes + this.reader.bytes;
  }

  begin(revision: number): void {
    assert(!this.begun, 'batch begun twice');
    this.#startRevision = revision;
  }

  /** Adds an instance in its present state. `revision` is that of its last change. */
  add(revision: number, view: Uint8Array): void {
    assert(!this.#complete, 'instance added to a complete batch');
    this.#puts.add(revision, view);
  }

  /** Adds a changed instance that is gone or does not match. */
  addGone(revision: number, kind: 'delete' | 'leaves', name: InstanceName): void {
    assert(!this.#complete && this.reader.kind === 'changes', 'absent instance added');
    this.#gone.add(revision, kind, name.service, name.id);
  }

  /**
   * Records a change that arrives while the batch is made. Only the last change of an instance counts, whenever the
   * instance was read.
   */
  fix(event: ChangeEvent): void {
    if (this.reader.kind === 'all' && classifyEvent(event, this.subject.matcher) === undefined) return;
    const key = instanceKey(event.name.service, event.name.id);
    this.#fixes.delete(key);
    this.#fixes.set(key, event);
  }

  /** Completes the batch. Everything is read, and all changes up to `revision` are recorded. */
  finish(revision: number, nowMs: number): void {
    assert(this.reader.done && !this.#complete, 'batch finished before everything was read, or twice');
    const changes = this.reader.kind === 'changes';
    const fixed = this.#fixes.size === 0 ? undefined : new Set(this.#fixes.keys());
    this.#puts.close(fixed);
    if (fixed !== undefined) this.#gone.remove((service, id) => fixed.has(instanceKey(service, id)));
    for (const event of this.#fixes.values()) {
      if (event.kind === 'put' && this.subject.matcher.matches(event.view)) this.#puts.add(event.revision, event.view);
      else if (changes) {
        const kind = event.kind === 'put' ? 'leaves' : 'delete';
        this.#gone.add(event.revision, kind, event.name.service, event.name.id);
      }
    }
    this.#puts.close(undefined);
    this.#gone.close();
    this.#fixes.clear();
    this.#revision = revision;
    this.#complete = true;
    this.finishedMs = nowMs;
  }

  /**
   * The number of parts for a watch that has the changes up to `after`. A snapshot has at least one part, even if it is
   * empty.
   */
  parts(after: number): number {
    assert(this.#complete, 'parts of a batch that is not complete');
    if (this.reader.kind === 'all') return Math.max(1, this.#puts.partsBehind(after));
    const gone = this.#gone.partsBehind(after);
    return this.#puts.partsBehind(after) + gone - (this.#isJoined(after) ? 1 : 0);
  }

  /** One part for one watch. Do not change the result: watches share the buffer. */
  response(part: number, to: number, receiver: BatchReceiver, header: BatchHeader): Uint8Array {
    assert(this.#complete && to >= this.#revision, () => `batch of ${this.key} sent as of ${to}`);
    const { watchId, kind, from, after } = receiver;
    const parts = this.parts(after);
    const name = `${watchId} ${kind} ${from} ${after} ${to} ${header.linearizable} ${header.ageMs}`;
    if (this.#shared?.name === name) return this.#shared.response;
    const events = this.#events(part, after, to);
    const flags = { more: part + 1 < parts, coalesced: this.reader.kind === 'changes' };
    const response = joined(encodeHead(watchId, kind, from), encodeBody(to, events, flags, header));
    // Most batches have one part. Watches that start together then share one buffer.
    if (parts === 1 && this.#puts.count <= 1) this.#shared = { name, response };
    return response;
  }

  #events(part: number, after: number, to: number): Uint8Array {
    if (this.reader.kind === 'all') return this.#puts.part(part, after);
    const puts = this.#puts.partsBehind(after);
    const joins = this.#isJoined(after);
    if (part >= puts) return this.#gone.part(part - puts + (joins ? 1 : 0), after, to);
    const events = this.#puts.part(part, after);
    return joins && part === puts - 1 ? joined(events, this.#gone.part(0, after, to)) : events;
  }

  /** Whether the first part of removed instances fits into the last part of present ones. */
  #isJoined(after: number): boolean {
    if (this.#puts.partsBehind(after) === 0 || this.#gone.partsBehind(after) === 0) return false;
    return this.#puts.lastPartBytes + this.#gone.firstPartBytes(after) <= this.#partBytesMax;
  }
}
