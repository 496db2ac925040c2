import type { Clock } from '../../base/clock.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { StoredCondition } from '../../core/state-machine/codecs/condition-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import { storedConditionOf } from '../../core/state-machine/codecs/view-codec.ts';
import { walkServices, walkViews } from '../../core/state-machine/walk-state.ts';
import { nameOf } from '../../core/watch/view-reader.ts';
import { mayHaveCheck } from './check.ts';

/** Keeps something of some instances, such as those that are checked, or that operators have taken out. */
export interface InstanceReader {
  /** @param isNews It changed just now; otherwise it was found in the state. */
  put(name: InstanceName, view: Uint8Array, condition: StoredCondition | undefined, isNews: boolean): void;
  /** It was removed, or is none of these. */
  gone?(name: InstanceName): void;
  /** The state was replaced: each of them in it is put again, between changes of others. */
  rereads?(): void;
  /** All were put: what was not is gone. */
  hasReread?(): void;
}

export interface StateFollowerOptions {
  readonly replica: Pick<Replica, 'state' | 'onApplied' | 'onReplaced'>;
  readonly clock: Clock;
  readonly readers: readonly InstanceReader[];
  /** Which instances the readers keep something of, besides those with a condition. Default: those with a check. */
  readonly isOfInterest?: (view: Uint8Array) => boolean;
}

/** Instances and services that are read in one turn of the event loop: about 1 ms. */
const readPerTurnMax = 1_000;

/** Gives these instances to those who keep something of them: first what is in the state, then each change. */
export class StateFollower {
  readonly #options: StateFollowerOptions;
  /** Of the state that is read now. */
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

  /** False: it is of no interest. Most are, so their names are not even read. */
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
    for (let read = 0; read < readPerTurnMax; ) {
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
