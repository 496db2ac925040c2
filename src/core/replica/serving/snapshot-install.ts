import { must } from '../../../base/assert.ts';
import type { LogBase } from '../../raft/types.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import type { MembershipRecord } from '../../storage/log/entry-log.ts';
import type { StagedState } from '../../storage/state/state-store.ts';
import { loadRegistry, type Recovered } from '../recovery.ts';
import { stopping } from '../rejections.ts';
import type { ApplyLoop } from './apply-loop.ts';
import type { Flusher } from './flusher.ts';

export interface SnapshotInstallOptions {
  readonly recovered: Recovered;
  readonly createState: () => Registry;
  readonly apply: ApplyLoop;
  readonly flusher: Flusher;
  /** The staged state of the offered snapshot with this base. */
  readonly takeOffered: (base: LogBase) => StagedState;
  readonly appliedIndex: () => number;
}

/** Installs a snapshot that the Raft core has accepted: first on disk, then in memory. */
export class SnapshotInstall {
  readonly #options: SnapshotInstallOptions;
  #durable: (() => void) | undefined;
  #serving: { readonly resolve: () => void; readonly reject: (error: Error) => void } | undefined;
  #isLoading = false;
  #stopped = false;

  constructor(options: SnapshotInstallOptions) {
    this.#options = options;
  }

  /** The snapshot is durable, and its state is being loaded beside the former one. */
  get isLoading(): boolean {
    return this.#isLoading;
  }

  /** The snapshot replaces the state at this point in the order of entries. */
  begin(): void {
    const { apply, createState, flusher, recovered } = this.#options;
    const durable = new Promise<void>((resolve) => {
      this.#durable = resolve;
    });
    // The core's log now begins after the snapshot, so it has no prefix hash for a flush of the old state.
    flusher.hold();
    apply.replace(async () => {
      await durable;
      const { store } = recovered.directory;
      this.#isLoading = true;
      const state = await loadRegistry(store, createState);
      this.#isLoading = false;
      flusher.resumeWith(state, store);
      return state;
    });
  }

  async activate(base: LogBase): Promise<MembershipRecord> {
    const { flusher, recovered, takeOffered } = this.#options;
    await flusher.pause();
    await recovered.directory.activate(takeOffered(base));
    return must(recovered.directory.installed, 'installed base after an activation').membership;
  }

  durable(): void {
    this.#durable?.();
  }

  /** Resolves once the member serves the state of this base. */
  whenServing(base: LogBase): Promise<void> {
    if (this.#options.appliedIndex() >= base.index) return Promise.resolve();
    if (this.#stopped) return Promise.reject(stopping());
    return new Promise((resolve, reject) => {
      this.#serving = { resolve, reject };
    });
  }

  served(): void {
    this.#serving?.resolve();
    this.#serving = undefined;
  }

  stop(): void {
    this.#stopped = true;
    this.#serving?.reject(stopping());
  }
}
