import { configuredIdOf } from '../../../domain/member-ids.ts';
import type { ClusterView } from '../cluster-status.ts';
import type { Plan } from './plan.ts';
import type { MemberPod, Workload } from './workloads.ts';

export type Step =
  | { readonly kind: 'done' }
  | { readonly kind: 'replace'; readonly pod: MemberPod }
  | { readonly kind: 'wait'; readonly reasons: readonly string[] };

export interface Observation {
  readonly workloads: ReadonlyMap<string, Workload>;
  readonly view: ClusterView;
  /**
   * The commit index of an earlier observation, which a member must have applied. Under load, none ever has the
   * present one. Undefined: there was no leader.
   */
  readonly committed: number | undefined;
}

/** Lets clients connect again, and reveals a member that fails just after its start. */
const settleMs = 5_000;

/** Decides which pod to replace, so that at most one working member is missing at a time. Pure. */
export function nextStep({ members }: Plan, observation: Observation): Step {
  const { view, workloads } = observation;
  const states = members.map(({ id, isVoter }) => {
    const { pod, set } = workloads.get(id) ?? {};
    const peers = view.leader?.members.filter(({ memberId }) => configuredIdOf(memberId) === id) ?? [];
    const isOutdated = set?.revision !== undefined && pod?.isTerminating === false && pod.revision !== set.revision;
    const ofMember = memberTrouble(id, isVoter, observation);
    const trouble = podTrouble({ pod, set }) ?? ofMember;
    return {
      id,
      isVoter: isVoter || peers.some(({ kind }) => kind !== 'learner'),
      outdated: isOutdated ? pod : undefined,
      isDown: pod?.isReady !== true && !peers.some(({ reachable }) => reachable),
      hasWorkingMember: pod?.isMemberReady === true && ofMember === undefined,
      awaitsNode: pod?.isUnschedulable === true && view.leader !== undefined && peers.length === 0,
      leads: configuredIdOf(view.leader?.memberId ?? '') === id,
      reason: trouble && `member ${id} ${trouble}`,
    };
  });
  // Replacing it costs nothing, and repairs an upgrade that has failed.
  const down = states.find(({ isDown, outdated }) => isDown && outdated !== undefined)?.outdated;
  if (down !== undefined) return { kind: 'replace', pod: down };

  // Read replicas come last, so that one in a lost zone does not hold the voters back.
  const rank = ({ isVoter, leads, reason }: (typeof states)[number]): number =>
    isVoter ? (reason === undefined ? 1 + Number(leads) : 0) : 3 + Number(reason === undefined);
  const [next] = states.filter(({ outdated }) => outdated !== undefined).toSorted((a, b) => rank(a) - rank(b));
  // A new member without a node has no vote yet, and the anti-affinity of outdated pods may be what keeps it out.
  const needed = states
    .filter((state) => state !== next && (state.isVoter || next?.isVoter !== true))
    .filter(({ awaitsNode }) => !awaitsNode || next === undefined)
    // Otherwise no upgrade could repair a sidecar that fails in all pods.
    .filter(({ hasWorkingMember, outdated }) => !hasWorkingMember || outdated === undefined);
  const outsiders = (view.leader?.members ?? [])
    .filter(({ kind, reachable }) => kind !== 'learner' && !reachable)
    .filter(({ memberId }) => next !== undefined && !members.some(({ id }) => id === configuredIdOf(memberId)));
  const reasons = [
    ...needed.flatMap(({ reason }) => reason ?? []),
    ...outsiders.map(({ memberId }) => `voter ${memberId}, which is not of this release, is silent`),
  ];
  if (reasons.length > 0) return { kind: 'wait', reasons };
  return next?.outdated === undefined ? { kind: 'done' } : { kind: 'replace', pod: next.outdated };
}

function podTrouble({ pod, set }: Workload): string | undefined {
  if (set?.revision === undefined) return 'has no current StatefulSet';
  if (pod === undefined) return `has no pod; see \`kubectl describe statefulset ${set.name}\``;
  if (pod.isTerminating) return 'stops';
  if (pod.isReady) return undefined;
  return `is not ready${pod.trouble === '' ? '' : ` (${pod.trouble})`}`;
}

function memberTrouble(id: string, isVoter: boolean, { committed, view }: Observation): string | undefined {
  const { clusters, leader, surveyed } = view;
  const own = surveyed.find(({ address, memberId }) =>
    memberId === undefined ? address.includes(`-${id}-0.`) : configuredIdOf(memberId) === id,
  );
  const report = surveyed.find((each) => configuredIdOf(each.report?.memberId ?? '') === id)?.report;
  if (report === undefined) return `does not respond${own?.error === undefined ? '' : `: ${own.error}`}`;
  if (clusters.length > 1) return `is in one of ${clusters.length} clusters; see \`rollcall status\``;
  if (leader === undefined || committed === undefined) return 'has no leader';
  const peer = leader.members.find(({ memberId }) => memberId === report.memberId);
  if (peer?.reachable !== true) return 'has no contact with the leader';
  if (report.fenced) return 'is fenced';
  if (isVoter && peer.kind !== 'voter') return 'does not vote yet';
  if (report.appliedIndex < committed) return 'has not caught up';
  return report.uptimeMs < settleMs ? 'has just started' : undefined;
}
