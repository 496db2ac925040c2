import { assertEqual } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { decodeFeatureLevel, isFeatureLevelData, isSystemData } from '../../raft/system-entries.ts';
import type { Entry } from '../../raft/types.ts';
import type { AppliedEntry, Registry } from '../../state-machine/interfaces.ts';
import type { ApplyOutcome, ChangeEvent, SessionChange } from '../../state-machine/types.ts';

const noCommands = new Uint8Array(0);

/** The usual time for applying in one turn of the event loop, ms. The rest follows in the next turn. */
const sliceMs = 8;
/**
 * While entries wait, a slice may take half as long as the rest of the turn, up to this time. Otherwise a member that
 * is busy with calls would never catch up, and its calls would time out.
 */
const busySliceMsMax = 100;
/**
 * Once an entry has waited this long, as after a restart, a slice may take four times as long as the rest of the turn.
 * Consistent reads wait for these entries anyway, and fewer turns leave more time to apply them.
 */
const overdueMs = 1_000;

export interface ApplyLoopOptions {
  readonly clock: Clock;
  /** A longer turn counts as a stall, so overdue entries extend a slice to at most half of it. Default: no limit. */
  readonly stallMs?: number;
  /** After each entry, in order. */
  readonly onEntry: (entry: Entry, outcome: ApplyOutcome) => void;
  /** After each slice of entries, with its changes. */
  readonly onSlice: (events: readonly ChangeEvent[], sessions: readonly SessionChange[]) => void;
  readonly onReplaced: (state: Registry) => void;
  /** False: this entry and all later ones must wait until `resume`. */
  readonly mayApply: (next: Entry) => boolean;
  /** Default: applies the entry unchanged. */
  readonly apply?: (state: Registry, entry: Entry) => ApplyOutcome;
  readonly onFatal: (error: unknown) => void;
}

type Item = { readonly kind: 'entry'; readonly entry: Entry; readonly queuedMs: number } | { readonly kind: 'replace' };

/**
 * Applies committed entries in order, in slices, so that no turn of the event loop takes long. An installed snapshot
 * keeps its place in the order: later entries wait until its state is loaded.
 */
export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  #state: Registry;
  #queue: (Item | undefined)[] = [];
  #head = 0;
  #scheduled = false;
  #loading = false;
  #stopped = false;
  /** Entries wait until the lost state is restored. */
  #held = false;
  /** The restored state has all entries up to here. */
  #coveredTo = 0;

  constructor(state: Registry, options: ApplyLoopOptions) {
    this.#state = state;
    this.#options = options;
  }

  /** The number of entries that wait. */
  get backlog(): number {
    return this.#queue.length - this.#head;
  }

  /** Adds committed entries, and applies a first slice at once. */
  push(entries: readonly Entry[]): void {
    const queuedMs = this.#options.clock.monotonicMs();
    for (const entry of entries)
      if (entry.index > this.#coveredTo) this.#queue.push({ kind: 'entry', entry, queuedMs });
    if (!this.#scheduled) this.#run();
  }

  /**
   * Replaces the state by the one that `load` returns, which has all waiting entries. They are dropped instead of
   * applied: if too much is unflushed, they could never be applied, since nothing is flushed while the state is
   * replaced.
   */
  replace(load: () => Promise<Registry>): void {
    this.#queue = this.#queue.slice(this.#head).filter((item) => item?.kind === 'replace');
    this.#head = 0;
    this.#queue.push({ kind: 'replace' });
    this.#loads.push(load);
    this.#held = false;
    if (!this.#scheduled) this.#run();
  }

  /** Applies nothing until `restore` or `replace`, unless a new state is already loading. */
  hold(): void {
    this.#held = !this.#loading && this.#loads.length === 0;
  }

  /** Replaces a lost state by the one that `load` returns. It has all entries up to `index`. */
  restore(index: number, load: () => Promise<Registry>): void {
    const rest = this.#queue.slice(this.#head).filter((item) => item?.kind === 'entry' && item.entry.index > index);
    this.#coveredTo = index;
    this.replace(load);
    this.#queue.push(...rest);
  }

  /** Continues after `mayApply` has returned false. */
  resume(): void {
    if (!this.#scheduled) this.#run();
  }

  stop(): void {
    this.#stopped = true;
  }

  readonly #loads: (() => Promise<Registry>)[] = [];

  #run(budgetMs: number = sliceMs): void {
    if (this.#stopped || this.#loading || this.#held) return;
    try {
      this.#slice(budgetMs);
    } catch (error) {
      this.#stopped = true;
      this.#options.onFatal(error);
    }
  }

  #slice(budgetMs: number): void {
    const startMs = this.#options.clock.monotonicMs();
    const events: ChangeEvent[] = [];
    const sessions: SessionChange[] = [];
    let applied = false;
    for (;;) {
      const item = this.#queue[this.#head];
      if (item === undefined) break;
      if (item.kind === 'replace') {
        this.#take();
        if (applied) this.#options.onSlice(events, sessions);
        this.#load();
        return;
      }
      if (!this.#options.mayApply(item.entry)) break;
      this.#take();
      this.#apply(item.entry, events, sessions);
      applied = true;
      if (this.#options.clock.monotonicMs() - startMs > budgetMs) break;
    }
    if (applied) this.#options.onSlice(events, sessions);
    const next = this.#queue[this.#head];
    if (next !== undefined && (next.kind === 'replace' || this.#options.mayApply(next.entry))) this.#schedule();
  }

  #apply(entry: Entry, events: ChangeEvent[], sessions: SessionChange[]): void {
    assertEqual(entry.index, this.#state.position.index + 1, 'index of the next entry to apply');
    const { apply } = this.#options;
    const outcome = apply === undefined ? this.#state.apply(forState(entry)) : apply(this.#state, entry);
    for (const event of outcome.events) events.push(event);
    for (const change of outcome.sessions) sessions.push(change);
    this.#options.onEntry(entry, outcome);
  }

  #load(): void {
    const load = this.#loads.shift();
    if (load === undefined) return;
    this.#loading = true;
    load().then(
      (state) => {
        this.#loading = false;
        if (this.#stopped) return;
        this.#state = state;
        this.#options.onReplaced(state);
        this.#schedule();
      },
      (error: unknown) => {
        this.#stopped = true;
        this.#options.onFatal(error);
      },
    );
  }

  #take(): void {
    // Entries can be large, and the queue does not empty while the member catches up.
    this.#queue[this.#head++] = undefined;
    if (this.#head === this.#queue.length) {
      this.#queue = [];
      this.#head = 0;
      return;
    }
    if (this.#head > 1_024 && this.#head * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
  }

  #schedule(): void {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    const { clock } = this.#options;
    const pausedMs = clock.monotonicMs();
    clock.nextTurn(() => {
      this.#scheduled = false;
      this.#run(this.#budgetMs(clock.monotonicMs() - pausedMs));
    });
  }

  /** @param restMs The time that the rest of the turn took. */
  #budgetMs(restMs: number): number {
    const { clock, stallMs = Infinity } = this.#options;
    const next = this.#queue[this.#head];
    const isOverdue = next?.kind === 'entry' && clock.monotonicMs() - next.queuedMs >= overdueMs;
    const catchUpMs = isOverdue ? Math.min(restMs * 4, stallMs / 2) : 0;
    return Math.min(Math.max(sliceMs, restMs / 2, catchUpMs), busySliceMsMax);
  }
}

/** Converts an entry for the state. A system entry has no commands, and at most a feature level. */
export function forState(entry: Entry): AppliedEntry {
  const { index, term, data } = entry;
  if (!isSystemData(data)) return entry;
  const empty = { index, term, data: noCommands };
  return isFeatureLevelData(data) ? { ...empty, featureLevel: decodeFeatureLevel(data) } : empty;
}
