// Instances that get more calls than they should, or none.
import { groupBy } from '../../base/group-by.ts';
import {
  isCallable,
  metaOf,
  routeMarkOf,
  socketsOf,
  specOf,
  weightIn,
} from '../../core/state-machine/codecs/view-codec.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { sinceRestore } from '../../domain/routing/callable-set.ts';
import type { RouteMark } from '../../domain/routing/route-parts.ts';
import { namesOf } from '../../domain/service-target.ts';
import { stateOf } from '../health/health-tally.ts';
import type { InstanceTally } from '../call-stats/tallies.ts';
import { errorsText } from './call-texts.ts';
import { type CalledService, isLocal, isSettled, isWarm, ofInstance, peerGroups } from './called-service.ts';
import { type Finding, finding, medianOf, problemLimits } from './finding.ts';
import { type Place, placeOf, visit } from './placement.ts';
import { tagsOf } from './roles.ts';
import { failsTooOften } from '../call-stats/symptoms.ts';

interface Candidate {
  readonly place: Place;
  readonly weight: number;
  readonly tags: string;
  /** Its part of the route. Undefined: the service has none. */
  readonly route: RouteMark | undefined;
  readonly socket: string;
  readonly successes: number;
}

/** The last calls before a departure leave the figures sooner than this finding is listed. */
export function* strayFindings({ tally, target, viewOf }: CalledService): Generator<Finding> {
  for (const { instances } of tally.errors < thresholds.errors ? [] : tally.versions) {
    for (const each of instances.filter((one) => failsTooOften(one) && isLocal(one.id))) {
      const view = viewOf(each.id);
      if (view === undefined || stateOf(view) === 'drained')
        yield finding('instances-still-called', { target, instance: each.id, evidence: errorsText(each) });
    }
  }
}

export function busyFindings(service: CalledService): Finding[] {
  return service.tally.versions.flatMap(({ instances }) =>
    busyAmong(service, instances).length === 0
      ? []
      : peerGroups(service, instances, ({ id }) => id).flatMap((peers) => busyAmong(service, peers)),
  );
}

function busyAmong(service: CalledService, instances: readonly InstanceTally[]): Finding[] {
  const { busyCalls, busyFactor } = thresholds;
  const usual = medianOf(instances.map(({ calls }) => calls)) ?? 0;
  if (!instances.some(({ calls }) => calls >= Math.max(busyCalls, busyFactor * usual))) return [];
  const loads = instances.flatMap(({ calls, errors, id }) => {
    const view = service.viewOf(id);
    const weight = view && isCallable(view) && isSettled(service, id) ? (weightIn(specOf(view)) ?? 100) : 0;
    // Callers avoid an instance that fails, which is another problem.
    return weight === 0 || failsTooOften({ calls, errors }) ? [] : { id, calls, load: calls / weight };
  });
  const usualLoad = medianOf(loads.map(({ load }) => load)) ?? 0;
  return loads
    .filter(({ calls, load }) => calls >= busyCalls && load >= busyFactor * usualLoad)
    .flatMap(({ calls, id, load }) => {
      const evidence = `${calls} calls in the last minute, ${Math.round(load / usualLoad)} times as many for its weight`;
      return ofInstance('instances-busy', service, id, { evidence });
    });
}

/**
 * Instances without a successful call, although callers have no reason to leave them out. A call that hangs is never
 * reported, and callers avoid an instance that fails.
 */
export function* idleFindings(state: () => Registry, service: CalledService): Generator<void, Finding[]> {
  const { nowMs, tally, target } = service;
  if (tally.versions.some(({ context }) => context?.byKey)) return [];
  const working = tally.versions.flatMap(({ instances }) => instances.filter(({ calls, errors }) => calls > errors));
  const names = namesOf(target);
  const registered = state().services(names.namespace, names.service, '', 1).services[0]?.instances ?? 0;
  const successesOf = new Map(working.map(({ calls, errors, id }) => [id, calls - errors]));
  if (working.length >= registered || sumOf(successesOf.values()) < thresholds.peerCalls) return [];
  // Calls without an instance id may be those of the idle ones.
  const inexact = new Set(
    tally.versions.flatMap(({ calls, instances, version }) =>
      sumOf(instances.map((each) => each.calls)) < calls ? version : [],
    ),
  );
  if (inexact.size === tally.versions.length) return [];
  const all: Candidate[] = [];
  yield* visit(state, target, (view) => {
    const [place, spec] = [placeOf(view), specOf(view)];
    if (!isCallable(view) || inexact.has(place.version)) return;
    const successes = successesOf.get(place.instance) ?? 0;
    if (successes === 0 && !isWarm(view, nowMs)) return;
    // Callers may be meant to leave out an instance of a backup. If it is dead, it soon expires.
    if (successes === 0 && sinceRestore(metaOf(view), state().restored?.revision) === 'restored') return;
    const socket = JSON.stringify(socketsOf(spec).slice(0, 1));
    const tags = JSON.stringify(tagsOf(spec));
    all.push({ place, successes, socket, tags, weight: weightIn(spec) ?? 100, route: routeMarkOf(view) });
  });
  // Callers get only one of the instances with the same address.
  const calledSockets = new Set(all.flatMap(({ socket, successes }) => (successes > 0 ? socket : [])));
  const distinct = all.filter(({ socket, successes }) => successes > 0 || !calledSockets.has(socket));
  if (distinct.every(({ successes }) => successes > 0)) return [];
  const found = [...amongEquals(service, distinct), ...ofUncalledVersions(service, distinct)];
  return found.slice(0, problemLimits.findingsMax);
}

/** Only a filter or a subset is a reason for callers to tell such instances apart. */
function amongEquals({ listed, tally, target }: CalledService, all: readonly Candidate[]): Finding[] {
  const unfilteredPart =
    sumOf(tally.versions.map(({ unfilteredCalls }) => unfilteredCalls)) / (tally.calls - tally.errors);
  const groups = groupBy(all, ({ place, tags, weight }) => JSON.stringify([place.version, place.zone, weight, tags]));
  const failing = new Set(listed.flatMap(({ instance, kind }) => (kind === 'instances-fail-calls' ? instance : [])));
  return [...groups.values()].flatMap((equal) => {
    const idle = equal.filter(({ successes }) => successes === 0);
    const counts = equal.flatMap(({ successes }) => successes || []).sort((a, b) => a - b);
    const [fewest = 0, most = 0] = [counts[0], counts.at(-1)];
    if (idle.length > counts.length || fewest < thresholds.peerCalls || most > 2 * fewest) return [];
    const severity =
      idle.length < counts.length && fewest * unfilteredPart >= thresholds.peerCalls ? 'warning' : 'notice';
    const evidence = `no call has succeeded in the last minute, and at least ${fewest} at each peer`;
    return idle.map(({ place }) =>
      failing.has(place.instance)
        ? finding('instances-fail-calls', { target, evidence, ...place })
        : finding('instances-idle', { target, evidence, severity, ...place }),
    );
  });
}

/** A gRPC channel never calls a version that accepts no connection, so it has neither errors nor equal peers. */
function ofUncalledVersions({ tally, target }: CalledService, all: readonly Candidate[]): Finding[] {
  const calls = sumOf(all.map(({ successes }) => successes));
  const unfiltered = Math.min(calls, sumOf(tally.versions.map(({ unfilteredCalls }) => unfilteredCalls)));
  if (unfiltered < thresholds.dueCalls) return [];
  const called = new Set(tally.versions.map(({ version }) => version));
  const [peers, idle] = [
    all.filter(({ place }) => called.has(place.version)),
    all.filter(({ place, weight }) => !called.has(place.version) && weight > 0),
  ];
  const partOf = ({ place, route }: Candidate): string => (route?.named ? place.version : '');
  const sideOf = (each: Candidate): string => JSON.stringify([partOf(each), each.place.zone]);
  const calledParts = new Set(peers.map(partOf));
  // Callers may prefer their zone, but only within a part of the route.
  // Older callers do not report consistent hashing, which may leave most instances without calls.
  const loads = new Map(
    Array.from(groupBy(peers, sideOf), ([side, own]) => [
      side,
      medianOf(own.flatMap(({ successes, weight }) => (weight > 0 ? successes / weight : []))),
    ]),
  );
  return [...groupBy(idle, ({ place }) => place.version).values()].flatMap((own) => {
    const isByRoute = !calledParts.has(partOf(own[0]));
    const share = isByRoute
      ? (own[0].route?.percent ?? 0) / 100
      : sumOf(own.map((each) => each.weight * (loads.get(sideOf(each)) ?? 0))) / calls;
    if (share * unfiltered < thresholds.dueCalls) return [];
    const evidence = `its version has completed none of ${calls} calls in the last minute, despite its ${isByRoute ? 'route' : 'weight'}; it may hang, or accept no connection`;
    return own.map(({ place }) => finding('instances-idle', { target, evidence, ...place }));
  });
}

function sumOf(values: Iterable<number>): number {
  return [...values].reduce((sum, each) => sum + each, 0);
}
