// The calls to one service, and which of its instances are peers.
import { groupBy } from '../../base/group-by.ts';
import { isCallable, metaOf, warmUpMarkOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ProblemKind } from '../../domain/problems/kinds.ts';
import { thresholds as t } from '../../domain/problems/thresholds.ts';
import type { InstanceTally } from '../api/traffic/map-types.ts';
import type { ServiceTally } from '../api/traffic/recent-calls.ts';
import { type Finding, finding } from './finding.ts';
import { placeOf } from './placement.ts';
import { byRole } from './roles.ts';

type ViewOf = (id: string) => Uint8Array | undefined;

export interface CalledService {
  readonly target: string;
  readonly tally: ServiceTally;
  readonly viewOf: ViewOf;
  /** Its median in the past, if that is known. */
  readonly usualUs: number | undefined;
  /** Whether the list already says that this instance fails calls; '': the service or a version. */
  readonly isFailing: (id: string) => boolean;
  /** Whether the list already says that this version rejects calls. */
  readonly isRejecting: (version: string) => boolean;
  /** When it last had no healthy instance. */
  readonly outageEndMs?: number | undefined;
  readonly nowMs: number;
}

/** @param among Finds them in a group, with the evidence. */
export function outliersOf(
  service: CalledService,
  all: readonly InstanceTally[],
  among: (peers: readonly InstanceTally[]) => Map<InstanceTally, string>,
): [InstanceTally, string][] {
  if (among(all).size === 0) return [];
  return peerGroups(service, all).flatMap((peers) => {
    const found = among(peers);
    const blamed = new Set(withPeers(service, [...found.keys()], peers));
    return [...found].filter(([each]) => blamed.has(each));
  });
}

export function peerGroups<Each extends InstanceTally>(
  { tally, viewOf }: CalledService,
  all: readonly Each[],
): (readonly Each[])[] {
  const isFiltered = tally.versions.some(({ calls, errors, unfilteredCalls }) => unfilteredCalls < calls - errors);
  return isFiltered ? byRole(all, viewOf) : [all];
}

/**
 * Leaves out callable outliers without a callable peer that has their callers. The last instances may only be
 * overloaded, and must not be drained too. And the callers of one zone may send other requests than those of another.
 */
export function withPeers<Each extends InstanceTally>(
  service: CalledService,
  outliers: readonly Each[],
  all: readonly Each[],
): readonly Each[] {
  const isCalled = ({ id }: Each): boolean => getsCalls(service, id);
  if (!outliers.some(isCalled)) return outliers;
  const own = new Set(outliers);
  const zoneOf = ({ id }: Each): string => {
    const view = service.viewOf(id);
    return view === undefined ? '' : placeOf(view).zone;
  };
  const zones = [...groupBy(all, zoneOf).values()].map((group) => ({
    group,
    callers: group.reduce((bits, { callers = 0 }) => bits | callers, 0),
    hasPeer: group.some((each) => !own.has(each) && isCalled(each)),
  }));
  const offered = new Set(zones.flatMap(({ callers, hasPeer }) => (hasPeer ? callers : [])));
  return zones
    .filter(({ callers }) => [...offered].some((theirs) => (callers & ~theirs) === 0))
    .flatMap(({ group }) => group.filter((each) => own.has(each)));
}

export function getsCalls({ viewOf }: CalledService, id: string): boolean {
  const view = viewOf(id);
  return view !== undefined && isCallable(view);
}

/** The errors of another cluster's instance, such as `eu/web-1`, count for the service. */
export function isLocal(id: string): boolean {
  return !id.includes('/');
}

export function isSettled({ nowMs, viewOf }: CalledService, id: string): boolean {
  const view = viewOf(id);
  return view !== undefined && isWarm(view, nowMs);
}

/** A new instance may be slow, and get few calls. */
export function isWarm(view: Uint8Array, nowMs: number): boolean {
  return nowMs - metaOf(view).createTimeMs >= t.settledMs && warmUpMarkOf(view) === undefined;
}

export function isNew(service: CalledService, id: string): boolean {
  return service.viewOf(id) !== undefined && !isSettled(service, id);
}

/** An instance that gets no more calls does no more harm. */
export function ofInstance(
  kind: ProblemKind,
  { target, viewOf }: CalledService,
  id: string,
  fields: Partial<Finding>,
): Finding[] {
  const view = viewOf(id);
  return view !== undefined && isCallable(view) ? [finding(kind, { target, ...placeOf(view), ...fields })] : [];
}
