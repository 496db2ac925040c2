// Promotes a version step by step. All state is in the route, so any process can continue, and the leader rolls back.
import type { Clock } from '../../base/clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Guard, GuardOptions, Rollout, RolloutProgress, Route, TrafficPolicy } from '../../client/types.ts';
import { percentOf } from '../../domain/routing/guarded-route.ts';
import { unlessAborted } from '../unless-aborted.ts';

export const defaultSteps = [5, 25, 50, 100] as const;

/** Settings that are undefined keep the value of the rollout that is continued. */
export interface RolloutPlan extends GuardOptions {
  readonly namespace: string;
  readonly service: string;
  readonly reason?: string | undefined;
  /** Starts although the version was rolled back, or another one is being rolled out. */
  readonly force?: boolean | undefined;
  /** Ends after the first step is set. */
  readonly startOnly?: boolean | undefined;
  /** How much longer than its time a step may take. */
  readonly maxWaitMs: number;
}

/** `overridden`: somebody has changed the route. `blocked`: another version is being rolled out. */
export const rolloutOutcomes = [
  'started',
  'promoted',
  'rolled-back',
  'undecided',
  'overridden',
  'blocked',
  'interrupted',
] as const;
export type RolloutOutcome = (typeof rolloutOutcomes)[number];

export interface RolloutEnd extends Omit<Rollout, 'header'> {
  readonly outcome: RolloutOutcome;
}

export interface RolloutRuntime {
  readonly client: RollcallClient;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called with the present route, unless a rollout is continued. It may reject. */
  readonly beforeStart: (route: Route | undefined) => Promise<void>;
  /** Whether the version, and any other that may get calls, has a callable instance. */
  readonly callable: () => Promise<{ readonly own: boolean; readonly others: boolean }>;
  /** The user's own test of a step that has passed. It resolves with the reason of a failure. */
  readonly check?: ((percent: number, timeoutMs: number) => Promise<string | undefined>) | undefined;
  /** Called about once a second. */
  readonly onProgress: (rollout: Rollout) => Promise<void> | void;
}

const pollMs = 1_000;
/** The pause after a failed check, and the least time that one gets. */
const checkMs = { pause: 15_000, timeoutMin: 60_000 } as const;

/** `progress` in the result is the last one that was seen. Rejects with ClientError. */
export async function runRollout(plan: RolloutPlan, runtime: RolloutRuntime): Promise<RolloutEnd> {
  const run = new RolloutRun(plan, runtime);
  const outcome = await unlessAborted(runtime.signal, () => run.toEnd());
  return { outcome: outcome ?? 'interrupted', ...run.last };
}

class RolloutRun {
  last: Omit<Rollout, 'header'> = {};
  readonly #plan: RolloutPlan;
  readonly #runtime: RolloutRuntime;
  /** Identifies the guard that this run follows. */
  #startTimeMs: number | undefined;
  /** The route that it started from, while it cannot know whether its start took effect. */
  #startedFrom: number | undefined;
  #step = { revision: -1, untilMs: 0 };
  /** Its result counts only while the step has passed without a break. */
  #check = { hasPassed: false, dueMs: 0, stepMs: 0 };

  constructor(plan: RolloutPlan, runtime: RolloutRuntime) {
    this.#plan = plan;
    this.#runtime = runtime;
  }

  async toEnd(): Promise<RolloutOutcome> {
    const { clock, signal } = this.#runtime;
    while (!signal.aborted) {
      try {
        const outcome = await this.#advance();
        if (outcome !== undefined) return outcome;
      } catch (error) {
        // The next read shows what has become of a write.
        const mayWait = error instanceof ClientError && error.retryable && clock.monotonicMs() < this.#step.untilMs;
        const hasRaced = error instanceof ClientError && error.reason === 'CHANGED_MEANWHILE';
        if (!mayWait && !hasRaced) throw error;
      }
      await new Promise<void>((resolve) => void clock.setTimer(pollMs, resolve));
    }
    return 'interrupted';
  }

  async #advance(): Promise<RolloutOutcome | undefined> {
    const { client, clock, onProgress, signal } = this.#runtime;
    const { maxWaitMs, namespace, service, startOnly } = this.#plan;
    const rollout = await client.getRollout(service, { namespace, signal });
    const { policy, progress } = rollout;
    const kept = progress ?? (this.#startTimeMs === undefined ? undefined : this.last.progress);
    this.last = { ...(policy && { policy }), ...(kept && { progress: kept }) };
    if (this.#startTimeMs === undefined && !this.#adopt(rollout)) return this.#start(rollout);
    const { guard, revision = 0, route } = policy ?? {};
    // A check rolls back by setting that share.
    const isAtZero = route?.shares.some((share) => share.version === this.#plan.version && share.percent === 0);
    if (guard === undefined && isAtZero && this.#runtime.check !== undefined) return 'rolled-back';
    if (guard === undefined || guard.startTimeMs !== this.#startTimeMs || guard.steps.length === 0) return 'overridden';
    if (guard.state !== 'watching') return guard.state;
    if (startOnly) return 'started';
    const isNewStep = revision !== this.#step.revision;
    if (isNewStep) this.#step = { revision, untilMs: clock.monotonicMs() + guard.stepTimeMs + maxWaitMs };
    if (isNewStep || progress?.verdict !== 'passed' || progress.stepMs < this.#check.stepMs)
      this.#check.hasPassed = false;
    await onProgress(rollout);
    if (progress?.verdict !== 'passed') return this.#isHopeless(progress) ? 'undecided' : undefined;
    const percent = percentOf(route?.shares ?? [], guard.version);
    if (this.#runtime.check !== undefined && !this.#check.hasPassed) {
      // The next turn reads the verdict again, since a check may take long.
      await this.#runCheck(this.#runtime.check, percent, progress.stepMs);
      return !this.#check.hasPassed && this.#isHopeless(progress) ? 'undecided' : undefined;
    }
    const needsCheck = this.#runtime.check !== undefined;
    await this.#set(guard.steps.find((step) => step > percent) ?? 100, { ...guard, needsCheck }, revision);
    return undefined;
  }

  async #runCheck(check: NonNullable<RolloutRuntime['check']>, percent: number, stepMs: number): Promise<void> {
    const { clock } = this.#runtime;
    if (clock.monotonicMs() < this.#check.dueMs) return;
    const failure = await check(
      percent,
      Math.ceil(Math.max(checkMs.timeoutMin, this.#step.untilMs - clock.monotonicMs())),
    );
    this.#check = {
      hasPassed: failure === undefined,
      dueMs: failure ? clock.monotonicMs() + checkMs.pause : 0,
      stepMs,
    };
  }

  #isHopeless(progress: RolloutProgress | undefined): boolean {
    return progress?.verdict === 'rejecting' || this.#runtime.clock.monotonicMs() >= this.#step.untilMs;
  }

  /** Follows the present guard, if it is of this version and has the planned settings. */
  #adopt({ policy }: Rollout): boolean {
    const guard = policy?.guard;
    if (guard?.version !== this.#plan.version || guard.steps.length === 0) return false;
    const isOwn = this.#startedFrom !== undefined && policy?.revision !== this.#startedFrom;
    const isPlanned = JSON.stringify(this.#settings(guard)) === JSON.stringify(settingsOf(guard));
    if (isOwn || (guard.state === 'watching' && isPlanned)) this.#startTimeMs = guard.startTimeMs;
    return this.#startTimeMs !== undefined;
  }

  async #start({ policy }: Rollout): Promise<RolloutOutcome | undefined> {
    const { force, startOnly, version } = this.#plan;
    const { guard, revision = 0, route } = policy ?? {};
    let percent = percentOf(route?.shares ?? [], version);
    if (this.#startedFrom !== undefined && revision !== this.#startedFrom) return 'overridden';
    if (percent === 100) {
      const { others, own } = await this.#runtime.callable();
      if (own || !startOnly) return 'promoted';
      if (!others) return 'started';
      // The route has outlived the version's instances, so its next ones are judged like any others.
      percent = 0;
    }
    // A pipeline that is repeated must not bring a bad version back.
    const isExcluded = !force && route?.shares.some((share) => share.version === version && share.percent === 0);
    const rollback = isExcluded ? await this.#lastRollback() : undefined;
    if (rollback !== undefined) {
      this.last = { policy: rollback };
      return 'rolled-back';
    }
    if (!force && guard?.state === 'watching' && guard.version !== version) return 'blocked';
    const continued = guard?.state === 'watching' && guard.version === version ? guard : undefined;
    if (continued === undefined) await this.#runtime.beforeStart(route);
    const settings = this.#settings(continued);
    this.#startedFrom = revision;
    await this.#set(percent || (settings.steps?.[0] ?? 0), settings, revision);
    return undefined;
  }

  /** The route that has rolled the version back: that of its last guard, or the one that somebody set in its place. */
  async #lastRollback(): Promise<TrafficPolicy | undefined> {
    const { client, signal } = this.#runtime;
    const { namespace, service, version } = this.#plan;
    const { policies } = await client.listPolicies({ namespace, service, history: true, signal });
    const routes = [this.last.policy, ...policies.filter(({ route }) => route !== undefined)];
    const at = routes.findIndex((each) => each?.guard?.version === version);
    if (routes[at]?.guard?.state === 'rolled-back') return routes[at];
    // A later rollout is no judgement on this version.
    const next = routes[at - 1];
    return next?.guard === undefined &&
      next?.route?.shares.some((share) => share.version === version && share.percent === 0)
      ? next
      : undefined;
  }

  #settings(present: Guard | undefined): GuardOptions {
    const plan = this.#plan;
    return settingsOf({
      version: plan.version,
      reporters: plan.reporters ?? present?.reporters,
      steps: plan.steps ?? (present?.steps.length ? present.steps : defaultSteps),
      stepTimeMs: plan.stepTimeMs ?? present?.stepTimeMs,
      minCalls: plan.minCalls ?? present?.minCalls,
      // A start takes no next step, so it needs no check.
      needsCheck: this.#runtime.check !== undefined || (plan.startOnly && present?.needsCheck),
    });
  }

  async #set(percent: number, guard: GuardOptions, ifRevision: number): Promise<void> {
    const { client, signal } = this.#runtime;
    const { namespace, reason, service, version } = this.#plan;
    const route = { shares: [{ version, percent }] };
    await client.setPolicy(service, { namespace, route, guard: settingsOf(guard), ifRevision, reason, signal });
  }
}

function settingsOf({
  minCalls,
  needsCheck = false,
  reporters,
  steps,
  stepTimeMs,
  version,
}: GuardOptions): GuardOptions {
  return { version, reporters, steps, stepTimeMs, minCalls, needsCheck };
}
