import type { Membership } from '../../../client/types.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import { CliError, exitCodes } from '../../exit-codes.ts';
import type { Plan } from './plan.ts';
import type { Workload } from './workloads.ts';

/** @throws CliError 6 if the plan leaves out a member of the cluster, or has one that was removed. */
export function checkMembership({ domain, members: planned }: Plan, { members, removedIds }: Membership): void {
  // Members outside this release, such as read replicas on machines, are not the chart's concern.
  const dropped = members
    .filter(({ peerAddress }) => peerAddress.includes(`.${domain}:`))
    .map(({ memberId }) => memberId)
    .filter((memberId) => !planned.some(({ id }) => id === configuredIdOf(memberId)));
  if (dropped.length > 0) {
    const commands = dropped.map((id) => `\`rollcall cluster remove ${id}\``).join(', ');
    const message = `the values leave out ${dropped.join(', ')}, which the cluster still has`;
    const rollback = 'if this was `helm rollback`, also see "Upgrade" in docs/operating/helm.md';
    throw new CliError(exitCodes.conflict, message, `keep them in the values, or first run ${commands}; ${rollback}`);
  }
  // A member that has rejoined leaves its former id among the removed ones.
  const gone = planned
    .map(({ id }) => id)
    .filter((id) => removedIds.includes(id) && !members.some(({ memberId }) => configuredIdOf(memberId) === id));
  if (gone.length === 0) return;
  const message = `the values have ${gone.join(', ')}, which the cluster has removed; a removed id never works again`;
  const hint = 'lower `members`, or list such voters in `removedMembers`; give a read replica a new name';
  throw new CliError(exitCodes.conflict, message, hint);
}

/** For a cluster whose members are unknown. @throws CliError 6 if the plan leaves out a member that has objects. */
export function checkNoneDropped({ members, namespace }: Plan, workloads: ReadonlyMap<string, Workload>): void {
  const dropped = [...workloads].filter(([id]) => !members.some((member) => member.id === id));
  if (dropped.length === 0) return;
  const ids = dropped.map(([id]) => id).join(', ');
  const objects = dropped.map(([, { pod, set }]) => (set ? `statefulset/${set.name}` : `pod/${pod?.name}`));
  throw new CliError(
    exitCodes.conflict,
    `the values leave out ${ids}, and no leader confirms their removal`,
    `repair the cluster first; if they are no members, run \`kubectl delete -n ${namespace} ${objects.join(' ')}\``,
  );
}

/** Kubernetes would reject the change halfway through an upgrade. @throws CliError 6. */
export function checkVolumes({ members, namespace, volumes }: Plan, workloads: ReadonlyMap<string, Workload>): void {
  const sets = members.flatMap(({ id }) => workloads.get(id)?.set ?? []).filter((set) => set.volumes !== volumes);
  if (sets[0] === undefined) return;
  const command = `kubectl delete -n ${namespace} statefulset --cascade=orphan ${sets.map(({ name }) => name).join(' ')}`;
  throw new CliError(
    exitCodes.conflict,
    `a StatefulSet cannot change its volumes from "${sets[0].volumes}" to "${volumes}"`,
    `run \`${command}\`, which keeps the pods, and upgrade again; existing claims keep their size and class`,
  );
}
