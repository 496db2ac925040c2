import { assert } from '../base/assert.ts';
import { tablesLevel } from '../base/feature-levels.ts';
import type { StateParts } from './apply-turn.ts';
import { historyPlaceAt, instanceKey } from './keys.ts';
import { isInstanceIdAt, standsAt } from './loaded-names.ts';
import { LoadedView } from './loaded-view.ts';
import type { ServiceArena } from './service-arena.ts';
import type { InstanceName } from './types.ts';

/**
 * Loads instances and their history, which are most of a large state. The first record of a service, and of the
 * history, begins a run. Those that continue it are read where they lie: strings and objects would be most of the cost.
 */
export class BulkLoader {
  readonly #parts: StateParts;
  readonly #view = new LoadedView();
  /** What the last record belongs to. Undefined: neither a service nor the history. */
  #run: ServiceArena | 'history' | undefined;
  /** Of the keys of that service. Made for its second instance. */
  #prefix: Uint8Array | undefined;

  constructor(parts: StateParts) {
    this.#parts = parts;
  }

  instance(name: InstanceName, view: Uint8Array): void {
    this.#checkView(view, 0, view.length);
    const arena = this.#parts.catalog.obtain(name.namespace, name.service);
    arena.append(name.id, view);
    this.#enter(arena);
    this.#run = arena;
    this.#prefix = undefined;
  }

  history(revision: number, index: number, record: Uint8Array): void {
    const { counters, history } = this.#parts;
    history.load(revision, index, record, counters.featureLevel >= tablesLevel);
    this.#run = 'history';
  }

  /** Loads a packed record if it continues the run. False: it has loaded nothing, and the run is over. */
  continues(bytes: Buffer, keyAt: number, valueAt: number, end: number): boolean {
    const run = this.#run;
    if (run === 'history') {
      const place = historyPlaceAt(bytes, keyAt, valueAt);
      const record = new Uint8Array(bytes.buffer, bytes.byteOffset + valueAt, end - valueAt);
      if (place !== undefined) this.history(place.revision, place.index, record);
      else this.#run = undefined;
    } else if (run !== undefined) {
      this.#prefix ??= Buffer.from(instanceKey(run.namespace, run.service, ''), 'latin1');
      const idAt = keyAt + this.#prefix.length;
      if (isInstanceIdAt(bytes, idAt, valueAt) && standsAt(this.#prefix, bytes, keyAt)) {
        this.#checkView(bytes, valueAt, end);
        run.appendJoined(bytes, idAt, valueAt, end);
        this.#enter(run);
      } else this.#run = undefined;
    }
    return this.#run !== undefined;
  }

  #checkView(bytes: Uint8Array, start: number, end: number): void {
    this.#view.check(bytes, start, end);
    assert(this.#view.modifyRevision <= this.#parts.counters.revision, 'instance from the future');
  }

  /** The instance whose view was checked last is now the last one of its arena. */
  #enter(arena: ServiceArena): void {
    const { leaseId, modifyRevision } = this.#view;
    this.#parts.catalog.countLoaded(arena, modifyRevision);
    if (leaseId !== 0) this.#parts.leases.attachLoaded(leaseId, arena);
  }
}
