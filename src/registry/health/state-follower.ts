import type { Clock } from '../../base/clock.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { StoredCondition } from '../../core/state-machine/codecs/condition-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import { storedConditionOf } from '../../core/state-machine/codecs/view-codec.ts';
import { walkServices, walkViews } from '../../core/state-machine/walk-state.ts';
import { nameOf } from '../../core/watch/view-reader.ts';
import { mayHaveCheck } from './check.ts';

/** Tracks a subset of the instances, such as those that are checked or drained. */
export interface InstanceReader {
  /** @param isNews It changed just now; otherwise it was found in the state. */
  put(name: InstanceName, view: Uint8Array, condition: StoredCondition | undefined, isNews: boolean): void;
  /** The instance was removed, or is not in the subset. */
  gone?(name: InstanceName): void;
  /** The state was replaced: a rescan puts each instance again, interleaved with live changes. */
  rereads?(): void;
  /** The rescan is complete: any instance that it did not put is gone. */
  hasReread?(): void;
}

export interface StateFollowerOptions {
  readonly replica: Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>;
  readonly clock: Clock;
  readonly readers: readonly InstanceReader[];
  /** Which instances the readers track, besides those with a condition. Default: those with a check. */
  readonly isOfInterest?: (view: Uint8Array) => boolean;
}

/** Instances and services that are read in one turn of the event loop: about 1 ms. */
const readPerTurnMax = 1_000;

/** Feeds instances to the readers: first a scan of the state, then each change. */
export class StateFollower {
  readonly #options: StateFollowerOptions;
  /** The scan in progress. */
  #reading: Iterator<number> | undefined;

  constructor(options: StateFollowerOptions) {
    this.#options = options;
    const { readers, replica } = options;
    replica.onApplied(({ events }) => {
      for (const event of events) {
        if (event.kind === 'put' && this.#put(() => event.name, event.view, true)) continue;
        for (const reader of readers) reader.gone?.(event.name);
      }
    });
    // A member calls this at its start too.
    replica.onReplaced(() => this.read());
  }

  /** Returns false for an untracked instance. Most are untracked, so their names are not even decoded. */
  #put(nameOf: () => InstanceName, view: Uint8Array, isNews: boolean): boolean {
    const condition = storedConditionOf(view);
    const { isOfInterest = mayHaveCheck } = this.#options;
    if (condition === undefined && !isOfInterest(view)) return false;
    const name = nameOf();
    for (const reader of this.#options.readers) reader.put(name, view, condition, isNews);
    return true;
  }

  /** Reads the whole state. Call it once if the member has started before. */
  read(): void {
    for (const reader of this.#options.readers) reader.rereads?.();
    const isFirst = this.#reading === undefined;
    this.#reading = this.#pages();
    if (isFirst) this.#readSome();
  }

  #readSome(): void {
    for (let read = 0; read < readPerTurnMax;) {
      const page = this.#reading?.next();
      if (page?.done !== false) {
        this.#reading = undefined;
        for (const reader of this.#options.readers) reader.hasReread?.();
        return;
      }
      read += page.value;
    }
    this.#options.clock.nextTurn(() => this.#readSome());
  }

  /** Puts a page of instances at each step, and yields what it cost. A page is never left half read. */
  *#pages(): Generator<number, void, undefined> {
    const state = (): Registry => this.#options.replica.state;
    for (const { namespace, service } of walkServices(state, readPerTurnMax)) {
      for (const views of walkViews(state, { namespace, service }, readPerTurnMax)) {
        for (const view of views) this.#put(() => ({ namespace, service, id: nameOf(view).id }), view, false);
        yield 1 + views.length;
      }
    }
  }
}
