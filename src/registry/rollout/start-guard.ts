import {
  type PolicyRecord,
  policyTableLimits,
  type RoutePolicy,
} from '../../core/state-machine/tables/policy-table.ts';
import { invalidField, RollcallError } from '../../domain/errors.ts';
import { noReasons } from '../../domain/call-reasons.ts';
import {
  type Baseline,
  formerRoute,
  guardLimits,
  type Guard,
  percentOf,
  servesAny,
  stepRoute,
  type VersionShare,
} from '../../domain/routing/guarded-route.ts';
import { type Figures, rounded } from '../call-stats/figures.ts';

/** The fields of a guard that a client sets. */
export type GuardRequest = Omit<Guard, 'baseline' | 'evidence' | 'former' | 'startTimeMs' | 'state'>;

interface Context {
  readonly present: PolicyRecord<RoutePolicy> | undefined;
  /** Those that have instances. */
  readonly versions: readonly string[];
  /** Those of the last minute. Undefined: the feature level allows no baseline. */
  readonly calls: Figures | undefined;
  /** Unix ms. */
  readonly nowMs: number;
}

/** Adds a guard to a route. It continues the present one, if that watches the same version. */
export function withGuard(route: RoutePolicy, request: GuardRequest, context: Context): RoutePolicy {
  const { steps, version } = request;
  const { nowMs, present } = context;
  const before = present?.policy.guard;
  const continued = before?.state === 'watching' && before.version === version ? before : undefined;
  if (continued?.needsCheck && !request.needsCheck && steps.length > 0) {
    const message = `the rollout of ${version} needs its check before each next step; repeat the command with --check`;
    throw new RollcallError('CALLS_AT_RISK', message, { field: 'route.guard.needs_check' });
  }
  const former = continued?.former ?? fitting(startingRoute(version, context), context);
  const percent = percentOf(route.shares, version);
  const guard: Guard = {
    ...request,
    reporters: request.reporters.length === 0 && continued ? continued.reporters : request.reporters,
    needsCheck: request.needsCheck || continued?.needsCheck === true,
    state: percent === 100 ? 'promoted' : 'watching',
    former,
    // It also tells a guard from its predecessor, whatever the clocks say.
    startTimeMs: continued?.startTimeMs ?? Math.max(Math.floor(nowMs), (before?.startTimeMs ?? 0) + 1),
    evidence: '',
    baseline: continued ? continued.baseline : baselineOf(version, context),
  };
  return { ...route, guard, shares: steps.length === 0 ? route.shares : stepRoute(former, version, percent) };
}

function baselineOf(canary: string, { calls, versions }: Context): Baseline | undefined {
  if (calls === undefined) return undefined;
  const others = versions.filter((version) => version !== canary);
  const { clientErrors, errors, latency, reasons = noReasons, ...whole } = rounded(calls);
  return {
    versions: others.length > guardLimits.versionsMax ? [] : others,
    calls: { calls: whole.calls, errors, clientErrors, latency, reasons },
  };
}

/** A route may have outlived its versions. Scaled as it is, it would leave all calls to the canary. */
function startingRoute(canary: string, { present, versions }: Context): VersionShare[] {
  const former = formerRoute(present?.policy, canary);
  const others = versions.filter((version) => version !== canary);
  return others.length === 0 || servesAny(former, others) ? former : former.filter(({ percent }) => percent === 0);
}

/** Each rollback adds a zero. The oldest ones make way for the new version, once they exclude no instance. */
function fitting(former: VersionShare[], { versions }: Context): VersionShare[] {
  if (former.length < policyTableLimits.sharesMax) return former;
  const isWhole = former.reduce((sum, { percent }) => sum + percent, 0) === 100;
  const unused = former.findLast(({ percent, version }) => percent === 0 && (isWhole || !versions.includes(version)));
  if (unused !== undefined) return former.filter((share) => share !== unused);
  const problem = `needs a place in the present route, which names ${former.length} other versions`;
  throw invalidField('route.guard.version', `${problem}; first set a route with fewer`);
}
