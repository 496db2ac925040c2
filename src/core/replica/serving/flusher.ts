import { assertEqual } from '../../../base/assert.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { LogBase } from '../../raft/types.ts';
import type { FrozenChanges, Registry } from '../../state-machine/interfaces.ts';
import { isDiskFullError } from '../../storage/disk/disk-space.ts';
import type { StateCheckpoint, StateStore } from '../../storage/state/state-store.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';

/** If compaction is blocked, the log may grow to this many times `logKeepBytes`. */
const blockedLogFactor = 16;
/** After this time, a flush counts as hung, ms. */
const hungMs = 60_000;

export interface FlusherOptions {
  readonly clock: Clock;
  readonly log: Pick<ConsensusPort, 'durableIndex' | 'keptBytes' | 'compactable' | 'compact'>;
  /** How long changes are collected before they are written. */
  readonly flushIntervalMs: number;
  /** A snapshot in transfer, or a kept startup cache, needs the entries after this index. Otherwise Infinity. */
  readonly neededFrom: () => number;
  /** Bytes of log kept for slow followers. The log is compacted when it has twice as many. */
  readonly logKeepBytes: number;
  /** Returns false if the work must wait for free disk space. Default: always true. */
  readonly hasCapacity?: (work: 'flush' | 'cut') => Promise<boolean>;
  /** Reopens the store after a flush failed with ENOSPC. */
  readonly reopen: () => Promise<StateStore>;
  /** The last applied entry. */
  readonly applied: () => LogBase;
  readonly onFlushed: (flushedIndex: number, keys: number, ms: number) => void;
  readonly onCompacted: (index: number) => void;
  readonly onFatal: (error: unknown) => void;
}

/**
 * Writes the changed keys of the state to the store, then drops the log that they cover. The order matters: sync the
 * flush, then the directory of the store, then the log checkpoint, then remove segments. Nothing is flushed beyond the
 * durable log of this member.
 */
export class Flusher {
  readonly #options: FlusherOptions;
  #state: Registry;
  #store: StateStore;
  /** The changes being flushed. They are kept for a retry after ENOSPC. */
  #unwritten: { readonly frozen: FrozenChanges; readonly checkpoint: StateCheckpoint } | undefined;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #paused = false;
  #stopped = false;
  /**
   * The flushed index at the last compaction. Only whole segments are removed, so compacting again at the same index
   * would only cause writes.
   */
  #compactedAtIndex = -1;

  constructor(state: Registry, store: StateStore, options: FlusherOptions) {
    this.#state = state;
    this.#store = store;
    this.#options = options;
  }

  get flushedIndex(): number {
    return this.#store.checkpoint.index;
  }

  start(): void {
    this.#arm();
  }

  /** Flushes as much as possible, after the running flush. */
  async flushNow(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    await this.#run();
  }

  /** Starts no flush until `resumeWith`. A running one continues. */
  hold(): void {
    this.#paused = true;
  }

  /** Like `hold`, but also waits for the running flush. */
  async pause(): Promise<void> {
    this.hold();
    while (this.#running !== undefined) await this.#running;
  }

  resumeWith(state: Registry, store: StateStore): void {
    this.#state = state;
    this.#store = store;
    this.#unwritten = undefined;
    this.#paused = false;
    this.#compactedAtIndex = -1;
    this.changed();
  }

  /** Flushes everything that is durable, for the last time. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    if (!this.#paused) await this.flushNow();
    this.#stopped = true;
    while (this.#running !== undefined) await this.#running;
  }

  /** Called after entries were applied. Without changes, no timer runs. */
  changed(): void {
    if (this.#timer === undefined) this.#arm();
  }

  #arm(): void {
    if (this.#stopped) return;
    this.#timer = this.#options.clock.setTimer(this.#options.flushIntervalMs, () => {
      this.#run().then(
        () => {
          this.#timer = undefined;
          if (this.#isBehind) this.#arm();
        },
        (error: unknown) => this.#options.onFatal(error),
      );
    });
  }

  /** There is more to flush or compact: the disk or a peer was slow, or a snapshot was arriving. */
  get #isBehind(): boolean {
    return this.#paused || this.#state.position.index > this.#store.checkpoint.index || this.#isLogLong;
  }

  get #isLogLong(): boolean {
    const { log, logKeepBytes } = this.#options;
    return log.keptBytes >= logKeepBytes * 2 && this.#compactedAtIndex !== this.#store.checkpoint.index;
  }

  async #run(): Promise<void> {
    if (this.#running !== undefined || this.#paused || this.#stopped) return;
    this.#running = this.#flush();
    try {
      await this.#running;
    } finally {
      this.#running = undefined;
    }
  }

  async #flush(): Promise<void> {
    // The state may have been replaced meanwhile.
    if (this.#isFlushDue && (await this.#hasCapacity('flush')) && !this.#paused) await this.#write();
    // Not while a snapshot is installed: the log will restart after it.
    if (!this.#paused && this.#unwritten === undefined) await this.#compact();
  }

  get #isFlushDue(): boolean {
    const { index } = this.#state.position;
    return index > this.#store.checkpoint.index && index <= this.#options.log.durableIndex;
  }

  async #hasCapacity(work: 'flush' | 'cut'): Promise<boolean> {
    return (await this.#options.hasCapacity?.(work)) !== false;
  }

  async #write(): Promise<void> {
    const startMs = this.#options.clock.monotonicMs();
    const isAgain = this.#unwritten !== undefined;
    this.#unwritten ??= this.#freeze();
    const { frozen, checkpoint } = this.#unwritten;
    const hung = this.#watchHung();
    try {
      if (isAgain) this.#store = await this.#options.reopen();
      // The flush that reported ENOSPC may have been written after all.
      if (this.#store.checkpoint.index < checkpoint.index) await this.#store.flush(frozen.changes(), checkpoint);
    } catch (error) {
      // Another writer may have used up the space since it was measured.
      if (isDiskFullError(error)) return;
      throw error;
    } finally {
      hung.cancel();
    }
    this.#unwritten = undefined;
    const { keys } = frozen;
    this.#state.releaseFrozen();
    this.#options.onFlushed(checkpoint.index, keys, this.#options.clock.monotonicMs() - startMs);
  }

  #freeze(): { readonly frozen: FrozenChanges; readonly checkpoint: StateCheckpoint } {
    const frozen = this.#state.freeze();
    const { index, term, revision } = frozen.position;
    const applied = this.#options.applied();
    assertEqual(index, applied.index, 'index of the state to flush');
    assertEqual(term, applied.term, `term of the state at index ${index}`);
    return { frozen, checkpoint: { index, term, prefixHash: applied.hash, revision, stateHash: frozen.stateHash } };
  }

  /**
   * Ends the member if a flush hangs while the log grows, before the disk is full. Nothing can be compacted during a
   * flush.
   */
  #watchHung(): Timer {
    const { clock, log, logKeepBytes, onFatal } = this.#options;
    const check = (): void => {
      if (log.keptBytes >= logKeepBytes * blockedLogFactor) {
        onFatal(new StorageError('io', 'state', `does not take a flush for ${hungMs / 1_000} s, while the log grows`));
      } else {
        timer = clock.setTimer(hungMs, check);
      }
    };
    let timer = clock.setTimer(hungMs, check);
    return { cancel: () => timer.cancel() };
  }

  async #compact(): Promise<void> {
    // Compaction frees space, but needs a little first.
    if (!this.#isLogLong || !(await this.#hasCapacity('cut')) || this.#paused) return;
    const { log, logKeepBytes } = this.#options;
    const flushedIndex = this.#store.checkpoint.index;
    // Sending another snapshot is better than letting the log grow without limit.
    const isFar = log.keptBytes >= logKeepBytes * blockedLogFactor;
    // The leader may have sent a state that is ahead of this member's log.
    const covered = Math.min(flushedIndex, log.durableIndex);
    const upto = isFar ? covered : Math.min(covered, this.#options.neededFrom());
    this.#compactedAtIndex = flushedIndex;
    // The log counts bytes on disk, the core bytes of entries. A share is valid for both.
    const base = await log.compactable(logKeepBytes / log.keptBytes, upto);
    // Meanwhile a snapshot may be arriving, after which the log restarts.
    if (base === undefined || this.#paused) return;
    // LevelDB does not sync the directory after creating files. Without that, a power loss could undo the flush after
    // its log was dropped.
    await this.#store.syncDirectory();
    if (this.#paused) return;
    await log.compact(base);
    this.#options.onCompacted(base.index);
  }
}
