import type { Clock } from '../base/clock.ts';
import { pause } from '../client/connection/backoff.ts';
import type { Copy, Source, Target } from './connector.ts';
import { Differences, type Orphans, stuckText } from './differences.ts';
import { DelayedRemovals } from './delayed-removals.ts';
import { mapConcurrently } from './map-concurrently.ts';
import type { ServiceNames } from './names.ts';
import type { Owner } from './owner.ts';
import { problemOf, retryMs, SourceReader } from './source-reader.ts';
import type { Direction, DirectionStatus } from '../domain/sync-status.ts';

/** One direction between Rollcall and another registry. */
export interface SyncDirection {
  readonly direction: Direction;
  readonly source: Source;
  readonly target: Target;
  readonly names: ServiceNames;
}

export interface MirrorOptions extends SyncDirection {
  readonly clock: Clock;
  /** The delay for suspicious removals. */
  readonly waitMs: number;
  /** How long the target's callers may still use a withdrawn copy. */
  readonly drainDelayMs: number;
  /** Warnings about the connection. */
  readonly warnings: () => readonly string[];
  readonly owner: Owner;
  /** The status written by the previous process. */
  readonly before: DirectionStatus | undefined;
  readonly onChanged: (written: readonly Copy[], removed: readonly Copy[]) => void;
  /** May change the copies. Nothing is written until it resolves. */
  readonly onMemberStop?: (() => Promise<void>) | undefined;
}

export const mirrorTimes = {
  /** The target is reread this often, since other clients may change or remove copies. */
  rereadTargetMs: 60_000,
  tickMs: 1_000,
} as const;

const namedServicesMax = 200;
const namedLeftOutMax = 50;
const warningsMax = 20;
const textUnitsMax = 300;
/** The maximum number of `hasOthers` queries per step. */
const queriesMax = 100;

/** Keeps the copies in a target equal to the originals in a source. */
export class Mirror {
  readonly #options: MirrorOptions;
  readonly #differences: Differences;
  readonly #held: DelayedRemovals;
  readonly #reader: SourceReader;
  /** Ends the pause between two rounds. */
  #wake = new AbortController();
  /** Ends the target's `untilChanged`. */
  #targetWatch = new AbortController();
  /** By the monotonic clock. */
  readonly #dueMs = { read: 0, renewal: 0, retry: 0 };
  /** Acknowledges the newest update that is not yet fully applied to the target. */
  #acknowledge: (() => void) | undefined;
  /** Acknowledgements of applied updates, keyed by the time at which the target's callers will have seen them. */
  readonly #delayed = new Map<number, () => void>();
  #withdrawn = { count: 0, knownMs: 0 };
  #sourceWarnings: readonly string[] = [];
  #notes: readonly string[] = [];
  /** The time of the last update; undefined before the first list. */
  #updatedMs: number | undefined;
  #isAfterRestart = false;
  #hasRead = false;
  /** The last successful read has found no copy of another cluster. */
  #isOwner = false;
  #currentMs: number;
  #failures = 0;
  #targetProblem = '';

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#differences = new Differences(options.names, options.target);
    this.#held = new DelayedRemovals(options.waitMs);
    this.#reader = new SourceReader(options.source, options.clock, () => this.#wake.abort());
    // The previous process may have withdrawn a copy just before it stopped.
    if (options.before !== undefined) this.#withdrawn.count = -1;
    this.#currentMs = options.before?.currentMs ?? 0;
  }

  get status(): DirectionStatus {
    const { before, clock, direction } = this.#options;
    const { copies, leftOut, services } = this.#differences;
    const short = (text: string): string => text.slice(0, textUnitsMax);
    const counts = {
      copies,
      services: services.length,
      serviceNames: services.slice(0, namedServicesMax).map(short),
      leftOut: leftOut.length,
      leftOutInstances: leftOut
        .slice(0, namedLeftOutMax)
        .map(({ id, reason, service }) => ({ service: short(service), id: short(id), reason: short(reason) })),
    };
    const problem = this.#reader.problem || this.#targetProblem;
    return {
      ...(this.#hasRead ? counts : (before ?? counts)),
      direction,
      currentMs: this.#currentMs,
      problem,
      warnings: this.#warnings().slice(0, warningsMax).map(short),
      notes: this.#notes.slice(0, warningsMax).map(short),
      // Nothing is removed while there is a problem.
      waiting: problem === '' ? this.#held.waiting(clock.wallMs() - clock.monotonicMs()) : [],
    };
  }

  /** Retries after each failure. Resolves when the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const reading = this.#reader.run(signal);
    const stop = (): void => this.#wake.abort();
    signal.addEventListener('abort', stop);
    const { clock, onMemberStop, source } = this.#options;
    while (!signal.aborted) {
      this.#wake = new AbortController();
      if (source.takeMemberStop?.() === true && onMemberStop !== undefined) {
        await onMemberStop();
        this.#dueMs.read = 0;
        continue;
      }
      this.#takeUpdate();
      if (clock.monotonicMs() >= this.#dueMs.retry) await this.#round(signal);
      for (const [dueMs, acknowledge] of this.#delayed)
        if (dueMs <= clock.monotonicMs() && this.#delayed.delete(dueMs)) acknowledge();
      await pause(clock, mirrorTimes.tickMs, this.#wake.signal);
    }
    signal.removeEventListener('abort', stop);
    this.#targetWatch.abort();
    await reading;
  }

  #warnings(): readonly string[] {
    const { target, warnings } = this.#options;
    const isExplained = this.#updatedMs === undefined || this.#sourceWarnings.length > 0;
    return [
      ...warnings(),
      ...this.#differences.stuck.map(stuckText),
      ...(isExplained ? this.#sourceWarnings : this.#differences.notFound),
      ...(target.warnings ?? []),
    ];
  }

  #takeUpdate(): void {
    const update = this.#reader.take();
    if (update === undefined) return;
    this.#differences.take(update);
    this.#isAfterRestart ||= update.kind === 'list-after-restart';
    this.#sourceWarnings = update.warnings ?? (update.kind === 'events' ? this.#sourceWarnings : []);
    this.#notes = update.notes ?? [];
    this.#acknowledge = update.acknowledge;
    this.#updatedMs = this.#options.clock.wallMs();
  }

  /**
   * Unless addresses are reused, it writes before it removes, so that callers always have an instance. Without a current
   * source list, it only keeps the copies alive.
   */
  async #round(signal: AbortSignal): Promise<void> {
    const { clock, source, target } = this.#options;
    const updatedMs = this.#reader.problem === '' ? this.#updatedMs : undefined;
    if (updatedMs === undefined && target.renewal === undefined) return;
    const apply = async (): Promise<void> => {
      await this.#renew(signal);
      const changed = this.#differences.toWrite();
      if (updatedMs !== undefined && source.reusesAddresses) await this.#remove(signal);
      await this.#write(changed, signal);
      if (updatedMs !== undefined) await this.#remove(signal);
    };
    try {
      try {
        if (clock.monotonicMs() >= this.#dueMs.read) await this.#readTarget(signal);
      } catch (error) {
        // A registry that cannot list may still accept changes, and would otherwise lose the copies.
        if (this.#isOwner && target.renewal !== undefined) await apply().catch(() => undefined);
        throw error;
      }
      await apply();
      if (updatedMs !== undefined) {
        this.#scheduleAcknowledgement();
        this.#currentMs = updatedMs;
      }
      [this.#failures, this.#targetProblem] = [0, ''];
    } catch (error) {
      if (!signal.aborted) this.#targetProblem = problemOf(error);
      // Some changes may have been made, and some of them may be withdrawals.
      this.#dueMs.read = 0;
      this.#withdrawn.count = -1;
      this.#dueMs.retry = clock.monotonicMs() + retryMs(++this.#failures);
    }
  }

  async #readTarget(signal: AbortSignal): Promise<void> {
    const { clock, owner, target } = this.#options;
    this.#targetWatch.abort();
    const copies = await target.read(signal);
    this.#isOwner = false;
    // The instances of a cluster that replaces another one may not have registered yet.
    if (owner.check(copies)) this.#isAfterRestart = true;
    this.#isOwner = true;
    this.#differences.read(copies, owner.cluster);
    this.#hasRead = true;
    // The read may have waited for the target, and an outdated list must not be written.
    if (this.#options.source.reusesAddresses) this.#takeUpdate();
    const readMs = clock.monotonicMs();
    this.#dueMs.read = readMs + mirrorTimes.rereadTargetMs;
    const { signal: ended } = (this.#targetWatch = new AbortController());
    const reread = (): void => {
      if (ended.aborted) return;
      this.#dueMs.read = Math.min(this.#dueMs.read, readMs + mirrorTimes.tickMs);
      this.#wake.abort();
    };
    // If the watch has failed, the read reports the cause.
    void target.untilChanged?.(ended).then(reread, reread);
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const { clock, target } = this.#options;
    const nowMs = clock.monotonicMs();
    if (target.renewal === undefined || nowMs < this.#dueMs.renewal) return;
    this.#differences.forgotten(await target.renewal.renew(this.#differences.present, signal));
    this.#dueMs.renewal = nowMs + target.renewal.everyMs;
  }

  async #write(changed: readonly Copy[], signal: AbortSignal): Promise<void> {
    const { onChanged, target } = this.#options;
    if (changed.length > 0) onChanged(this.#differences.written(changed, await target.write(changed, signal)), []);
  }

  async #remove(signal: AbortSignal): Promise<void> {
    const { clock, onChanged, target } = this.#options;
    const orphans = this.#differences.orphans();
    const due = this.#held.due(orphans, {
      servedByOthers: await this.#servedByOthers(orphans, signal),
      nowMs: clock.monotonicMs(),
      copies: this.#differences.copies,
      isAfterRestart: this.#isAfterRestart,
    });
    this.#isAfterRestart = false;
    if (due.length > 0) onChanged([], this.#differences.removed(due, await target.remove(due, signal)));
  }

  /** A drain waits for this acknowledgement. Further changes do not. */
  #scheduleAcknowledgement(): void {
    const { clock, drainDelayMs, target } = this.#options;
    const { stuck, withdrawals: count } = this.#differences;
    if (count !== this.#withdrawn.count) this.#withdrawn = { count, knownMs: clock.monotonicMs() + drainDelayMs };
    if (this.#acknowledge === undefined || target.mayHideCopies || stuck.some(({ copy }) => copy.isCallable)) return;
    this.#delayed.set(this.#withdrawn.knownMs, this.#acknowledge);
    this.#acknowledge = undefined;
  }

  async #servedByOthers(orphans: readonly Orphans[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { target } = this.#options;
    const unserved = orphans.filter(({ isServed, missing }) => !isServed && missing.length > 0).slice(0, queriesMax);
    const served = await mapConcurrently(unserved, async ({ service }) =>
      (await target.hasOthers?.(service, signal)) === true ? [service] : [],
    );
    return new Set(served.flat());
  }
}
