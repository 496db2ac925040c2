import { matchAll } from '../../../core/filter/compile-filter.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import type { ClusterView } from '../../routing/cluster-view.ts';
import type { RemoteReport, RemoteRequest } from '../../routing/remote-types.ts';
import type { FallbackReport } from './traffic-types.ts';

/** Where the calls to a service go, and why; undefined: it has no fallback. */
export function fallbackReport(
  clusters: ClusterView,
  { namespace, quotaKey, service }: RemoteRequest,
): FallbackReport | undefined {
  const query = { namespace, service, quotaKey, endpoint: '', protocol: '', matcher: matchAll };
  const fallback = clusters.fallbackOf(query);
  if (fallback === undefined) return undefined;
  const { callable, set } = clusters.read(query);
  const sources = clusters.sources(query);
  const places = fallback.clusters.map((cluster) => {
    const source = sources.find((each) => each.cluster === cluster);
    const share = set.parts.reduce((sum, part) => sum + (part.cluster === cluster ? part.share : 0), 0);
    return {
      cluster,
      percent: Math.ceil(100 * share - 1e-6),
      callable: source === undefined ? 0 : clusters.read({ ...query, cluster }).callable,
      problem: source?.problem ?? 'it is not a remote, or this member follows too many services there',
      hasGateway: (source?.gateway ?? '') !== '',
    };
  });
  return { namespace, service, atLeast: fallback.atLeast, callable, places };
}

/** The watched remote services whose calls currently leave this cluster. */
export function activeFallbacks(clusters: ClusterView, remotes: readonly RemoteReport[]): FallbackReport[] {
  const followed = new Map(remotes.flatMap(({ services }) => services.map((name) => [serviceTarget(name), name])));
  return [...followed.values()].flatMap((name) => fallbackReport(clusters, name) ?? []).filter(isActive);
}

/** Whether calls leave the cluster: those through a gateway do so as soon as an instance is missing. */
function isActive({ atLeast, callable, places }: FallbackReport): boolean {
  return places.some((place) => place.percent > 0 || (place.hasGateway && place.callable > 0 && callable < atLeast));
}

/** For metrics: the other clusters with a problem, and the services whose calls leave this one. */
export function remoteCounts(clusters: ClusterView): { readonly troubled: number; readonly active: number } {
  const reports = clusters.reports();
  return {
    troubled: reports.filter(({ problem }) => problem !== '').length,
    active: activeFallbacks(clusters, reports).length,
  };
}
