import { StorageError } from '../../../../src/domain/errors.ts';
import { supportedLevels } from '../../../../src/domain/feature-levels.ts';
import { SeededRandom } from '../../../../src/base/random.ts';
import { allCheckers, type CheckerOptions } from '../checkers/all.ts';
import { KnownMemberships } from '../checkers/known-memberships.ts';
import { Memberships } from '../checkers/memberships.ts';
import { RaftDisks } from '../checkers/raft-disks.ts';
import { quietMs } from '../checkers/health-checks.ts';
import { defaultResetLimits, type ResetLimits } from '../checkers/watches.ts';
import { Workload } from '../clients/workload.ts';
import { type SimMember, SimCluster } from '../cluster/sim-cluster.ts';
import type { SimProcess, ServedMember } from '../cluster/sim-member.ts';
import { ConsulWorkload } from '../consul/workload.ts';
import { FaultPlan, faultTimes } from '../faults/fault-plan.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';
import { drainMicrotasks, outsidePromises } from '../world/microtasks.ts';
import { WorldClock } from '../world/world-clock.ts';
import { Fencing } from './fencing.ts';
import { Losses } from './losses.ts';
import { FrontEnds } from './front-ends.ts';
import type { RunPlan } from './profiles.ts';
import { RunRecorder } from './recorder.ts';
import { Situations } from './situations.ts';
import { Trace } from './trace.ts';
import { setFailOpenFull } from '../operators/fail-open.ts';
import { RolloutOperator } from '../operators/rollouts.ts';

export interface Violation {
  readonly checker: string;
  readonly text: string;
  readonly atMs: number;
}

export interface RunReport {
  readonly plan: RunPlan;
  readonly breach: Violation | undefined;
  readonly virtualMs: number;
  readonly steps: number;
  readonly events: number;
  readonly operations: {
    readonly ok: number;
    readonly refused: number;
    readonly failed: number;
    readonly unknown: number;
  };
  readonly watchSteps: number;
  readonly faults: ReadonlyMap<string, number>;
  readonly situations: ReadonlySet<string>;
  readonly traceHash: string;
  /** Why the linearizability search for a key was abandoned, or ''. */
  readonly undecided: string;
}

export interface SimulationOptions {
  readonly plan: RunPlan;
  /** Numbers of faults, and of client actions, that are left out. */
  readonly withoutFaults?: ReadonlySet<number>;
  readonly withoutActions?: ReadonlySet<number>;
  /** Extra observers, such as the story. They run after the checkers. */
  readonly observers?: (view: RunView) => readonly Observer[];
}

/** A run that exceeds this many steps is reported as a violation. */
const stepsPerRunMax = 30_000_000;
const stepsPerTurn = 200;
const formMsMax = 60_000;
/** The wait after the last call: long enough for any unrenewed lease to expire. */
const restMs = 20_000;
/** Allows for join retries, and for a removed member to dial until it learns of its removal. */
const settleMsMax = 60_000;
/** No event of these runs is larger. */
const eventBytesMax = 600;

/** One run: a cluster, its clients, its faults and its checkers, all from one seed. */
export class Simulation {
  readonly world = new WorldClock();
  readonly plan: RunPlan;
  readonly #cluster: SimCluster;
  readonly #faults: FaultPlan;
  readonly #frontEnds: FrontEnds;
  readonly #workload: Workload;
  readonly #consul: ConsulWorkload;
  readonly #recorder: RunRecorder;
  readonly #trace: Trace;
  readonly #situations: Situations;
  readonly #observers: readonly Observer[];
  readonly #random: SeededRandom;
  #rollouts: RolloutOperator | undefined;
  #violation: Violation | undefined;
  #steps = 0;

  constructor(options: SimulationOptions) {
    const { plan } = options;
    this.plan = plan;
    const random = (this.#random = new SeededRandom(plan.seed));
    const now = (): number => this.world.monotonicMs();
    const tell = (event: SimEvent): void => this.#tell(event);
    this.#trace = new Trace(now);
    this.#recorder = new RunRecorder(now, tell);
    const memberships = new KnownMemberships(plan.ids);
    const cluster = (this.#cluster = new SimCluster({
      ids: plan.ids,
      beginsOlder: plan.beginsOlder,
      olderLevel: plan.olderLevel,
      setup: plan.setup,
      world: this.world,
      random,
      tell,
      onEnded: (member, error) => this.#ended(member, error),
      onServing: (member, life, services) => this.#serving(member, life, services),
      onStopping: (member, graceMs) => this.#frontEnds.release(member, graceMs),
      onDown: (member) => this.#frontEnds.gone(member),
      syncMs: () => (plan.syncMsMax === 0 ? 0 : random.below('sync', plan.syncMsMax + 1)),
      restartAfterMs: () => 20 + random.below('restart', plan.restartMsMax),
      memberships,
    }));
    this.#frontEnds = new FrontEnds(this.world, this.#cluster.links);
    this.#workload = new Workload({
      seed: plan.seed,
      world: this.world,
      wire: this.#frontEnds.wire,
      recorder: this.#recorder,
      get addresses() {
        return cluster.ids.map((id) => `${id}:2`);
      },
      mix: plan.work,
      durationMs: plan.safetyMs,
      momentsMs: faultTimes({ seed: plan.seed, mix: plan.faults, fromMs: 0, toMs: plan.safetyMs }),
      leavesOut: (ordinal) => options.withoutActions?.has(ordinal) === true,
      onFault: (text) => this.#note('client', text),
    });
    this.#consul = this.#consulWorkload(options);
    this.#faults = new FaultPlan({
      seed: plan.seed,
      mix: plan.faults,
      fromMs: 0,
      toMs: plan.safetyMs,
      cluster: this.#cluster,
      world: this.world,
      clientHosts: this.#workload.hostNames,
      tell,
      without: options.withoutFaults ?? new Set(),
    });
    const view = this.#view();
    const active = (): ReadonlySet<string> => this.#faults.active;
    this.#situations = new Situations(this.#cluster, this.#recorder, active);
    this.#observers = [
      new Memberships(view, memberships),
      ...allCheckers(view, this.#checkerOptions()),
      new Fencing(view, this.#cluster, active),
      new Losses(view, this.#cluster),
      new RaftDisks({ view, memberships, diskOf: (id) => this.#cluster.syncedDisk(id) }),
      this.#trace,
      this.#situations,
      ...(options.observers?.(view) ?? []),
    ];
  }

  #consulWorkload({ plan, withoutActions }: SimulationOptions): ConsulWorkload {
    const ordinals = Array.from({ length: plan.consulActions }, (_, i) => plan.work.actions + i);
    return new ConsulWorkload({
      seed: plan.seed,
      world: this.world,
      http: this.#frontEnds.http,
      hosts: this.#workload.hostNames,
      ordinals: ordinals.filter((ordinal) => withoutActions?.has(ordinal) !== true),
      durationMs: plan.safetyMs,
      momentsMs: faultTimes({ seed: plan.seed, mix: plan.faults, fromMs: 0, toMs: plan.safetyMs }),
      onCall: (call) => this.#recorder.consulCall(call),
      onError: (error) => this.uncaught(error),
    });
  }

  #checkerOptions(): CheckerOptions {
    const { plan } = this;
    return {
      resetBounds: resetBoundsOf(plan),
      versionsAtEnd: () => this.#cluster.settings(),
      // A deleted Consul lock is forgotten at once, which raises the first version of every new key.
      limits: plan.consulActions > 0 ? { ...plan.setup.limits, deletedKeysMax: 0 } : plan.setup.limits,
      pauses: {
        tickMs: plan.setup.times.tickMs,
        of: (id, fromMs, toMs) => this.#cluster.pausesOf(id, fromMs, toMs),
      },
    };
  }

  async run(): Promise<RunReport> {
    const { plan } = this;
    this.#tell({ kind: 'phase', phase: 'safety' });
    this.#faults.schedule();
    for (const member of this.#cluster.members) this.#cluster.start(member);
    this.#workload.start();
    this.#consul.start();
    if (plan.profile === 'missing') setFailOpenFull(this.#cluster, this.world);
    if (plan.profile === 'rollouts') this.#startRollouts();
    await this.#advance(plan.safetyMs);
    await this.#liveness();
    if (this.#violation === undefined) {
      this.#workload.tellHoldings();
      this.#tell({ kind: 'phase', phase: 'end' });
      for (const observer of this.#observers) {
        if (this.#violation === undefined) this.#guard(() => observer.atEnd?.());
      }
    }
    return this.#report();
  }

  #startRollouts(): void {
    const process = this.#workload.separateProcess('operator', 5_000);
    this.#rollouts = new RolloutOperator({ seed: this.plan.seed, cluster: this.#cluster, world: this.world, process });
  }

  /** Heals all faults, then expects a leader, a successful write, the end of all calls, and equal states. */
  async #liveness(): Promise<void> {
    const { electionTimeoutMs } = this.plan.setup.times;
    this.#faults.mendAll();
    // A majority must suffice, so half of the runs keep a minority down.
    const absent = this.#random.below('minority stays away', 2) === 0 ? this.#minority() : [];
    for (const member of this.#cluster.members) {
      member.held = absent.includes(member);
      if (member.held) this.#cluster.kill(member, false, false);
      else this.#cluster.start(member);
    }
    this.#tell({ kind: 'phase', phase: 'liveness' });
    // Peer streams time out after 6 s of silence and reconnect after a delay.
    const electMsMax = 10 * electionTimeoutMs + (this.#formed ? 0 : formMsMax);
    await this.#until('a leader that all know', electMsMax, () => this.#commonLeader() !== undefined);
    this.#workload.mend();
    let answered: boolean | undefined;
    this.#workload.probe().then(
      (isOk) => {
        answered = isOk;
      },
      (error: unknown) => this.unhandled(error),
    );
    await this.#until('an outcome of a write', 10 * electionTimeoutMs + 10_000, () => answered !== undefined);
    if (answered === false) this.#note('liveness', `a write was not acknowledged: ${this.#cluster.describe()}`);
    for (const member of absent) {
      member.held = false;
      this.#cluster.start(member);
    }
    await this.#until('an end of all calls', 90_000, () => this.#recorder.open.size === 0 && this.#consul.isIdle);
    await this.#until('the members that were ordered', settleMsMax, () => this.#isSettled());
    await this.#until('equal states', 10 * electionTimeoutMs, () => this.#isEqual());
    await this.#until('the last rollouts to begin', 60_000, () => this.#rollouts?.finish() ?? true);
    await this.#disturbChecks();
    // Wait for unrenewed leases to expire and for watches to catch up.
    await this.#advance(restMs * this.plan.work.ttlScale);
    this.#consul.readAll();
    await this.#until("the last reads of Consul's API", 60_000, () => this.#consul.isIdle);
    await this.#until('equal states at the end', 10 * electionTimeoutMs, () => this.#isEqual());
  }

  /** Injects health check failures. Their expected result is certain only now, without other faults. */
  async #disturbChecks(): Promise<void> {
    const { members, targets } = this.#cluster;
    await this.#advance(quietMs);
    const blinded = members[this.#random.below('blind at the end', members.length)];
    const mendSight = targets.blind(blinded?.id ?? '');
    await this.#advance(quietMs);
    mendSight();
    const mendInstances = targets.break(() => true);
    await this.#advance(2 * quietMs);
    mendInstances();
  }

  /** Picks members to keep down. Bootstrap needs all members, and clients need one that they know. */
  #minority(): readonly SimMember[] {
    const { voters, members, firstIds, membership } = this.#cluster;
    if (!members.every(({ formed, joins }) => formed || joins !== 'no') || membership.outgoing.length > 0) return [];
    // Its vote is missing already.
    if (voters.some(({ repairing }) => repairing)) return [];
    const first = this.#random.below('which stays away', voters.length);
    const absent: SimMember[] = [];
    for (let i = 0; i < Math.floor((voters.length - 1) / 2); i++) {
      const member = voters[(first + i) % voters.length];
      if (member === undefined) continue;
      const left = members.filter((one) => one !== member && !absent.includes(one));
      if (left.some(({ id }) => firstIds.includes(id))) absent.push(member);
    }
    return absent;
  }

  /** Whether all joins are complete, all removed members know it, and no change is pending. */
  #isSettled(): boolean {
    const { members, membership, belonging } = this.#cluster;
    for (const member of members.filter((one) => this.#cluster.wasRemoved(one))) {
      const known = member.life?.replica?.phase === 'serving' ? member.life.replica.admin.membership().members : [];
      // None of the members that it knows is left to notify it.
      const isLost = known.length > 0 && !known.some(({ memberId }) => belonging.some(({ id }) => id === memberId));
      if (isLost) this.#cluster.retire(member);
      return false;
    }
    if (membership.outgoing.length > 0) return false;
    return members.every(({ id, joins }) => {
      return joins === 'learner' ? belonging.some((one) => one.id === id) : membership.voters.includes(id);
    });
  }

  get #formed(): boolean {
    return this.#cluster.members.some(({ life }) => life?.replica?.phase === 'serving');
  }

  #commonLeader(): string | undefined {
    const present = this.#cluster.belonging.filter(({ held }) => !held);
    const statuses = present.map(({ life }) => life?.replica?.status());
    const named = new Set(statuses.map((status) => (status?.phase === 'serving' ? status.leader : '')));
    const [leader] = named;
    if (named.size !== 1 || leader === undefined || leader === '') return undefined;
    return statuses.some((status) => status?.memberId === leader && status.role === 'leader') ? leader : undefined;
  }

  #isEqual(): boolean {
    const statuses = this.#cluster.belonging.map(({ life }) => life?.replica?.status());
    const [first] = statuses;
    return statuses.every((status) => {
      return status?.applied === first?.applied && status?.stateHash === first?.stateHash && status !== undefined;
    });
  }

  async #until(what: string, msMax: number, look: () => boolean): Promise<void> {
    const endMs = this.world.monotonicMs() + msMax;
    while (this.#violation === undefined && !look()) {
      if (this.world.monotonicMs() >= endMs) {
        this.#note('liveness', `waited ${msMax} ms in vain for ${what}: ${this.#cluster.describe()}`);
        return;
      }
      await this.#advance(20);
    }
  }

  async #advance(ms: number): Promise<void> {
    const endMs = this.world.monotonicMs() + ms;
    let goesOn = true;
    // Yield to Node.js periodically, so that it reports unhandled rejections.
    while (goesOn && this.#violation === undefined) {
      await outsidePromises(() => {
        for (let i = 0; i < stepsPerTurn && goesOn && this.#violation === undefined; i++) {
          this.#guard(() => {
            goesOn = this.world.step(endMs);
          });
          drainMicrotasks();
          this.#steps++;
        }
      });
      if (this.#steps > stepsPerRunMax) this.#note('run', `more than ${stepsPerRunMax} steps`);
    }
  }

  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.uncaught(error);
    }
  }

  /** Reports an uncaught exception, which would have ended the process. */
  uncaught(error: unknown): void {
    this.#note('exception', error instanceof Error ? (error.stack ?? error.message) : String(error));
  }

  /** Reports an unhandled rejection: a bug in the product or the simulator. */
  unhandled(error: unknown): void {
    this.#note('unhandled', error instanceof Error ? (error.stack ?? error.message) : String(error));
  }

  #note(checker: string, text: string): void {
    this.#violation ??= { checker, text, atMs: this.world.monotonicMs() };
  }

  #tell(event: SimEvent): void {
    if (this.#violation !== undefined) return;
    for (const observer of this.#observers) observer.see(event);
    this.#rollouts?.see(event);
  }

  #serving(member: SimMember, life: SimProcess, services: ServedMember): void {
    this.#frontEnds.serve(member, life, services);
  }

  /** A process may exit by itself only because of an injected disk fault. */
  #ended(member: SimMember, error: unknown): void {
    if (error instanceof StorageError && error.kind === 'refused' && this.#cluster.wasRemoved(member)) {
      this.#tell({ kind: 'note', text: 'a removed member ends' });
      this.#cluster.retire(member);
      return;
    }
    if (isTooOld(member, error)) {
      this.#tell({ kind: 'note', text: 'a member of an older version ends' });
      this.#cluster.exchangeVersion(member);
    } else if (!isExpected(member, error)) {
      const stack = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#note('process', `member ${member.id} ended by itself, and nothing was done to it: ${stack}`);
    }
    if (!member.held) this.#cluster.restartLater(member, 500 + this.#random.below('supervisor', 1_000));
  }

  #view(): RunView {
    const machines = (): readonly number[] => this.#cluster.members.map(({ machine }) => machine.rate);
    const world = this.world;
    return {
      get nowMs() {
        return world.monotonicMs();
      },
      // The range of the clock-drift fault.
      get clockRateMax() {
        return Math.max(1.1, ...machines());
      },
      get clockRateMin() {
        return Math.min(0.9, ...machines());
      },
      breach: (checker, text) => this.#note(checker, text),
    };
  }

  #report(): RunReport {
    return {
      plan: this.plan,
      breach: this.#violation,
      virtualMs: this.world.monotonicMs(),
      steps: this.#steps,
      events: this.#trace.events,
      operations: { ...this.#recorder.counts },
      watchSteps: this.#recorder.watchSteps,
      faults: this.#faults.begun,
      situations: this.#situations.seen,
      traceHash: this.#trace.hash,
      undecided: this.#observers.find(({ undecided = '' }) => undecided !== '')?.undecided ?? '',
    };
  }
}

/** Below these a watch must go on without a reset. */
function resetBoundsOf({ setup }: RunPlan): ResetLimits {
  const { watchBacklogBytesMax, limits } = setup;
  const revisionEventsMin = Math.floor(watchBacklogBytesMax / eventBytesMax);
  return { ...defaultResetLimits, revisionEventsMin, historyRevisionsMin: limits.historyRevisionsMax };
}

/** Whether an older build exited because the others had raised the feature level. It is then upgraded. */
function isTooOld({ levels }: SimMember, error: unknown): boolean {
  const isRefused = error instanceof StorageError && error.kind === 'refused';
  return isRefused && levels.max < supportedLevels.max && error.message.includes('start a newer version');
}

function isExpected({ suffered, formed }: SimMember, error: unknown): boolean {
  if (!(error instanceof StorageError)) return false;
  // The cluster mistook another member for the joining one.
  if (error.kind === 'refused' && suffered.has('address') && !formed) return true;
  switch (error.kind) {
    case 'io':
      return suffered.has('io');
    case 'damaged':
    case 'refused':
      return suffered.has('data');
    default:
      return false;
  }
}
