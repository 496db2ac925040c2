import type { GroupTarget } from '../../domain/balance/routed-balancer.ts';
import { type CallerRule, callerModeOf } from '../../domain/security/caller-rule.ts';
import { rollcall } from '../../gen/rollcall.js';
import { fromHeader } from '../convert.ts';
import type { ResolvedEndpoint } from '../types.ts';
import { drainedInText } from './released-members.ts';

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
  /** Absent in a watch, and in older cache files. */
  readonly unheardClusters?: readonly string[];
  /** Only for traces. */
  readonly excluded: readonly string[];
  /** As in rollcall.v1.DrainedInstances. Absent in older cache files. */
  readonly drained?: { readonly ids: readonly string[]; readonly tooMany: boolean };
  /** Absent: the service has none, or the answer comes from a watch. A feed replaces it with the held rule. */
  readonly rule?: CallerRule | undefined;
  /** Only in cache files, and absent in older ones: the revision of `rule`, in the cluster that the rule names. */
  readonly ruleRevision?: number | undefined;
}

/** @internal */
export function fromFollowResponse(response: rollcall.v1.FollowResponse): RoutingAnswer {
  const { degraded, excluded, failOpen, staleClusters, unheardClusters, warmUpMs, whyEmpty } = response;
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
  const drained = {
    ids: response.drained?.ids ?? drainedInText(excluded),
    tooMany: response.drained?.tooMany ?? false,
  };
  const answer = {
    clusterId,
    revision,
    targets,
    degraded,
    whyEmpty,
    failsOpen,
    warmUpMs,
    staleClusters,
    unheardClusters,
    excluded,
    drained,
  };
  return response.rule ? { rule: fromRule(response.rule as rollcall.v1.CallerRule), ...answer } : answer;
}

function fromRule({ clusterId, identity, mode, serverName }: rollcall.v1.CallerRule): CallerRule {
  return { mode: callerModeOf(mode), identity, callers: [], serverName, clusterId };
}
