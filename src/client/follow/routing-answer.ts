import type { GroupTarget } from '../../domain/balance/routed-balancer.ts';
import { rollcall } from '../../gen/rollcall.js';
import { fromHeader } from '../convert.ts';
import type { ResolvedEndpoint } from '../types.ts';

/** @internal */
export interface RoutedEndpoint extends GroupTarget, ResolvedEndpoint {
  readonly cluster?: string;
}

/**
 * The targets of a resolver: the content of a rollcall.v1.FollowResponse. Cache files hold it as JSON.
 * @internal
 */
export interface RoutingAnswer {
  readonly clusterId: string;
  readonly revision: number;
  readonly targets: readonly RoutedEndpoint[];
  readonly degraded: boolean;
  /** '' if there are targets, or the member gives no reason. */
  readonly whyEmpty: string;
  /** False under the policy `fail-open off`. */
  readonly failsOpen: boolean;
  /** Above 0: the shares include a warm-up. Absent in a watch, and in older cache files. */
  readonly warmUpMs?: number;
  readonly staleClusters: readonly string[];
  readonly excluded: readonly string[];
}

/** @internal */
export function fromFollowResponse(response: rollcall.v1.FollowResponse): RoutingAnswer {
  const { degraded, excluded, failOpen, staleClusters, warmUpMs, whyEmpty } = response;
  const { clusterId, revision } = fromHeader(response.header);
  const targets = (response.targets as rollcall.v1.Target[]).flatMap(
    ({ endpoint, group, incarnation, priority, share }) => {
      if (!endpoint) return [];
      const { address, cluster, id, name, port, protocol, version, weight, zone } =
        endpoint as rollcall.v1.ResolvedEndpoint;
      const target = { id, address, port, protocol, name, weight, zone, version, priority, share, group, incarnation };
      return cluster === '' ? target : { cluster, ...target };
    },
  );
  const failsOpen = failOpen !== rollcall.v1.FailOpenMode.FAIL_OPEN_MODE_OFF;
  return { clusterId, revision, targets, degraded, whyEmpty, failsOpen, warmUpMs, staleClusters, excluded };
}
