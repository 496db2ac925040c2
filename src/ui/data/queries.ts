// The queries that several views share.
import { useMemo } from 'preact/hooks';
import { type FailOpen, failOpenModes } from '../../domain/routing/callable-set.ts';
import { failOpenIn } from '../../client/traffic/fail-open.ts';
import type { Route, TrafficPolicy } from '../../client/traffic/policy-types.ts';
import { call, stale } from './api.ts';
import { type Edge, edgesOf, type MapJson, type StatsJson } from './calls.ts';
import { type ServiceHealth, serviceHealth } from './health.ts';
import { type Live, useCall, usePoll, useServices } from './hooks.ts';
import {
  type ChangesJson,
  type DrainJson,
  type Names,
  type ServiceCount,
  type TimelineEntry,
  timelineOf,
} from './model.ts';
import { useReport } from './report.ts';
import { type GuardJson, guardOf } from './rollout.ts';

/** The window of the figures in lists. */
export const presentMs = 60_000;

/** Queries over all services cost a member more in a large registry, so they are repeated less often. */
export function scanIntervalMs(services: readonly ServiceCount[] = []): number {
  return services.reduce((sum, { registered }) => sum + registered, 0) > 2_000 ? 15_000 : 5_000;
}

interface Health extends Live<readonly ServiceHealth[]> {
  readonly stats: Live<StatsJson>;
  /** Changes whenever an instance does. */
  readonly counts: readonly ServiceCount[] | undefined;
}

export function useHealth({ withCalls }: { readonly withCalls: boolean }): Health {
  const { trouble, value: counts } = useServices();
  const report = useReport();
  // Each request makes all members add up their calls, and no problem depends on it.
  const options = { everyMs: 2 * scanIntervalMs(counts) };
  const stats = useCall<StatsJson>('traffic/get-call-stats', withCalls ? { windowMs: presentMs } : undefined, options);
  const value = useMemo(
    () => counts && serviceHealth(counts, stats.value?.versions ?? [], report),
    [counts, stats.value, report.services, report.isComplete],
  );
  return { value: report.isLoading ? undefined : value, trouble, stats, counts };
}

/** The edges from and to a service, or all. */
export function useEdges(names: Partial<Names>, windowMs: number): Live<MapJson> & { readonly edges: readonly Edge[] } {
  const request = { namespace: names.namespace, service: names.service, windowMs };
  const live = usePoll(JSON.stringify(request), () =>
    call<MapJson>('traffic/get-map', request).catch((error: Error & { field?: string }) => {
      // Older members reject a window, and return only the last reports.
      if (error.field === 'window_ms') return call<MapJson>('traffic/get-map', { ...request, windowMs: 0 });
      throw error;
    }),
  );
  return { edges: useMemo(() => edgesOf(live.value), [live.value]), ...live };
}

export interface ServiceDrain extends Names {
  readonly drain: DrainJson;
}

export function useDrains(): readonly ServiceDrain[] {
  return useCall<{ drains: readonly ServiceDrain[] }>('traffic/list-drains', stale).value?.drains ?? [];
}

interface PolicyJson extends Names {
  readonly route?: {
    readonly shares: Route['shares'];
    readonly reviewAfterMs: string;
    readonly guard?: GuardJson | null;
  } | null;
  readonly failOpen?: { readonly mode: string } | null;
  readonly identity: string;
  readonly reason: string;
  readonly timeMs: string;
  readonly revision: string;
}

export type RoutePolicy = TrafficPolicy & { readonly route: Route };

/** The routes of all services, or the route and the fail-open policy of one. */
export function usePolicies(names?: Names): { readonly routes: readonly RoutePolicy[]; readonly failOpen: FailOpen } {
  const request = { ...names, ...stale };
  const { policies = [] } = useCall<{ policies: PolicyJson[] }>('traffic/list-policies', request).value ?? {};
  const routes = policies.flatMap(({ identity, namespace, reason, revision, route, service, timeMs }) => {
    const policy = { namespace, service, identity, reason, timeMs: Number(timeMs), revision: Number(revision) };
    if (!route) return [];
    const { guard, reviewAfterMs, shares } = route;
    return {
      route: { shares, reviewAfterMs: Number(reviewAfterMs) },
      ...(guard && { guard: guardOf(guard) }),
      ...policy,
    };
  });
  const modes = policies.map(({ failOpen, service }) => ({
    service,
    failOpen: failOpenModes.find((mode) => failOpen?.mode.endsWith(mode.toUpperCase())) ?? null,
  }));
  return { routes, failOpen: failOpenIn(modes, names?.service ?? '') };
}

const namespacesMax = 8;

/**
 * The latest changes of the first namespaces among these services, the latest first.
 *
 * @param timeline Adds policies and settings, which change without `services`.
 */
export function useRecentChanges(
  services: readonly ServiceCount[] | undefined,
  pageSize: number,
  timeline: boolean = false,
): readonly TimelineEntry[] {
  const namespaces = [...new Set(services?.map(({ namespace }) => namespace))].slice(0, namespacesMax).sort();
  const load = async (): Promise<TimelineEntry[]> => {
    const pages: ChangesJson[] = [];
    for (const namespace of namespaces)
      pages.push(await call<ChangesJson>('registry/list-changes', { namespace, pageSize, timeline, ...stale }));
    return timelineOf(pages);
  };
  const revision = timeline ? undefined : services;
  return usePoll(namespaces.join(), load, { revision, everyMs: 2 * scanIntervalMs(services) }).value ?? [];
}

/** The revision at which the cluster was restored, if it was. */
export function useRestoredAt(): number | undefined {
  const { value } = useCall<{ readonly restoredRevision?: string }>('cluster/status', {}, { everyMs: 15_000 });
  return Number(value?.restoredRevision ?? 0) || undefined;
}
