import { must } from '../../base/assert.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { ChangeLog } from './change-log.ts';
import type { CatchUpBatch, InstanceReader, BatchSubject } from './catch-up-batch.ts';
import { modifyRevisionOf } from './view-reader.ts';

/** Instances and services that one step reads. */
const chunkCountMax = 256;
const servicesAtOnceMax = 64;
/**
 * The cost of one instance besides its bytes, in bytes of work: when read in order, and when looked up alone (about 4
 * us).
 */
const nextWorkBytes = 64;
const lookWorkBytes = 1_024;
/** Memory of a key in the list of those to read. */
const listedKeyBytes = 16;

/** Reads all instances, service by service in the order of their names. */
export class SnapshotReader implements InstanceReader {
  readonly kind = 'all';
  readonly from = 0;
  readonly bytes = 0;
  readonly #subject: BatchSubject;
  #service = '';
  #id = '';
  #done = false;

  constructor(subject: BatchSubject) {
    this.#subject = subject;
  }

  get done(): boolean {
    return this.#done;
  }

  begin(): boolean {
    return true;
  }

  read(state: Registry, batch: CatchUpBatch, bytesMax: number): number {
    const { service } = this.#subject;
    if (service === '') return this.#readServices(state, batch, bytesMax);
    const { bytes, more } = this.#readService(state, batch, service, bytesMax);
    this.#done = !more;
    return bytes;
  }

  /** Continues with the present service, or reads several further ones. */
  #readServices(state: Registry, batch: CatchUpBatch, bytesMax: number): number {
    const { namespace, servicePrefix } = this.#subject;
    if (this.#id !== '') {
      const { bytes, more } = this.#readService(state, batch, this.#service, bytesMax);
      if (!more) this.#id = '';
      return bytes;
    }
    const { services, more } = state.services(namespace, servicePrefix, this.#service, servicesAtOnceMax);
    let looked = 0;
    for (const { service } of services) {
      this.#service = service;
      const read = this.#readService(state, batch, service, bytesMax);
      looked += read.bytes;
      if (read.more) return looked;
      this.#id = '';
      if (looked >= bytesMax) return looked;
    }
    if (!more) this.#done = true;
    return looked;
  }

  /** Reads some instances of a service. */
  #readService(
    state: Registry,
    batch: CatchUpBatch,
    service: string,
    bytesMax: number,
  ): { bytes: number; more: boolean } {
    const { namespace, matcher } = this.#subject;
    const { views, lastId, more } = state.views(namespace, service, this.#id, chunkCountMax, bytesMax);
    let bytes = 0;
    for (const view of views) {
      bytes += view.length + nextWorkBytes;
      if (matcher.matches(view)) batch.add(modifyRevisionOf(view), view);
    }
    this.#id = lastId;
    return { bytes, more };
  }
}

/** Reads the present state of the instances that a change log names. */
export class ChangesReader implements InstanceReader {
  readonly kind = 'changes';
  readonly #subject: BatchSubject;
  /** Only until the reader begins. */
  #log: ChangeLog | undefined;
  #from: number;
  #keys: string[] = [];
  #revisions: number[] = [];
  #at = 0;
  #begun = false;

  constructor(subject: BatchSubject, log: ChangeLog, from: number) {
    this.#subject = subject;
    this.#log = log;
    this.#from = from;
  }

  get done(): boolean {
    return this.#begun && this.#at === this.#keys.length;
  }

  get from(): number {
    return this.#from;
  }

  get bytes(): number {
    return this.#keys.length * listedKeyBytes;
  }

  /** Extends the batch to an earlier revision. Only before the reader begins. */
  include(from: number): void {
    if (from < this.#from) this.#from = from;
  }

  begin(): boolean {
    const log = must(this.#log, 'log of changes that are not read yet');
    this.#log = undefined;
    if (log.users.size === 0 || log.since > this.#from) return false;
    const { service, servicePrefix } = this.#subject;
    const prefix = service === '' ? servicePrefix : '';
    let changes = log.behind(this.#from, prefix);
    // Other watches may soon ask for slightly older changes. One batch serves all if it has at most twice the keys.
    if (log.size <= 2 * changes.keys.length && log.since < this.#from) {
      this.#from = log.since;
      changes = log.behind(this.#from, prefix);
    }
    this.#keys = changes.keys;
    this.#revisions = changes.revisions;
    this.#begun = true;
    return true;
  }

  read(state: Registry, batch: CatchUpBatch, bytesMax: number): number {
    const end = Math.min(this.#keys.length, this.#at + chunkCountMax);
    let bytes = 0;
    for (; this.#at < end && bytes < bytesMax; this.#at++) {
      const key = must(this.#keys[this.#at], 'changed key');
      bytes += lookWorkBytes + this.#readOne(state, batch, key, must(this.#revisions[this.#at], 'its revision'));
    }
    if (this.done) {
      // The batch outlives the reader's list.
      this.#keys = [];
      this.#revisions = [];
      this.#at = 0;
    }
    return bytes;
  }

  #readOne(state: Registry, batch: CatchUpBatch, key: string, revision: number): number {
    const { namespace, matcher } = this.#subject;
    // The name of a service has no slash.
    const slash = this.#subject.service === '' ? key.indexOf('/') : -1;
    const service = slash < 0 ? this.#subject.service : key.slice(0, slash);
    const id = slash < 0 ? key : key.slice(slash + 1);
    const view = state.view(namespace, service, id);
    if (view === undefined) {
      batch.addGone(revision, 'delete', { namespace, service, id });
      return 0;
    }
    // If the instance has changed since, the hub will still process that change, and the batch corrects it.
    if (matcher.matches(view)) batch.add(revision, view);
    else batch.addGone(revision, 'leaves', { namespace, service, id });
    return view.length;
  }
}
