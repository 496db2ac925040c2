import { setMaxListeners } from 'node:events';
import type { Clock } from '../../base/clock.ts';
import { type DueEntry, DueWheel } from '../../base/due-wheel.ts';
import type { Random } from '../../base/random.ts';
import type { MemberId } from '../../core/raft/types.ts';
import type { Probes } from './check.ts';
import { type CheckedInstance, type CheckedInstances, instanceKey } from './checked-instances.ts';
import { CheckOrder } from './check-order.ts';
import { type Opinion, opinionAfter } from './opinion.ts';
import type { Probe, ProbeResult } from './probe.ts';
import { hasAnswered, probeAll, together } from './probe-all.ts';
import type { CheckReport, ChecksReport } from './types.ts';

export interface CheckerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly instances: CheckedInstances;
  readonly memberId: () => MemberId;
  readonly probe: Probe;
  /** This member thinks otherwise of an instance than before, or the state does. Undefined: it does not check it. */
  readonly onOpinion: (instance: CheckedInstance, failure: number | undefined) => void;
}

export const checkerBounds = {
  /** Checks that run at a time; those that are due later wait. */
  probesMax: 500,
  /** Checks that begin in one turn of the event loop: about 8 ms. */
  startsPerTurnMax: 25,
  /** A changed result is looked at again within this time. */
  confirmMs: 1_000,
  /** For so long after a registration the first check decides alone. */
  newMs: 10_000,
} as const;

/** An instance on this member, which may check it. */
interface Checking extends DueEntry {
  readonly instance: CheckedInstance;
  readonly probes: Probes;
  readonly addedMs: number;
  dueMs: number;
  opinion: Opinion | undefined;
  last: { readonly atMs: number; readonly failure: number; readonly refused: string } | undefined;
  running: AbortController | undefined;
  /** This member has seen an answer of its machine, or needs none: only a check of the kind HOST does. */
  hasAnswered: boolean;
}

/**
 * Checks the instances that this member is to check. Every member looks at each instance once an interval, and leaves
 * it alone if others check it: when the members change, nothing has to be planned anew, and the checks stay spread.
 */
export class Checker implements ChecksReport {
  readonly #options: CheckerOptions;
  readonly #checkings = new Map<CheckedInstance, Checking>();
  readonly #wheel: DueWheel<Checking>;
  /** Keys of instances that another member finds failing. */
  readonly #doubted = new Set<string>();
  /** Due, and without a place among those that run. */
  readonly #waiting = new Set<Checking>();
  #running = 0;
  #isStarting = false;
  #order = new CheckOrder([]);

  constructor(options: CheckerOptions) {
    this.#options = options;
    this.#wheel = new DueWheel(options.clock, (checking) => this.#due(checking));
    options.instances.listen({
      added: (instance) => this.#add(instance),
      changed: (instance) => this.#tell(instance),
      removed: (instance) => this.#remove(instance),
    });
  }

  /** Instances that some member checks; those of the kind TTL are not among them. */
  get size(): number {
    return this.#checkings.size;
  }

  /** The members that check from now on. */
  setMembers(members: readonly MemberId[]): void {
    if (members.join() !== this.#order.members.join()) this.#order = new CheckOrder(members);
  }

  /** Another member finds an instance failing, or does not any more. */
  setDoubted(key: string, isDoubted: boolean): void {
    if (!isDoubted) {
      this.#doubted.delete(key);
      return;
    }
    this.#doubted.add(key);
    const instance = this.#options.instances.get(key);
    const checking = instance && this.#checkings.get(instance);
    // Otherwise it is being checked already.
    if (checking?.slot === undefined) return;
    this.#wheel.remove(checking);
    this.#schedule(checking, 0);
  }

  /** The leader has changed: it says anew what is doubted. */
  forgetDoubts(): void {
    this.#doubted.clear();
  }

  checksOf(namespace: string, service: string, ids: readonly string[]): readonly CheckReport[] {
    const nowMs = this.#options.clock.monotonicMs();
    return ids.flatMap((id) => {
      const instance = this.#options.instances.get(instanceKey({ namespace, service, id }));
      const checking = instance && this.#checkings.get(instance);
      if (checking?.last === undefined || !this.#isOwn(checking)) return [];
      const { atMs, failure, refused } = checking.last;
      return [{ id, ageMs: Math.round(nowMs - atMs), failure, refused }];
    });
  }

  stop(): void {
    for (const instance of this.#checkings.keys()) this.#remove(instance);
  }

  #add(instance: CheckedInstance): void {
    const { check, isNews } = instance;
    const probes = check?.probes;
    if (probes === undefined) return;
    const nowMs = this.#options.clock.monotonicMs();
    const checking: Checking = {
      instance,
      probes,
      addedMs: isNews ? nowMs : Number.NEGATIVE_INFINITY,
      dueMs: 0,
      slot: undefined,
      opinion: undefined,
      last: undefined,
      running: undefined,
      hasAnswered: probes.targets.every(({ kind }) => kind !== 'host'),
    };
    this.#checkings.set(instance, checking);
    this.#schedule(checking, this.#drawn(isNews ? checkerBounds.confirmMs : probes.intervalMs));
  }

  #remove(instance: CheckedInstance): void {
    const checking = this.#checkings.get(instance);
    if (checking === undefined) return;
    this.#checkings.delete(instance);
    this.#wheel.remove(checking);
    this.#waiting.delete(checking);
    checking.running?.abort();
    this.#options.onOpinion(instance, undefined);
  }

  #tell(instance: CheckedInstance): void {
    const checking = this.#checkings.get(instance);
    if (checking !== undefined) this.#options.onOpinion(instance, checking.opinion?.failure);
  }

  /**
   * The first member in the order checks; the second one too while the instance fails, or may, and until it has seen an
   * answer that it needs once the first member is gone.
   */
  #isOwn({ hasAnswered: isKnown, instance: { failure, hash, key } }: Checking): boolean {
    const [first, second] = this.#order.firstTwo(hash);
    const own = this.#options.memberId();
    return first === own || (second === own && (failure > 0 || !isKnown || this.#doubted.has(key)));
  }

  #due(checking: Checking): boolean {
    if (this.#isOwn(checking)) {
      this.#waiting.add(checking);
      this.#startSoon();
      return false;
    }
    if (checking.opinion !== undefined) {
      checking.opinion = checking.last = undefined;
      this.#tell(checking.instance);
    }
    checking.dueMs = this.#options.clock.monotonicMs() + this.#varied(checking.probes.intervalMs);
    return true;
  }

  /** If thousands are due at once, calls of clients come in between. */
  #startSoon(): void {
    if (this.#isStarting || this.#waiting.size === 0 || this.#running >= checkerBounds.probesMax) return;
    this.#isStarting = true;
    this.#options.clock.nextTurn(() => {
      this.#isStarting = false;
      let left = Math.min(checkerBounds.startsPerTurnMax, checkerBounds.probesMax - this.#running);
      for (const checking of this.#waiting) {
        if (left <= 0) break;
        left -= checking.probes.targets.length;
        this.#waiting.delete(checking);
        void this.#run(checking);
      }
      this.#startSoon();
    });
  }

  async #run(checking: Checking): Promise<void> {
    const { targets } = checking.probes;
    this.#running += targets.length;
    const running = new AbortController();
    // Node expects that fewer wait for one signal.
    if (targets.length > 1) setMaxListeners(0, running.signal);
    checking.running = running;
    const found = await probeAll(this.#options, targets, running.signal);
    this.#running -= targets.length;
    checking.running = undefined;
    checking.hasAnswered ||= hasAnswered(found);
    // A member that doubts has seen an answer.
    const isHostKnown = checking.hasAnswered || this.#doubted.has(checking.instance.key);
    if (!running.signal.aborted) this.#judge(checking, together(found, isHostKnown));
    this.#startSoon();
  }

  #judge(checking: Checking, probed: ProbeResult): void {
    const { instance, probes } = checking;
    const { intervalMs } = probes;
    const { confirmMs, newMs } = checkerBounds;
    // A member that is always late must not check more often for it.
    if ('unknown' in probed) return this.#schedule(checking, this.#varied(intervalMs));
    const { failure, refused } = 'refused' in probed ? { ...probed, failure: 0 } : { ...probed, refused: '' };
    const atMs = this.#options.clock.monotonicMs();
    const isFirst = checking.last === undefined;
    checking.last = { atMs, failure, refused };
    const isNew = atMs - checking.addedMs <= newMs;
    const before = checking.opinion ?? (isNew ? undefined : { failure: instance.failure, against: 0 });
    checking.opinion = opinionAfter(before, failure, probes);
    this.#tell(instance);
    if (checking.opinion.against > 0) this.#schedule(checking, this.#varied(Math.min(intervalMs, confirmMs) * 0.9));
    // The first ones come together: after a start, or after many registrations at once.
    else this.#schedule(checking, isFirst ? this.#drawn(intervalMs) : this.#varied(intervalMs));
  }

  #schedule(checking: Checking, inMs: number): void {
    checking.dueMs = this.#options.clock.monotonicMs() + inMs;
    this.#wheel.add(checking);
  }

  /** Up to a tenth more or less, so that checks which came together drift apart. */
  #varied(ms: number): number {
    return ms * 0.9 + this.#drawn(ms * 0.2);
  }

  #drawn(msMax: number): number {
    return this.#options.random.below('check-time', Math.max(1, Math.ceil(msMax)));
  }
}
