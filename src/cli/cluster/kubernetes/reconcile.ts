import type { Clock } from '../../../base/clock.ts';
import { ClientError } from '../../../client/client-error.ts';
import type { Membership } from '../../../client/types.ts';
import { CliError, exitCodes } from '../../exit-codes.ts';
import { ignoreRejection } from '../../unless-rejected.ts';
import { formatDuration } from '../../values.ts';
import { type ClusterView, reportsOf } from '../cluster-status.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import { nextStep, type Step } from './next-step.ts';
import type { Plan } from './plan.ts';
import { ApiUnavailable, type Workload, type Workloads } from './workloads.ts';

/** Each method rejects with ClientError if the members cannot be called. */
export interface Members {
  survey(): Promise<ClusterView>;
  /** According to the leader: others may lag. */
  membership(view: ClusterView): Promise<Membership>;
  setRoles(roles: Plan['roles']): Promise<void>;
}

export interface ReconcilerOptions {
  readonly plan: Plan;
  readonly workloads: Workloads;
  readonly members: Members;
  readonly clock: Clock;
  /** How long one step may take. */
  readonly waitMs: number;
  readonly say: (line: string) => void;
}

const pollMs = 1_000;
const checkWaitMsMax = 60_000;
/** A member that joins may exit once or twice, if it starts while no other responds. */
const restartsMax = 3;

/** Brings the members of a Helm release to its plan. */
export class Reconciler {
  readonly #options: ReconcilerOptions;
  /** The restarts that each pod had when it was first seen, by uid. */
  readonly #restarts = new Map<string, number>();
  #committed: number | undefined;
  #hasSetRoles = false;

  constructor(options: ReconcilerOptions) {
    this.#options = options;
  }

  /** Changes nothing. @throws CliError if the release must not be changed to the plan. */
  async check(): Promise<void> {
    const { members, plan, waitMs, workloads } = this.#options;
    await this.#repeat(Math.min(waitMs, checkWaitMsMax), async () => {
      const found = await workloads.list();
      if (found.size === 0) return { kind: 'done' };
      // An upgrade must be able to repair a cluster that cannot be called.
      const view = await members.survey().catch(ignoreRejection);
      const reports = reportsOf(view?.surveyed ?? []);
      const hasNeverFormed = reports.length > 0 && reports.every(({ role }) => role === 'forming');
      if (view?.leader !== undefined) checkMembership(plan, await members.membership(view));
      else if (!hasNeverFormed) checkNoneDropped(plan, found);
      checkVolumes(plan, found);
      return { kind: 'done' };
    });
  }

  /** Sets the roles, and replaces outdated pods. @throws CliError if a member does not recover. */
  async run(): Promise<void> {
    const { members, plan, waitMs, workloads } = this.#options;
    await this.#repeat(waitMs, async () => {
      const view = await members.survey();
      // Listed after the survey, which may be slow, so that a pod that a node drain has just evicted counts.
      const found = await workloads.list();
      const step = nextStep(plan, { workloads: found, view, committed: this.#committed });
      this.#committed = view.leader?.commitIndex;
      this.#checkRestarts(found);
      if (view.leader !== undefined && !this.#hasSetRoles) {
        checkMembership(plan, await members.membership(view));
        await members.setRoles(plan.roles);
        this.#hasSetRoles = true;
      }
      return step;
    });
  }

  async #repeat(waitMs: number, look: () => Promise<Step>): Promise<void> {
    const { clock, say } = this.#options;
    let [sinceMs, said] = [clock.monotonicMs(), ''];
    for (;;) {
      const step = await this.#take(look);
      if (step.kind === 'done') return;
      if (step.kind === 'replace') [sinceMs, said] = [clock.monotonicMs(), ''];
      else {
        const text = step.reasons.join('; ');
        if (clock.monotonicMs() - sinceMs >= waitMs) {
          const message = `gave up after ${formatDuration(waitMs)}: ${text}`;
          const hint = 'see `kubectl describe pod` and `kubectl logs`; then upgrade again, or roll back';
          throw new CliError(exitCodes.timeout, message, hint, { reason: 'TIMEOUT' });
        }
        if (text !== said) say(`waiting: ${text}`);
        said = text;
      }
      await new Promise<void>((resolve) => void clock.setTimer(pollMs, resolve));
    }
  }

  async #take(look: () => Promise<Step>): Promise<Step> {
    try {
      const step = await look();
      if (step.kind === 'replace') {
        this.#options.say(`replacing pod ${step.pod.name}`);
        await this.#options.workloads.deletePod(step.pod);
      }
      return step;
    } catch (error) {
      const mayPass = error instanceof ClientError && error.code !== 'INVALID_ARGUMENT';
      if (mayPass || error instanceof ApiUnavailable) return { kind: 'wait', reasons: [error.message] };
      throw error;
    }
  }

  /** Counts only new restarts: the cause of earlier ones may be gone. */
  #checkRestarts(found: ReadonlyMap<string, Workload>): void {
    for (const { id } of this.#options.plan.members) {
      const { pod, set } = found.get(id) ?? {};
      if (pod === undefined || pod.revision !== set?.revision) continue;
      const before = this.#restarts.get(pod.uid) ?? pod.restarts;
      this.#restarts.set(pod.uid, before);
      if (pod.restarts - before < restartsMax || pod.trouble === '') continue;
      const hint = 'correct the values and upgrade again, or roll back';
      throw new CliError(exitCodes.other, `pod ${pod.name} keeps failing: ${pod.trouble}`, hint, {
        reason: 'NOT_READY',
      });
    }
  }
}

/** @throws CliError 6 if the plan leaves out a member of the cluster, or has one that was removed. */
function checkMembership({ domain, members: planned }: Plan, { members, removedIds }: Membership): void {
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
function checkNoneDropped({ members, namespace }: Plan, workloads: ReadonlyMap<string, Workload>): void {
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
function checkVolumes({ members, namespace, volumes }: Plan, workloads: ReadonlyMap<string, Workload>): void {
  const sets = members.flatMap(({ id }) => workloads.get(id)?.set ?? []).filter((set) => set.volumes !== volumes);
  if (sets[0] === undefined) return;
  const command = `kubectl delete -n ${namespace} statefulset --cascade=orphan ${sets.map(({ name }) => name).join(' ')}`;
  throw new CliError(
    exitCodes.conflict,
    `a StatefulSet cannot change its volumes from "${sets[0].volumes}" to "${volumes}"`,
    `run \`${command}\`, which keeps the pods, and upgrade again; existing claims keep their size and class`,
  );
}
