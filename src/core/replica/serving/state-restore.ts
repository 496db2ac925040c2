import { configuredIdOf } from '../../../domain/member-ids.ts';
import { isVoter } from '../../raft/membership.ts';
import type { LogBase, MemberId } from '../../raft/types.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import type { StagedState } from '../../storage/state/state-store.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { ReplicaObserver } from '../events.ts';
import { hasRejoined } from '../membership/rejoining.ts';
import { loadRegistry, type Recovered } from '../recovery.ts';
import type { ServingStorage } from '../storage.ts';
import type { ApplyLoop } from './apply-loop.ts';
import type { Flusher } from './flusher.ts';

/** How often this member asks the leader for its state, ms. */
const pollEveryMs = 2_000;

export interface StateRestoreOptions {
  readonly memberId: MemberId;
  readonly recovered: Recovered;
  readonly createState: () => Registry;
  readonly consensus: ConsensusPort;
  readonly apply: ApplyLoop;
  readonly flusher: Flusher;
  readonly observer: ReplicaObserver;
  readonly tickMs: number;
  readonly storage: Pick<ServingStorage, 'fence'>;
  /** Resolves once everything acknowledged before the call is applied here. */
  readonly barrier: () => Promise<void>;
  readonly onRestored: () => void;
  readonly onFatal: (error: unknown) => void;
  /** Asks the leader for a snapshot of its state. */
  readonly request: () => void;
}

/**
 * Restores a member that has lost its state or log, or whose state differs from that of the majority. Until then it
 * neither leads nor serves; if the end of its log is lost, it does not vote either. A complete log is enough to rebuild
 * the state. Otherwise the leader sends its own.
 */
export class StateRestore {
  readonly #options: StateRestoreOptions;
  #needsState: boolean;
  #isOpen: boolean;
  /** Everything is restored, and the fence marker on disk is being removed. */
  #isEnding = false;
  /** The core does not hand out entries up to here again, so the new state must have them. */
  #appliedTo: number;
  #wasFenced = false;
  /** The entry that this member cannot apply; 0: none. */
  #leftOut = 0;
  /**
   * 'asked': a read barrier for the lost entries is open. A number: the entries up to this index are applied, but not
   * synced yet.
   */
  #log: 'whole' | 'damaged' | 'asked' | 'ending' | number;
  #applied: number;

  constructor(options: StateRestoreOptions) {
    const { memberId, recovered } = options;
    const { consensus, lost, state } = recovered;
    this.#options = options;
    // Clients know this address, and would mistake the responses for those of the former member.
    const isBack = !hasRejoined(memberId) || isVoter(consensus.membership, memberId);
    this.#log = consensus.corruption === undefined && isBack ? 'whole' : 'damaged';
    this.#isOpen = lost !== undefined || this.#log !== 'whole';
    this.#needsState = lost?.from === 'leader';
    this.#appliedTo = consensus.appliedIndex;
    this.#applied = state.position.index;
  }

  /** The condition that the member waits for, as in "it waits for ..."; '' if nothing is missing. */
  get waitingFor(): string {
    if (!this.#isOpen) return '';
    if (this.#log !== 'whole') {
      const { memberId, recovered } = this.#options;
      const { corruption, lastIndex } = recovered.consensus;
      if (corruption === undefined) return `the cluster's data: it is replacing ${configuredIdOf(memberId)}`;
      return `the others to repair its damaged log: entries after ${lastIndex} may be missing here`;
    }
    if (this.#leftOut > 0) return `the state of a member that has applied entry ${this.#leftOut}`;
    const differs = this.#wasFenced || this.#options.recovered.lost?.wasFenced === true;
    return differs ? 'the state of the leader, since its own differs' : 'its state, which the disk has lost';
  }

  /** While true, responses would come from an empty or old state. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Call it after the start of the consensus side, in the same turn. */
  start(): void {
    if (this.#needsState) this.#hold();
  }

  /**
   * Requests the leader's state, because the local state in memory and on disk differs from the majority's. A member
   * that is fenced a second time stays fenced, since the fault would return.
   */
  fenced(appliedIndex: number, problem: string): void {
    const { consensus, onFatal, storage } = this.#options;
    storage.fence.write(problem).catch(onFatal);
    consensus.setEligible(false);
    if (this.#wasFenced) return;
    this.#wasFenced = true;
    this.#want(appliedIndex);
  }

  /**
   * This member cannot apply the entry, but another one has, so it asks the leader for its state. It keeps its own
   * state on disk, since the other member may fail before it has led.
   */
  leaveOut(index: number): void {
    this.#leftOut = index;
    this.#want(index);
  }

  /** Requests the leader's state, because the stored one is corrupt. A restart would detect the corruption again. */
  corrupt(appliedIndex: number): void {
    this.#want(Math.max(appliedIndex, this.#appliedTo));
  }

  tick(nowTick: number): void {
    if (this.#needsState) {
      if (nowTick % Math.ceil(pollEveryMs / this.#options.tickMs) === 0) this.#options.request();
    } else if (this.#log === 'damaged') {
      void this.#catchUp();
    } else if (typeof this.#log === 'number' && this.#options.consensus.durableIndex >= this.#log) {
      this.#endRepair().catch(this.#options.onFatal);
    }
  }

  /**
   * Accepts a snapshot from the leader. False: no state is missing, or the snapshot does not fit. It must not go beyond
   * the commit index of this member, since the core hands out all later entries.
   */
  async take(base: LogBase, staged: StagedState, commit: () => number): Promise<boolean> {
    const { apply, consensus, createState, flusher, recovered } = this.#options;
    const fits = (): boolean => this.#needsState && base.index >= this.#appliedTo && base.index <= commit();
    if (!fits()) return false;
    await flusher.pause();
    if (!fits()) return false;
    const store = await recovered.directory.activate(staged);
    apply.restore(base.index, async () => {
      const state = await loadRegistry(store, createState);
      consensus.reportApplied(base.index);
      flusher.resumeWith(state, store);
      return state;
    });
    return true;
  }

  /** The state of a snapshot is loaded. Either `take` has accepted it, or the core has installed it. */
  replaced(index: number): void {
    this.#needsState = false;
    this.#leftOut = 0;
    this.applied(index);
  }

  applied(index: number): void {
    this.#applied = index;
    if (!this.#isOpen || this.#isEnding || !this.#isWhole) return;
    this.#isEnding = true;
    this.#end().catch(this.#options.onFatal);
  }

  get #isWhole(): boolean {
    return !this.#needsState && this.#log === 'whole' && this.#applied >= this.#options.recovered.consensus.commit;
  }

  /**
   * Removes the fence marker before serving. Otherwise it could survive a power loss, and a member that had already
   * served would restore again.
   */
  async #end(): Promise<void> {
    const { consensus, observer, onRestored, storage } = this.#options;
    await storage.fence.clear();
    this.#isEnding = false;
    // The member may have been fenced in the meantime.
    if (!this.#isWhole) return;
    this.#isOpen = false;
    onRestored();
    consensus.setEligible(true);
    observer.event({ kind: 'state-restored', index: this.#applied });
  }

  /**
   * The leader confirms the barrier only after it has noticed this start. From then on, it does not count
   * acknowledgements of lost entries. What it had counted before is committed, and the barrier waits for it.
   */
  async #catchUp(): Promise<void> {
    this.#log = 'asked';
    try {
      await this.#options.barrier();
      this.#log = this.#applied;
    } catch {
      // There is no leader yet.
      this.#log = 'damaged';
    }
  }

  async #endRepair(): Promise<void> {
    this.#log = 'ending';
    if (this.#options.recovered.consensus.corruption !== undefined) await this.#options.consensus.endRepair();
    this.#log = 'whole';
    this.applied(this.#applied);
  }

  /** @param index The new state must have all entries up to here. */
  #want(index: number): void {
    this.#isOpen = true;
    this.#needsState = true;
    this.#appliedTo = index;
    this.#hold();
  }

  #hold(): void {
    this.#options.consensus.setEligible(false);
    this.#options.apply.hold();
    this.#options.flusher.hold();
  }
}
