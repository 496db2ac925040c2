import { type CallableSet, isCallable } from '../../../domain/routing/callable-set.ts';
import { assertKnown } from '../registry/remote-watches.ts';
import type { Candidate } from '../traffic/candidate.ts';
import type { ClusterQuery, ClusterView } from '../traffic/cluster-view.ts';
import type { ServiceSet } from '../traffic/service-sets.ts';
import type { Answer } from './encode-follow.ts';
import { followLimits } from './limits.ts';

/** By rollcall.v1.InstanceStatus. */
const statusNames = [undefined, 'starting', undefined, 'draining', 'down'];

/**
 * The part of an answer that is the same for all callers of a query.
 *
 * @throws RollcallError if the query names a cluster whose instances are unknown.
 */
export function describeService(
  clusters: ClusterView,
  query: ClusterQuery,
  service: ServiceSet,
): Omit<Answer, 'targets'> {
  const sources = clusters.sources(query);
  if (query.cluster !== undefined) sources.forEach(assertKnown);
  const { set } = service;
  return {
    degraded: set.degraded,
    whyEmpty: set.instances.length > 0 ? '' : whyEmpty(query, service),
    failOpen: clusters.failOpenOf(query).mode,
    staleClusters: sources.filter(({ isStale }) => isStale).map(({ cluster }) => cluster),
    excluded: excludedFrom(set),
  };
}

function whyEmpty(query: ClusterQuery, { registered }: ServiceSet): string {
  const { cluster, endpoint, matcher, namespace, protocol, service } = query;
  const command = cluster === undefined ? `explain ${service}` : `resolve ${service} --cluster ${cluster}`;
  const option = namespace === 'default' ? '' : ` --namespace ${namespace}`;
  const detail = registered === 0 && endpoint + protocol + matcher.key !== '' ? ': none matches the query' : '';
  return `no instance of ${service} can be called${detail}; \`rollcall ${command}${option}\` says why`;
}

function excludedFrom({ failedOpen, registered }: CallableSet<Candidate>): string[] {
  return registered
    .filter((instance) => !isCallable(instance) && !failedOpen.has(instance.id))
    .slice(0, followLimits.excludedMax)
    .map(({ drained, id, status }) => `${id}: ${statusNames[status] ?? (drained ? 'drained' : 'its check fails')}`);
}
