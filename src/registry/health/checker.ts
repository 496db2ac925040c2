import { pendingFailure } from '../../domain/instances/check-failures.ts';
import { setMaxListeners } from 'node:events';
import type { InstanceName } from '../../core/state-machine/types.ts';
import type { Clock } from '../../base/clock.ts';
import { type DueEntry, DueWheel } from '../../base/due-wheel.ts';
import { fitsReserve } from '../../domain/limits/reserve.ts';
import type { Random } from '../../base/random.ts';
import type { MemberId } from '../../core/raft/types.ts';
import type { Probes } from './check.ts';
import { type CheckedInstance, type CheckedInstances, instanceKey } from './checked-instances.ts';
import { CheckAssignment } from './check-assignment.ts';
import { type LocalStatus, nextLocalStatus } from './local-status.ts';
import { lookupFailed, isRemark, type Probe, type ProbeResult, remarks } from './probe.ts';
import { hasHostResponded, probeAll, combineProbeResults } from './probe-all.ts';
import type { CheckReport, ChecksReport } from './types.ts';

export interface CheckerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly instances: CheckedInstances;
  readonly memberId: () => MemberId;
  readonly probe: Probe;
  /** The local or replicated status may have changed. `failure` is undefined if this member does not check it. */
  readonly onLocalStatus: (instance: CheckedInstance, failure: number | undefined) => void;
}

export type UncheckedInstance = InstanceName & { readonly why: string };

export const checkerLimits = {
  /** Concurrent probes; further ones are queued, unless their namespace may use the reserve. */
  probesMax: 500,
  /** Checks that begin in one turn of the event loop: about 8 ms. */
  startsPerTurnMax: 25,
  /** A changed result is rechecked within this time. */
  confirmMs: 1_000,
  /** For this long after a registration, the first result sets the status without confirmation. */
  newMs: 10_000,
} as const;

/** This member's check state for one instance. */
interface Checking extends DueEntry {
  readonly instance: CheckedInstance;
  readonly probes: Probes;
  readonly addedMs: number;
  dueMs: number;
  localStatus: LocalStatus | undefined;
  last: (Omit<CheckReport, 'ageMs' | 'id'> & { readonly atMs: number }) | undefined;
  running: AbortController | undefined;
  /** The host has responded to this member at least once. Always true without a HOST check. */
  hasResponded: boolean;
}

/**
 * Runs the checks assigned to this member. Every member visits each instance once per interval and skips those assigned
 * to others, so a membership change needs no rescheduling and the checks stay spread out.
 */
export class Checker implements ChecksReport {
  readonly #options: CheckerOptions;
  readonly #checkings = new Map<CheckedInstance, Checking>();
  readonly #wheel: DueWheel<Checking>;
  /** Keys of instances that another member finds failing. */
  readonly #doubted = new Set<string>();
  /** Why the last check has not run. */
  readonly #unchecked = new Map<Checking, string>();
  /** Checks that are due and wait for a free slot, by namespace. No set is empty. */
  readonly #waiting = new Map<string, Set<Checking>>();
  readonly #runningByNamespace = new Map<string, number>();
  #running = 0;
  #isStarting = false;
  #assignment = new CheckAssignment([]);

  constructor(options: CheckerOptions) {
    this.#options = options;
    this.#wheel = new DueWheel(options.clock, (checking) => this.#due(checking));
    options.instances.listen({
      added: (instance) => this.#add(instance),
      changed: (instance) => this.#notify(instance),
      removed: (instance) => this.#remove(instance),
    });
  }

  /** The number of instances that any member probes, which excludes those with only TTL checks. */
  get size(): number {
    return this.#checkings.size;
  }

  /** Sets the members that run checks. */
  setMembers(members: readonly MemberId[]): void {
    if (members.join() !== this.#assignment.members.join()) this.#assignment = new CheckAssignment(members);
  }

  /** Records whether another member finds the instance failing. */
  setDoubted(key: string, isDoubted: boolean): void {
    if (!isDoubted) {
      this.#doubted.delete(key);
      return;
    }
    this.#doubted.add(key);
    const instance = this.#options.instances.get(key);
    const checking = instance && this.#checkings.get(instance);
    // Without a slot, it is already being checked.
    if (checking?.slot === undefined) return;
    this.#wheel.remove(checking);
    this.#schedule(checking, 0);
  }

  /** Called after a leader change: the new leader resends the suspected instances. */
  forgetDoubts(): void {
    this.#doubted.clear();
  }

  checksOf(namespace: string, service: string, ids: readonly string[]): readonly CheckReport[] {
    const nowMs = this.#options.clock.monotonicMs();
    return ids.flatMap((id) => {
      const results = this.#options.instances.under(instanceKey({ namespace, service, id })).flatMap((instance) => {
        const checking = this.#checkings.get(instance);
        return checking?.last !== undefined && this.#isOwn(checking) ? checking.last : [];
      });
      const worst = results.find(({ failure }) => failure > 0) ?? results[0];
      if (worst === undefined) return [];
      const { atMs, ...result } = worst;
      return [{ id, ageMs: Math.round(nowMs - atMs), ...result }];
    });
  }

  /** The instances whose last check has not run. */
  unchecked(): UncheckedInstance[] {
    return [...this.#unchecked].flatMap(([checking, why]) =>
      this.#isOwn(checking) ? { ...checking.instance.name, why } : [],
    );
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
      localStatus: undefined,
      last: undefined,
      running: undefined,
      hasResponded: probes.targets.every(({ kind }) => kind !== 'host'),
    };
    this.#checkings.set(instance, checking);
    this.#schedule(checking, this.#drawn(isNews ? checkerLimits.confirmMs : probes.intervalMs));
  }

  #remove(instance: CheckedInstance): void {
    const checking = this.#checkings.get(instance);
    if (checking === undefined) return;
    this.#checkings.delete(instance);
    this.#unchecked.delete(checking);
    this.#wheel.remove(checking);
    this.#dequeue(checking);
    checking.running?.abort();
    this.#options.onLocalStatus(instance, undefined);
  }

  #notify(instance: CheckedInstance): void {
    const checking = this.#checkings.get(instance);
    if (checking !== undefined) this.#options.onLocalStatus(instance, checking.localStatus?.failure);
  }

  /**
   * The primary member always checks. The secondary checks while the instance is failing or suspected, and until the
   * host has responded to it once, which it needs in order to take over.
   */
  #isOwn({ hasResponded: isKnown, instance: { failure, hash, key } }: Checking): boolean {
    const [first, second] = this.#assignment.firstTwo(hash);
    const own = this.#options.memberId();
    return first === own || (second === own && (failure > 0 || !isKnown || this.#doubted.has(key)));
  }

  #due(checking: Checking): boolean {
    if (this.#isOwn(checking)) {
      const { namespace } = checking.instance.name;
      this.#waiting.set(namespace, (this.#waiting.get(namespace) ?? new Set<Checking>()).add(checking));
      this.#startSoon();
      return false;
    }
    if (checking.localStatus !== undefined) {
      checking.localStatus = checking.last = undefined;
      this.#notify(checking.instance);
    }
    const nowMs = this.#options.clock.monotonicMs();
    // The first check of a cluster is due before the leader has assigned it.
    const isUnassigned = this.#assignment.members.length === 0 && nowMs - checking.addedMs <= checkerLimits.newMs;
    checking.dueMs = nowMs + this.#varied(isUnassigned ? checkerLimits.confirmMs : checking.probes.intervalMs);
    return true;
  }

  /** Starts checks in batches, so that thousands of them do not block client calls. */
  #startSoon(): void {
    if (this.#isStarting || this.#next() === undefined) return;
    this.#isStarting = true;
    this.#options.clock.nextTurn(() => {
      this.#isStarting = false;
      let left: number = checkerLimits.startsPerTurnMax;
      for (let checking = this.#next(); checking !== undefined && left > 0; checking = this.#next()) {
        left -= checking.probes.targets.length;
        this.#dequeue(checking);
        void this.#run(checking);
      }
      this.#startSoon();
    });
  }

  /** The oldest check of the first namespace that may start one. Slow checks of one must not delay all others. */
  #next(): Checking | undefined {
    // Once the reserve is used up too, each due check would otherwise scan all waiting namespaces.
    if (!fitsReserve(checkerLimits.probesMax, this.#running, () => 0)) return undefined;
    for (const [namespace, [first]] of this.#waiting) {
      const own = (): number => this.#runningByNamespace.get(namespace) ?? 0;
      if (fitsReserve(checkerLimits.probesMax, this.#running, own)) return first;
    }
    return undefined;
  }

  /** Its namespace moves to the end, so that namespaces take turns. */
  #dequeue(checking: Checking): void {
    const { namespace } = checking.instance.name;
    const waiting = this.#waiting.get(namespace);
    if (waiting?.delete(checking) !== true) return;
    this.#waiting.delete(namespace);
    if (waiting.size > 0) this.#waiting.set(namespace, waiting);
  }

  #countRunning({ instance: { name } }: Checking, probes: number): void {
    this.#running += probes;
    const own = (this.#runningByNamespace.get(name.namespace) ?? 0) + probes;
    if (own === 0) this.#runningByNamespace.delete(name.namespace);
    else this.#runningByNamespace.set(name.namespace, own);
  }

  async #run(checking: Checking): Promise<void> {
    const { targets } = checking.probes;
    this.#countRunning(checking, targets.length);
    const running = new AbortController();
    // Avoids Node's MaxListenersExceededWarning.
    if (targets.length > 1) setMaxListeners(0, running.signal);
    checking.running = running;
    const found = await probeAll(this.#options, targets, running.signal);
    this.#countRunning(checking, -targets.length);
    checking.running = undefined;
    checking.hasResponded ||= hasHostResponded(found);
    // If another member reports a failure, the host has responded to that member before.
    const isHostKnown = checking.hasResponded || this.#doubted.has(checking.instance.key);
    if (!running.signal.aborted) this.#judge(checking, combineProbeResults(found, isHostKnown));
    this.#startSoon();
  }

  #judge(checking: Checking, probed: ProbeResult): void {
    const { instance, probes } = checking;
    const { intervalMs } = probes;
    const { confirmMs, newMs } = checkerLimits;
    if ('unknown' in probed && probed.unknown === lookupFailed)
      this.#unchecked.set(checking, 'no name server responds');
    else if ('refused' in probed && !instance.checkId)
      this.#unchecked.set(checking, `members may not check its address (${probed.refused})`);
    else this.#unchecked.delete(checking);
    // Keep the normal interval, so that an overloaded member does not check more often.
    if ('unknown' in probed) return this.#schedule(checking, this.#varied(intervalMs));
    // A check that never runs is no pass. An instance that already gets calls keeps them.
    const unchecked = instance.checkId
      ? remarks.addressNotAllowed
      : instance.failure === pendingFailure
        ? pendingFailure
        : 0;
    const { failure, refused } = 'refused' in probed ? { ...probed, failure: unchecked } : { ...probed, refused: '' };
    const atMs = this.#options.clock.monotonicMs();
    const isFirst = checking.last === undefined;
    const status = 'httpStatus' in probed && { httpStatus: probed.httpStatus };
    checking.last = { atMs, failure: isRemark(failure) ? 0 : failure, refused, ...status };
    const isNew = atMs - checking.addedMs <= newMs;
    const known = checking.localStatus ?? (isNew ? undefined : { failure: instance.failure, against: 0 });
    const before = known?.failure === pendingFailure ? undefined : known;
    checking.localStatus = nextLocalStatus(before, failure, probes);
    this.#notify(instance);
    const mayHurry = !probes.keepsInterval || this.#doubted.has(instance.key);
    if (checking.localStatus.against > 0 && mayHurry)
      this.#schedule(checking, this.#varied(Math.min(intervalMs, confirmMs) * 0.9));
    // Spread out first checks, which come in bursts after a start or a bulk registration.
    else this.#schedule(checking, isFirst ? this.#drawn(intervalMs) : this.#varied(intervalMs));
  }

  #schedule(checking: Checking, inMs: number): void {
    checking.dueMs = this.#options.clock.monotonicMs() + inMs;
    this.#wheel.add(checking);
  }

  /** Adds up to 10% of jitter either way, so that simultaneous checks drift apart. */
  #varied(ms: number): number {
    return ms * 0.9 + this.#drawn(ms * 0.2);
  }

  #drawn(msMax: number): number {
    return this.#options.random.below('check-time', Math.max(1, Math.ceil(msMax)));
  }
}
