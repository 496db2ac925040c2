import { peerMessage } from '../../base/encoding/peer-message.ts';
import type { Clock } from '../../base/clock.ts';
import { matchAll } from '../../core/filter/compile-filter.ts';
import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import { markDrained } from '../../core/replica/mark-drained.ts';
import type { Replica } from '../../core/replica/types.ts';
import { specOf, versionAndZoneOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import {
  encodePolicyCommand,
  policiesOf,
  policyOf,
  type PolicyRecord,
  policyTableName,
  type RoutePolicy,
} from '../../core/state-machine/tables/policy-table.ts';
import type { ChangeEvent } from '../../core/state-machine/types.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { isCallable } from '../../domain/routing/callable-set.ts';
import {
  formerRoute,
  type Guard,
  guardLimits,
  percentOf,
  servesAny,
  stepRoute,
  type VersionShare,
} from '../../domain/routing/guarded-route.ts';
import { namesOf } from '../../domain/service-target.ts';
import * as wire from '../../gen/peer-queries.ts';
import type { ComparedCalls, RolloutProgress } from '../../gen/responses.ts';
import { serviceTarget } from '../auth/permissions.ts';
import { takenFromSessions } from '../health/mishaps.ts';
import { sumOf } from '../call-stats/figures.ts';
import type { ServiceSet } from '../routing/service-sets.ts';
import type { ServiceView } from '../routing/service-view.ts';
import { BadInstances } from './bad-instances.ts';
import { addSides, Comparison, noSide, type Symptom } from './comparison.ts';
import { Crashes, endOf } from './crashes.ts';
import { addCalls, addReporters, type GuardedCalls, isNewer, type ServiceCalls } from './guarded-calls.ts';
import { Stalls } from './stalls.ts';
import { capacityOf, forcedRetries, type Verdict, verdictOf } from './verdict.ts';

export interface GuardsOptions {
  readonly replica: Replica;
  readonly view: Pick<ServiceView, 'read'>;
  readonly calls: GuardedCalls;
  readonly clock: Clock;
}

/** A route with a guard that is watching, and the leader's findings about it. */
interface Watched {
  readonly record: PolicyRecord<RoutePolicy>;
  readonly guard: Guard;
  readonly comparison: Comparison;
  readonly badInstances: BadInstances;
  readonly stalls: Stalls;
  reporters: readonly string[];
  /** Rounds since the last comparison. */
  quietRounds: number;
}

/** As often as the libraries report. */
const roundMs = 5_000;
const quietRoundsMax = 3;

const requestMessage = peerMessage('rollout request', {
  write: wire.writeRolloutRequest,
  read: wire.readRolloutRequest,
});
const responseMessage = peerMessage('rollout', {
  write: wire.writeRolloutResponse,
  read: (reader) =>
    wire.readRolloutResponse(reader, { reporters: guardLimits.reportersMax, newerVersions: guardLimits.versionsMax }),
});
const unknownProgress: RolloutProgress = {
  verdict: 'undecided',
  detail: 'the leader has not reported on this step',
  stepMs: 0,
  stepCalls: 0,
  canary: comparedCalls(new Comparison(), 'canary'),
  others: comparedCalls(new Comparison(), 'others'),
  slowUs: 0,
  revealedErrors: 0,
  reporters: [],
  newerVersions: [],
};

/** Judges guarded versions on the leader, and rolls back bad ones. A new leader begins without their calls. */
export class Guards {
  readonly #options: GuardsOptions;
  /** By `namespace/service`; undefined: this member does not lead. */
  #watched: Map<string, Watched> | undefined;
  /** By `namespace/service`. Every member records them, so that a new leader knows them too. */
  readonly #crashes = new Map<string, Crashes>();

  constructor(options: GuardsOptions) {
    this.#options = options;
    options.replica.onQuery('rollout', async (_from, bytes) => {
      const { revision, target } = requestMessage.decode(bytes);
      const { namespace, service } = namesOf(target);
      const record = policyOf(options.replica.state.table(policyTableName), 'route', { namespace, service });
      return responseMessage.encode({ progress: record?.revision === revision ? this.findings(record) : undefined });
    });
  }

  /** Requests the findings about a guarded route from the leader. */
  async progressOf(record: PolicyRecord): Promise<RolloutProgress> {
    const { replica } = this.#options;
    const { leader } = replica.status();
    const request = requestMessage.encode({ target: serviceTarget(record), revision: record.revision });
    const response = leader === '' ? undefined : await replica.request(leader, 'rollout', request);
    return responseMessage.responseIn(response)?.progress ?? unknownProgress;
  }

  /** Undefined unless this member leads, and the route's guard is watching. */
  findings(record: PolicyRecord<RoutePolicy>): RolloutProgress | undefined {
    const watched = this.#watch(record);
    if (watched === undefined) return undefined;
    const { comparison, guard, reporters } = watched;
    const set = this.#setOf(record);
    return {
      ...this.#verdict(watched, set),
      stepMs: Math.round(comparison.step.ms),
      stepCalls: Math.min(comparison.step.calls, Number.MAX_SAFE_INTEGER),
      canary: comparedCalls(comparison, 'canary'),
      others: comparedCalls(comparison, 'others'),
      slowUs: comparison.slowUs,
      revealedErrors: Math.round(comparison.revealedRate * 1_000_000),
      reporters,
      newerVersions: uncomparedVersions(set, guard).slice(0, guardLimits.versionsMax),
    };
  }

  /** The version of each registered instance. */
  versionsOf(name: ServiceName): string[] {
    return this.#setOf(name).registered.map(({ version }) => version);
  }

  leaderTask(context: LeaderTaskContext): LeaderTask {
    let [lastTick, isBusy] = [0, false];
    return {
      lead: () => (this.#watched = new Map()),
      follow: () => (this.#watched = undefined),
      applied: ({ events, sessions }) => {
        // A member that is far behind is replaying old changes.
        const { replica } = this.#options;
        if (events.length === 0 || replica.state.table(policyTableName).count('route') === 0) return;
        if (replica.ageMs() > thresholds.staleMs) return;
        const isTaken = takenFromSessions(sessions);
        for (const event of events) this.#record(event, isTaken(event.name));
      },
      tick: (nowTick) => {
        if (this.#watched === undefined || isBusy || (nowTick - lastTick) * context.tickMs < roundMs) return;
        [lastTick, isBusy] = [nowTick, true];
        this.#round(context)
          .catch(context.onError)
          .finally(() => (isBusy = false));
      },
    };
  }

  /** Brings the findings up to date with the route. */
  #watch(record: PolicyRecord<RoutePolicy>): Watched | undefined {
    const { guard } = record.policy;
    if (this.#watched === undefined || guard?.state !== 'watching') return undefined;
    const known = this.#watched.get(serviceTarget(record));
    if (known?.record.revision === record.revision) return known;
    const isSame = known?.guard.startTimeMs === guard.startTimeMs && known.guard.version === guard.version;
    const watched = isSame
      ? { ...known, record, guard }
      : {
          record,
          guard,
          comparison: new Comparison(),
          badInstances: new BadInstances(),
          stalls: new Stalls(),
          reporters: [],
          quietRounds: 0,
        };
    watched.comparison.nextStep();
    this.#watched.set(serviceTarget(record), watched);
    return watched;
  }

  #watchAll(): Watched[] {
    const routes = policiesOf(this.#options.replica.state.table(policyTableName), 'route');
    const all = [...routes].flatMap((record) => this.#watch(record) ?? []);
    this.#watched &&= new Map(all.map((each) => [serviceTarget(each.record), each]));
    return all;
  }

  #record(event: ChangeEvent, isTaken: boolean): void {
    const [{ clock, replica }, { before, name }] = [this.#options, event];
    const end = before && endOf(event, before, isTaken);
    const guard = end && policyOf(replica.state.table(policyTableName), 'route', name)?.policy.guard;
    if (!before || !end || guard?.state !== 'watching' || versionAndZoneOf(specOf(before)).version !== guard.version)
      return;
    const [target, nowMs] = [serviceTarget(name), clock.monotonicMs()];
    if (end !== 'planned' && end !== 'failing') {
      for (const [other, each] of this.#crashes) if (each.isForgotten(nowMs)) this.#crashes.delete(other);
      const crashes = this.#crashesOf(name, guard) ?? new Crashes(guard.startTimeMs);
      this.#crashes.set(target, crashes);
      crashes.add(event, before, end, nowMs);
    }
    const comparison = this.#watched?.get(target)?.comparison;
    // A restart may be a crash, or a new build. A long step keeps part of its time, or scaling would hold it for ever.
    const keptMs = Math.max(0, guard.stepTimeMs - thresholds.flapsWithinMs);
    if (comparison) comparison.step = { ms: Math.min(comparison.step.ms, keptMs), calls: 0, endedId: name.id };
  }

  #crashesOf(name: ServiceName, { startTimeMs }: Guard): Crashes | undefined {
    const crashes = this.#crashes.get(serviceTarget(name));
    return crashes?.startTimeMs === startTimeMs ? crashes : undefined;
  }

  #verdict({ badInstances, comparison, guard, quietRounds, record, stalls }: Watched, set: ServiceSet['set']): Verdict {
    const ids = callableIds(set, guard);
    return verdictOf(comparison, guard, capacityOf(set, guard.version), {
      badInstance: badInstances.worst((id) => ids.includes(id)),
      stalls: stalls.describe(),
      isStreaming: stalls.isStreaming,
      crash: this.#crashesOf(record, guard)?.recent(this.#options.clock.monotonicMs()),
      isLastStep: percentOf(record.policy.shares, guard.version) >= (guard.steps.at(-2) ?? 0),
      isQuiet: quietRounds >= quietRoundsMax,
    });
  }

  #setOf({ namespace, service }: ServiceName): ServiceSet['set'] {
    return this.#options.view.read({ namespace, service, endpoint: '', protocol: '', matcher: matchAll }).set;
  }

  async #round(context: LeaderTaskContext): Promise<void> {
    if (this.#watchAll().length === 0) return;
    const taken = new Map<string, ServiceCalls>();
    for (const each of await this.#options.calls.takeAll()) {
      const key = `${each.target} ${each.startTimeMs}`;
      taken.set(key, addCalls(taken.get(key), each));
    }
    // A guard that fails must not keep the others from their rollbacks.
    const judge = async (watched: Watched): Promise<void> => {
      const evidence = this.#judge(watched, taken.get(`${serviceTarget(watched.record)} ${watched.guard.startTimeMs}`));
      if (evidence !== undefined) await this.#rollBack(context, watched, evidence);
    };
    await Promise.all(this.#watchAll().map((watched) => judge(watched).catch(context.onError)));
  }

  async #rollBack({ propose }: LeaderTaskContext, watched: Watched, evidence: string): Promise<void> {
    const { guard, record, reporters } = watched;
    const { namespace, revision, service } = record;
    const reportedBy = reporters.length > 0 ? `; reported by ${reporters.join(', ')}` : '';
    const policy: RoutePolicy = {
      ...record.policy,
      shares: this.#rolledBack(record, guard),
      guard: { ...guard, state: 'rolled-back', evidence: evidence + reportedBy },
    };
    // The condition makes a change by hand win, and a second leader's rollback void.
    const command = encodePolicyCommand({ kind: 'set-if', namespace, service, policy, revision });
    await propose({ kind: 'change-table', table: policyTableName, command }, `rolled back: ${evidence}`);
    await markDrained((body) => propose(body, 'a version was rolled back'), record);
  }

  /** The former route, unless none of its versions is left to take the calls. */
  #rolledBack(record: PolicyRecord<RoutePolicy>, { former, version }: Guard): VersionShare[] {
    const others = this.#setOf(record).instances.filter((each) => each.version !== version && isCallable(each));
    const isServed = servesAny(former, [...new Set(others.map((each) => each.version))]);
    return stepRoute(isServed ? former : formerRoute({ shares: record.policy.shares }, version), version, 0);
  }

  /** Returns the reason for a rollback, if there is one. */
  #judge(watched: Watched, calls: ServiceCalls | undefined): string | undefined {
    const { comparison, guard, record } = watched;
    const { canary = noSide, instances = [], newer = noSide, others: former = noSide, reporters = [] } = calls ?? {};
    const set = this.#setOf(record);
    const capacity = capacityOf(set, guard.version);
    const others = uncomparedVersions(set, guard).length > 0 ? former : addSides(former, newer);
    // The baseline is that of all callers, whose latency and rejections may differ from those of some reporters.
    const among = guard.reporters.length === 0 ? (['failed', 'rejected', 'slow'] as const) : (['failed'] as const);
    if (guard.baseline !== undefined) comparison.addWhole(sumOf([canary, former, newer]), guard.baseline.calls, among);
    const isCompared = comparison.add({ canary, others, ms: roundMs }, (counted) => forcedRetries(capacity, counted));
    watched.badInstances.add(instances, others, comparison.slowUs);
    watched.stalls.add(canary, others);
    watched.quietRounds = isCompared ? 0 : watched.quietRounds + 1;
    watched.reporters = addReporters(watched.reporters, reporters);
    const { detail, verdict } = this.#verdict(watched, set);
    return verdict === 'failing' && capacity.others > 0 ? detail : undefined;
  }
}

function callableIds({ instances }: ServiceSet['set'], { version }: Guard): string[] {
  return instances.flatMap((each) => (each.version === version && isCallable(each) ? each.id : []));
}

/** Versions that have appeared after the guard are no measure, unless they have replaced all former ones. */
function uncomparedVersions({ parts }: ServiceSet['set'], guard: Guard): string[] {
  const called = new Set(
    parts.flatMap(({ instances, share }) => (share > 0 ? instances.map(({ version }) => version) : [])),
  );
  called.delete(guard.version);
  const newer = [...called].filter((version) => isNewer(guard, version));
  return newer.length < called.size ? newer : [];
}

/** Clients may report any numbers, and the sums must still be encoded. */
function comparedCalls({ tests }: Comparison, side: 'canary' | 'others'): ComparedCalls {
  const count = (symptom: Symptom, field: 'bad' | 'calls' = 'bad'): number =>
    Math.min(tests[symptom][side][field], Number.MAX_SAFE_INTEGER);
  return {
    calls: count('errors', 'calls'),
    errors: count('errors'),
    clientErrors: count('rejected'),
    timedCalls: count('slow', 'calls'),
    slowCalls: count('slow'),
    abandoned: count('abandoned'),
  };
}
