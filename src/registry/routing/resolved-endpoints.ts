import { must } from '../../base/assert.ts';
import type { CallableSet } from '../../domain/routing/callable-set.ts';
import { type ChoiceOptions, chooseInstances } from '../../domain/routing/choose-instances.ts';
import { calledNow } from '../../domain/routing/fallback.ts';
import { hasPlannedShares, millionths, routingAnswer, type RoutingTarget } from '../../domain/routing/routing.ts';
import type { Candidate, RoutedEndpoint } from './candidate.ts';

type Endpoints = ReadonlyMap<Candidate, RoutedEndpoint>;

/** Whole answers by zone. Callers choose the zones, so their number is limited. */
const cache = new WeakMap<CallableSet<Candidate>, Map<string, Endpoints>>();
const zonesMax = 4;

/** The routing answer in the order of `Resolve`, whose first endpoint is drawn by share. It has no standby clusters. */
export function resolvedEndpoints(set: CallableSet<Candidate>, options: ChoiceOptions): RoutedEndpoint[] {
  if (set.instances.length === 0) return [];
  const { countMax, zone } = options;
  const shares = hasPlannedShares(set) ? wholeAnswer(set, zone) : undefined;
  const chosen = chooseInstances({ parts: calledNow(set.parts) }, shares ? { shares, ...options } : options);
  const endpoints =
    chosen.length < countMax
      ? wholeAnswer(set, zone)
      : endpointsOf(routingAnswer(set, { zone, subset: new Set(chosen) }));
  return chosen.map((instance) => must(endpoints.get(instance), 'target of a chosen instance'));
}

function wholeAnswer(set: CallableSet<Candidate>, zone: string): Endpoints {
  const byZone = cache.get(set) ?? new Map<string, Endpoints>();
  const cached = byZone.get(zone);
  if (cached !== undefined) return cached;
  const endpoints = endpointsOf(routingAnswer(set, { zone }));
  if (byZone.size < zonesMax) cache.set(set, byZone.set(zone, endpoints));
  return endpoints;
}

function endpointsOf(targets: readonly RoutingTarget<Candidate>[]): Endpoints {
  return new Map(
    targets.map(({ instance, priority, share }) => [instance, routedEndpoint(instance, priority, millionths(share))]),
  );
}

export function routedEndpoint(instance: Candidate, priority: number, share: number): RoutedEndpoint {
  const { id, address, port, protocol, name, weight, zone, version, cluster = '' } = instance;
  return { id, address, port, protocol, name, weight, zone, version, cluster, priority, share };
}
