import type { Entry, LogBase, MemberId, SoftState } from '../../raft/types.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import type { ApplyOutcome } from '../../state-machine/types.ts';
import type { Forwarder } from '../forwarding/forwarder.ts';
import { baseOf } from '../recovery.ts';
import { unverifiedIndex } from '../cached-startup.ts';
import { ApplyLoop } from './apply-loop.ts';
import { Flusher } from './flusher.ts';
import type { FullDisk } from './full-disk.ts';
import { hashesKeptMax } from './hash-check.ts';
import type { ServingOptions } from './serving-options.ts';
import { SkippedEntries } from './skipped-entries.ts';
import { SnapshotExchange } from './snapshot-exchange.ts';
import { SnapshotInstall } from './snapshot-install.ts';
import { StateHashes } from './state-hashes.ts';
import { StateRestore } from './state-restore.ts';

export interface ReplicatedStateOptions extends ServingOptions {
  readonly forwarder: Forwarder;
  readonly soft: () => SoftState;
  readonly voters: () => readonly MemberId[];
  /** Resolves once everything acknowledged before the call is applied here. */
  readonly barrier: () => Promise<void>;
  /** False: this member must not send its state to others. */
  readonly mayServe: () => boolean;
  /** After each entry, in order. */
  readonly onEntry: (entry: Entry, outcome: ApplyOutcome) => void;
  /** The state has reached this index and revision, by entries or by a snapshot. */
  readonly onPosition: (index: number, revision: number) => void;
  /** Called after each slice of entries, after the other callbacks. */
  readonly onSliceEnd: () => void;
  /** The member has recovered everything that it had lost. */
  readonly onRestored: () => void;
  readonly onFatal: (error: unknown) => void;
  readonly fullDisk: Pick<FullDisk, 'awaitCapacity' | 'hasCapacity' | 'logKeepBytes'>;
}

/** The state of this member, with the parts that apply entries to it, flush it, exchange it and restore it. */
export class ReplicatedState {
  readonly hashes: StateHashes = new StateHashes(hashesKeptMax);
  readonly skipped: SkippedEntries;
  readonly apply: ApplyLoop;
  readonly flusher: Flusher;
  readonly snapshots: SnapshotExchange;
  readonly install: SnapshotInstall;
  readonly restore: StateRestore;
  commit = 0;
  readonly #options: ReplicatedStateOptions;
  #registry: Registry;
  /** The last applied entry. */
  #applied: LogBase;

  constructor(options: ReplicatedStateOptions) {
    this.#options = options;
    this.#registry = options.recovered.state;
    this.#applied = baseOf(options.recovered.directory.store.checkpoint);
    this.skipped = this.#makeSkipped();
    this.apply = this.#makeApply();
    this.flusher = this.#makeFlusher();
    this.snapshots = this.#makeSnapshots();
    const parts = { ...options, ...options.times, apply: this.apply, flusher: this.flusher };
    this.install = new SnapshotInstall({
      ...parts,
      takeOffered: (base) => this.snapshots.takeOffered(base),
      appliedIndex: () => this.#registry.position.index,
    });
    this.restore = new StateRestore({
      ...parts,
      request: () => {
        const { leader } = options.soft();
        if (leader !== '' && leader !== options.memberId) options.forwarder.notify(leader, { kind: 'state-wanted' });
      },
    });
  }

  get lastApplied(): LogBase {
    return this.#applied;
  }

  /** Installing a snapshot replaces the returned object. */
  get registry(): Registry {
    return this.#registry;
  }

  #makeSkipped(): SkippedEntries {
    return new SkippedEntries({
      ...this.#options,
      leader: () => this.#options.soft().leader,
      state: () => this.#registry,
      commit: () => this.commit,
      takeState: (index) => this.restore.leaveOut(index),
      onDecided: () => this.apply.resume(),
    });
  }

  #makeApply(): ApplyLoop {
    const { clock, consensus, observer, onFatal, recovered, unflushedBytesMax } = this.#options;
    return new ApplyLoop(this.#registry, {
      clock,
      stallMs: this.#options.times.stallMs,
      onEntry: (entry, outcome) => {
        this.#applied = entry;
        this.hashes.record(entry.index, this.#registry.stateHash());
        this.#options.onEntry(entry, outcome);
      },
      onSlice: (events, sessions) => {
        const { index, revision } = this.#registry.position;
        consensus.reportApplied(index);
        this.flusher.changed();
        this.#options.onApplied({ events, revision, sessions });
        this.#options.onPosition(index, revision);
        this.restore.applied(index);
        this.#options.onSliceEnd();
      },
      onReplaced: (state) => {
        this.#registry = state;
        this.#applied = baseOf(recovered.directory.store.checkpoint);
        this.hashes.clear();
        const { index, revision } = state.position;
        this.hashes.record(index, state.stateHash());
        this.#options.onReplaced(revision);
        this.#options.onPosition(index, revision);
        this.restore.replaced(index);
        observer.event({ kind: 'snapshot-installed', index, revision });
        this.install.served();
      },
      mayApply: (next) => this.#registry.unflushedBytes < unflushedBytesMax && this.skipped.mayApply(next),
      apply: (state, entry) => this.skipped.apply(state, entry),
      onFatal,
    });
  }

  #makeFlusher(): Flusher {
    const { consensus, fullDisk, logKeepBytes, observer, recovered } = this.#options;
    return new Flusher(this.#registry, recovered.directory.store, {
      ...this.#options,
      hasCapacity: (work) => fullDisk.hasCapacity(work),
      reopen: () => recovered.directory.reopen(),
      get logKeepBytes() {
        return fullDisk.logKeepBytes(logKeepBytes);
      },
      log: consensus,
      neededFrom: () =>
        Math.min(
          this.snapshots.neededFrom,
          unverifiedIndex(recovered.unchecked, recovered.directory.store) ?? Infinity,
        ),
      applied: () => this.#applied,
      onFlushed: (index, keys, ms) => {
        observer.event({ kind: 'flushed', index, keys, ms });
        this.apply.resume();
      },
      onCompacted: (index) => observer.event({ kind: 'compacted', index }),
    });
  }

  #makeSnapshots(): SnapshotExchange {
    const { clock, fullDisk, observer, recovered } = this.#options;
    return new SnapshotExchange({
      ...this.#options,
      boot: recovered.consensus.boot,
      directory: recovered.directory,
      awaitCapacity: () => fullDisk.awaitCapacity(),
      flush: () => this.flusher.flushNow(),
      installed: (base) => this.install.whenServing(base),
      appliedIndex: () => this.#registry.position.index,
      restore: (base, staged) => this.restore.take(base, staged, () => this.commit),
      onSent: (peer, base, ms) => observer.event({ kind: 'snapshot-sent', peer, base, ms }),
      onSendFailed: (peer, error) =>
        observer.event({ kind: 'snapshot-failed', peer, reason: error instanceof Error ? error.message : 'unknown' }),
      onReceiving: (from, base) => observer.event({ kind: 'snapshot-receiving', from, base }),
      nowMs: () => clock.monotonicMs(),
    });
  }
}
