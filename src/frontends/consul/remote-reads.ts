import type { CallableSet } from '../../domain/routing/callable-set.ts';
import type { Candidate } from '../../registry/routing/candidate.ts';
import type { ClusterView } from '../../registry/routing/cluster-view.ts';
import { assertKnown } from '../../registry/routing/cluster-view.ts';
import { untilCalled } from '../../base/until-called.ts';
import { matchAll } from '../../core/filter/compile-filter.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { ConsulRequest } from './request.ts';
import { indexOf } from './blocking.ts';
import { mapped } from './responses/lazy-json.ts';
import type { ListedInstance } from './passing.ts';
import { entryOf } from './shapes.ts';
import type { BlockingQueries } from './blocking-queries.ts';

/** The paths that accept the `dc` of another cluster. */
export const remotePaths = /^(?:health\/(?:service|checks)|catalog\/service)\/./;

/** The instances of a service in the cluster `asked.datacenter`. Waits for a change if the client knows them. */
export async function remoteEntries(
  clusters: ClusterView,
  waiting: BlockingQueries,
  request: ConsulRequest,
  service: string,
): Promise<{
  readonly index: number;
  readonly set: CallableSet<Candidate>;
  readonly list: () => Iterable<ListedInstance>;
}> {
  const { caller, datacenter: cluster, namespace, parameters } = request;
  const query = { namespace, service, cluster, endpoint: '', protocol: '', maybePortless: true, matcher: matchAll };
  const at = (revision: number): number => indexOf(revision, { restored: undefined });
  clusters.of(query, caller);
  await clusters.known(query);
  if (parameters.index >= at(clusters.read(query).revision)) {
    // The other cluster's data does not depend on a leader here.
    await waiting.hold(request, { authorize: () => clusters.of(query, caller), needsLeader: false }, (signal) =>
      untilCalled<void>((listener) => clusters.followElsewhere(query, listener), signal),
    );
  }
  const { revision, set } = clusters.of(query, caller);
  const there = clusters.elsewhere(cluster, query);
  assertKnown(there);
  // Consul's clients cannot call through a gateway.
  const views = there.gateway === '' ? (there.instances?.views ?? []) : [];
  const list = (): Iterable<ListedInstance> =>
    mapped(views, (view) => {
      const instance = rollcall.v1.InstanceView.decode(view);
      const id = `${cluster}/${instance.spec?.id}`;
      // The other cluster's `consul` field is not trusted.
      if (instance.spec) instance.spec.consul = '';
      return {
        id,
        entry: entryOf(instance, parameters.flag('passing') && set.failedOpen.has(id), { datacenter: cluster, at }),
      };
    });
  return { index: at(revision), set, list };
}
