import type { Clock } from '../base/clock.ts';
import { pause } from '../client/connection/backoff.ts';
import { type Copy, type SourceUpdate, type Source, SyncError, type Target } from './connector.ts';
import { Differences, type Orphans } from './differences.ts';
import { DelayedRemovals } from './delayed-removals.ts';
import { mapConcurrently } from './map-concurrently.ts';
import type { ServiceNames } from './names.ts';
import type { Direction, DirectionStatus } from '../format/sync-status.ts';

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
  readonly owner: Owner;
  /** The status written by the previous process. */
  readonly before: DirectionStatus | undefined;
  readonly onChanged: (written: readonly Copy[], removed: readonly Copy[]) => void;
}

export const mirrorTimes = {
  /** Somebody may have changed or removed copies. */
  rereadTargetMs: 60_000,
  /** An event may have been lost. */
  relistSourceMs: 600_000,
  retryMs: 1_000,
  tickMs: 1_000,
} as const;

const namedServicesMax = 200;
const namedLeftOutMax = 50;
const textUnitsMax = 300;
/** The maximum number of `hasOthers` queries per step. */
const askedMax = 100;

/** Checks which cluster owns the copies, so that staging with production's config cannot remove production's. */
export class Owner {
  readonly #clusters: Set<string>;
  #takesOver: boolean;

  constructor(cluster: string, takesOver: boolean) {
    this.#clusters = new Set([cluster]);
    this.#takesOver = takesOver;
  }

  /** False once it has read the target. */
  get takesOver(): boolean {
    return this.#takesOver;
  }

  /** @returns True: some copies were taken over just now. @throws SyncError if another cluster has made one. */
  check(copies: readonly Copy[]): boolean {
    const others = new Set(copies.flatMap(({ cluster }) => cluster ?? []).filter((id) => !this.#clusters.has(id)));
    const [other] = others;
    if (other !== undefined && !this.#takesOver) {
      throw new SyncError(
        `the copies there belong to another cluster of Rollcall (${other}), so nothing was changed; ` +
          'give this registry another name, or add --take-over if this cluster replaces that one',
      );
    }
    // Only once: two clusters would take the copies from each other for ever.
    this.#takesOver = false;
    for (const id of others) this.#clusters.add(id);
    return other !== undefined;
  }
}

/** Keeps the copies in a target equal to the originals in a source. */
export class Mirror {
  readonly #options: MirrorOptions;
  readonly #differences: Differences;
  readonly #held: DelayedRemovals;
  #isAfterRestart = false;
  #hasRead = false;
  #currentMs: number;
  #problem = '';

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#differences = new Differences(options.names, options.target);
    this.#held = new DelayedRemovals(options.waitMs);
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
    return {
      ...(this.#hasRead ? counts : (before ?? counts)),
      direction,
      currentMs: this.#currentMs,
      problem: this.#problem,
      // Nothing is removed while there is a problem.
      waiting: this.#problem === '' ? this.#held.waiting(clock.wallMs() - clock.monotonicMs()) : [],
    };
  }

  /** Retries after each failure. Resolves when the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      const end = new AbortController();
      const stop = (): void => end.abort();
      signal.addEventListener('abort', stop);
      try {
        await this.#follow(end.signal);
      } catch (error) {
        if (!signal.aborted) this.#problem = error instanceof Error ? error.message : String(error);
      }
      signal.removeEventListener('abort', stop);
      end.abort();
      if (this.#problem !== '') await pause(clock, mirrorTimes.retryMs, signal);
    }
  }

  /** Returns when it is time for a new list. */
  async #follow(signal: AbortSignal): Promise<void> {
    const { clock, source } = this.#options;
    const stream = source.follow(signal)[Symbol.asyncIterator]();
    const hear = (): Promise<SourceUpdate> => {
      const heard = this.#next(stream, signal);
      // Avoids an unhandled rejection if the target fails first.
      heard.catch(() => undefined);
      return heard;
    };
    const relistMs = clock.monotonicMs() + mirrorTimes.relistSourceMs;
    let rereadMs = 0;
    let next = hear();
    // Nothing changes before the first complete list.
    let news: SourceUpdate | undefined = await next;
    for (;;) {
      if (news !== undefined) this.#differences.take(news);
      this.#isAfterRestart ||= news?.kind === 'list-after-restart';
      if (clock.monotonicMs() >= rereadMs) {
        await this.#readTarget(signal);
        rereadMs = clock.monotonicMs() + mirrorTimes.rereadTargetMs;
      }
      await this.#step(signal);
      if (news !== undefined) {
        this.#currentMs = clock.wallMs();
        this.#problem = '';
        if (clock.monotonicMs() >= relistMs) return;
        // Read on only now: this acknowledges a drain on a Rollcall watch, so the copy must already be drained.
        next = hear();
      }
      news = await this.#newsOrTick(next);
    }
  }

  async #next(stream: AsyncIterator<SourceUpdate>, signal: AbortSignal): Promise<SourceUpdate> {
    try {
      const result = await stream.next();
      if (result.done === true) throw new SyncError('the source has ended its answer');
      return result.value;
    } catch (error) {
      this.#isAfterRestart ||= !signal.aborted;
      throw error;
    }
  }

  #newsOrTick(next: Promise<SourceUpdate>): Promise<SourceUpdate | undefined> {
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.setTimer(mirrorTimes.tickMs, () => resolve(undefined));
      void next.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  async #readTarget(signal: AbortSignal): Promise<void> {
    const { owner, target } = this.#options;
    const copies = await target.read(signal);
    // The instances of a cluster that replaces another one may not have registered yet.
    if (owner.check(copies)) this.#isAfterRestart = true;
    this.#differences.read(copies);
    this.#hasRead = true;
  }

  /** Writes before it removes, so that callers always have an instance. */
  async #step(signal: AbortSignal): Promise<void> {
    const { clock, onChanged, target } = this.#options;
    const differences = this.#differences;
    const changed = differences.toWrite();
    const refusals = changed.length === 0 ? [] : await target.write(changed, signal);
    differences.written(changed, refusals);
    const orphans = differences.orphans();
    const due = this.#held.due(orphans, {
      servedByOthers: await this.#servedByOthers(orphans, signal),
      nowMs: clock.monotonicMs(),
      copies: differences.copies,
      isAfterRestart: this.#isAfterRestart,
    });
    this.#isAfterRestart = false;
    if (due.length > 0) await target.remove(due, signal);
    differences.removed(due);
    const refused = new Set(refusals.map(({ copy }) => copy));
    const written = changed.filter((copy) => !refused.has(copy));
    if (written.length + due.length > 0) onChanged(written, due);
  }

  async #servedByOthers(orphans: readonly Orphans[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { target } = this.#options;
    const asked = orphans.filter(({ areLast, missing }) => areLast && missing.length > 0).slice(0, askedMax);
    const answers = await mapConcurrently(asked, async ({ service }) =>
      (await target.hasOthers?.(service, signal)) === true ? [service] : [],
    );
    return new Set(answers.flat());
  }
}
