import type { Clock } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import type { Random } from '../../base/random.ts';
import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import type { Replica } from '../../core/replica/types.ts';
import { type ChecksResponse, checksResponse, checksRequest, type Listener } from './check-messages.ts';
import { mayHaveCheck } from './check.ts';
import type { SeparateChecks } from './separate-checks.ts';
import { CheckedInstances, instanceKey } from './checked-instances.ts';
import { Checker, type UncheckedInstance } from './checker.ts';
import { DrainKeeper } from './drain-keeper.ts';
import { DrainedServices } from './drained-services.ts';
import { LeaderContact } from './leader-contact.ts';
import type { Probe } from './probe.ts';
import { Removals } from './removals.ts';
import { reportRequest, reportResponse } from './report-messages.ts';
import { type InstanceReader, StateFollower } from './state-follower.ts';
import type { CheckReport, ChecksReport, HealthReport, HealthReports } from './types.ts';
import { StatusAggregator } from './status-aggregator.ts';
import { policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import { MissingKeeper } from './missing/missing-keeper.ts';
import { MissingProbes, missingRequest, missingResponse } from './missing/missing-probes.ts';
import { warmUpMarkOf } from '../../core/state-machine/codecs/view-codec.ts';
import { WarmingInstances, WarmUpKeeper } from './warm-up-keeper.ts';
import { FailingServices } from './failing-services.ts';

export interface MemberHealthOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly random: Random;
  /** Undefined: this member checks no instance. */
  readonly probe: Probe | undefined;
  /** Where this member listens. */
  readonly listeners: () => readonly Listener[];
  readonly separate?: SeparateChecks;
  /** Further leader tasks that follow the instances with checks. */
  readonly tasks?: readonly (InstanceReader & { leaderTask(context: LeaderTaskContext): LeaderTask })[];
  /** Creates the leader task that ends sessions with their checks. */
  readonly sessionTask?: (context: LeaderTaskContext) => LeaderTask;
  /** Creates the leader task that rolls back bad versions. */
  readonly guardTask?: (context: LeaderTaskContext) => LeaderTask;
}

/** Wires up a member's health checking: its own probes, and its tasks as the leader. */
export class MemberHealth implements ChecksReport, HealthReports {
  readonly failing = new FailingServices();
  readonly #options: MemberHealthOptions;
  readonly #instances: CheckedInstances;
  readonly #drained = new DrainedServices();
  readonly #warming = new WarmingInstances();
  readonly #checker: Checker;
  readonly #contact: LeaderContact;
  readonly #missing: MissingProbes;
  /** The members that run checks; empty until a leader has named them. */
  #checking: readonly string[] = [];
  #aggregator: StatusAggregator | undefined;
  #listeners: readonly Listener[] = [];

  constructor(options: MemberHealthOptions) {
    this.#options = options;
    const { clock, probe, random, replica, separate } = options;
    this.#instances = new CheckedInstances(separate);
    this.#checker = new Checker({
      clock,
      random,
      instances: this.#instances,
      memberId: () => replica.memberId,
      probe: probe ?? (() => Promise.resolve({ unknown: 'this member checks no instance' })),
      onLocalStatus: (instance, failure) => this.#contact.say(instance, failure),
    });
    this.#contact = new LeaderContact({
      clock,
      replica,
      listeners: options.listeners,
      checks: probe !== undefined,
      // Under a fail-open policy, any instance may need a check at once.
      isNeeded: () => this.#checker.size > 0 || replica.state.table(policyTableName).count('fail-open') > 0,
      onResponse: (response) => this.#hear(response),
    });
    this.#instances.listen({ added: () => this.#contact.start() });
    replica.onApplied(() => this.#contact.start());
    this.#missing = new MissingProbes({
      clock,
      probe,
      state: () => replica.state,
      isReady: () => this.#checking.length > 0,
    });
    replica.onQuery('missing', async (_from, request) =>
      missingResponse.encode(this.#missing.poll(missingRequest.decode(request))),
    );
    new StateFollower({
      replica,
      clock,
      readers: [this.#instances, this.#drained, this.#warming, this.failing, ...(options.tasks ?? [])],
      isOfInterest: (view) =>
        mayHaveCheck(view) || separate?.mayHave(view) === true || warmUpMarkOf(view) !== undefined,
    });
    replica.onQuery('checks', async (from, query) =>
      checksResponse.encode(this.#leader().respond(from, checksRequest.decode(query))),
    );
    replica.onQuery('health', async (_from, query) =>
      reportResponse.encode(await this.#leader().report(reportRequest.decode(query))),
    );
  }

  /** The leader tasks. */
  leaderTasks(parts: LeaderTaskContext): readonly LeaderTask[] {
    const { guardTask, random, replica, separate, sessionTask } = this.#options;
    const members = (): string[] => [replica.memberId, ...replica.status().peers.map(({ memberId }) => memberId)];
    this.#aggregator = new StatusAggregator({ ...parts, random, instances: this.#instances, members, separate });
    return [
      this.#aggregator,
      new Removals({ ...parts, instances: this.#instances }),
      new MissingKeeper({
        ...parts,
        replica,
        members: () => (this.#checking.length > 0 ? this.#checking : members()),
      }),
      new DrainKeeper({ ...parts, clock: this.#options.clock, drained: this.#drained }),
      new WarmUpKeeper(parts, this.#warming),
      ...(this.#options.tasks ?? []).map((each) => each.leaderTask(parts)),
      ...[sessionTask, guardTask].flatMap((create) => create?.(parts) ?? []),
    ];
  }

  /** Where members listen, as far as this one knows. */
  get listeners(): readonly Listener[] {
    return this.#listeners;
  }

  checksOf(namespace: string, service: string, ids: readonly string[]): readonly CheckReport[] {
    return this.#checker.checksOf(namespace, service, ids);
  }

  unchecked(): UncheckedInstance[] {
    return this.#checker.unchecked();
  }

  report(report: HealthReport): Promise<{ readonly ttlMs: number }> {
    return forwardReport(this.#options.replica, report);
  }

  /** Ends all checks. */
  stop(): void {
    this.#contact.stop();
    this.#checker.stop();
    this.#missing.stop();
  }

  #hear({ doubts, isNew, listeners, members }: ChecksResponse): void {
    if (isNew) this.#checker.forgetDoubts();
    for (const { key, value } of doubts) this.#checker.setDoubted(key, value === true);
    if (members.length === 0) return;
    this.#listeners = listeners;
    this.#checking = members;
    this.#checker.setMembers(members);
  }

  #leader(): StatusAggregator {
    if (this.#aggregator === undefined) throw new RollcallError('NOT_SERVING', 'this member is starting');
    return this.#aggregator;
  }
}

/** Forwards a TTL report to the leader. See HealthReports.report. */
async function forwardReport(
  replica: Pick<Replica, 'request' | 'electionTimeoutMs' | 'status'>,
  report: HealthReport,
): Promise<{ readonly ttlMs: number }> {
  const { leader } = replica.status();
  const response = leader === '' ? undefined : await replica.request(leader, 'health', reportRequest.encode(report));
  const decoded = reportResponse.responseIn(response);
  const name = instanceKey(report.name);
  switch (decoded?.kind) {
    case 'taken':
      return { ttlMs: decoded.ttlMs };
    case 'absent':
      throw new RollcallError('UNKNOWN_INSTANCE', `${name} is not registered`, { field: 'key.id' });
    case 'other-check':
      throw new RollcallError(
        'INVALID_FIELD',
        `key.id: ${name} has no TTL check; register it with one to report its health`,
        { field: 'key.id' },
      );
    case 'other-incarnation':
      throw new RollcallError('SUPERSEDED', `${name} is now incarnation ${decoded.incarnation}`, {
        field: 'incarnation',
      });
    case undefined:
      throw new RollcallError('NO_LEADER', 'no leader has accepted the report', {
        retryAfterMs: replica.electionTimeoutMs,
      });
  }
}
