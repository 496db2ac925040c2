import { pendingFailure } from '../../domain/instances/check-failures.ts';
import { RollcallError } from '../../domain/errors.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import type { Random } from '../../base/random.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { MemberId } from '../../core/raft/types.ts';
import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import { awaitedPass, type CheckedInstance, instanceKey } from './checked-instances.ts';
import { CheckingMembers } from './checking-members.ts';
import type { ChecksResponse, ChecksRequest } from './check-messages.ts';
import { conclude, concludeSeparate, type Conclusion } from './conclusion.ts';
import type { ReportResponse } from './report-messages.ts';
import { type CheckResult, resultCommands, type ResultSources } from './result-commands.ts';
import { awaitsTtlReport, reportedFailure, TtlReports } from './ttl-reports.ts';
import type { HealthReport } from './types.ts';
import { StatusWriter } from './status-writer.ts';
import { checksReason } from '../../domain/released-texts.ts';

export interface StatusAggregatorOptions extends LeaderTaskContext, ResultSources {
  readonly random: Random;
  /** All members of the cluster, including this one. */
  readonly members: () => readonly MemberId[];
}

/** How long a new leader waits for all members to report. Until then, the old check assignment applies. */
const timeoutMs = 3_000;
/** A member that is silent for longer gets no checks assigned. Members report every second. */
const silentMsMax = 5_000;
const lookEveryMs = 1_000;
/** Instances that are evaluated in one turn: about 1 ms. */
const judgedPerTickMax = 5_000;
/** Write attempts per report, in case the instance's spec changes concurrently. */
const attemptsMax = 3;

const { INSTANCE_STATUS_UP: statusUp } = rollcall.v1.InstanceStatus;

/** The state of one term as leader. */
interface Leadership {
  readonly sinceTick: number;
  readonly members: CheckingMembers;
  readonly writer: StatusWriter;
  readonly reports: TtlReports;
  /** Keys of instances to evaluate. */
  readonly open: Set<string>;
  /** Keys of instances whose check has passed, until the state says that they can be called. */
  readonly starting: Set<string>;
  isReady: boolean;
  /** All members have checks disabled in their configuration, so none will ever run. */
  areChecksDisabled: boolean;
}

/**
 * The leader task that aggregates the members' check results, and writes to the log when an instance fails or recovers.
 * All its other state is in memory; the members resend it to a new leader.
 */
export class StatusAggregator implements LeaderTask {
  readonly #options: StatusAggregatorOptions;
  #leadership: Leadership | undefined;
  #nowTick = 0;
  #nextLookTick = 0;

  constructor(options: StatusAggregatorOptions) {
    this.#options = options;
    options.instances.listen({
      added: (instance) => {
        this.#leadership?.reports.hear(instance, false, this.#nowTick);
        this.#reopen(instance);
      },
      changed: (instance) => this.#reopen(instance),
      removed: (instance) => {
        this.#leadership?.reports.forget(instance);
        this.#reopen(instance);
      },
    });
  }

  lead(term: number): void {
    const open = new Set<string>();
    const { instances, onError, propose, random, tickMs } = this.#options;
    const commit = async (results: readonly CheckResult[]): Promise<unknown> =>
      Promise.all(resultCommands(this.#options, results, term).map((body) => propose(body, checksReason)));
    const leadership = {
      sinceTick: this.#nowTick,
      members: new CheckingMembers({
        firstMark: 1 + random.below('checks-mark', 2 ** 48),
        silentTicksMax: Math.ceil(silentMsMax / tickMs),
        onLocalStatus: (key) => open.add(key),
      }),
      writer: new StatusWriter({ commit, onError, onLost: (key) => open.add(key) }),
      reports: new TtlReports(tickMs),
      open,
      starting: new Set<string>(),
      isReady: false,
      areChecksDisabled: false,
    };
    this.#leadership = leadership;
    for (const instance of instances.all()) {
      leadership.reports.hear(instance, false, this.#nowTick);
      this.#reopen(instance);
    }
  }

  follow(): void {
    const leadership = this.#leadership;
    this.#leadership = undefined;
    leadership?.writer.stop(noLeader());
  }

  applied(): void {
    // Changes arrive through the instance listener.
  }

  tick(nowTick: number, stalled: boolean): void {
    this.#nowTick = nowTick;
    const leadership = this.#leadership;
    if (leadership === undefined || !this.#isAllowed()) return;
    const lookTicks = Math.ceil(lookEveryMs / this.#options.tickMs);
    // Reports that came meanwhile are still in the sockets.
    if (stalled) this.#nextLookTick = nowTick + lookTicks;
    if (nowTick >= this.#nextLookTick) {
      this.#nextLookTick = nowTick + lookTicks;
      this.#count(leadership);
      for (const [instance, failure] of leadership.reports.failing(nowTick)) this.#add(leadership, instance, failure);
    }
    if (leadership.isReady && this.#options.instances.isWhole) this.#judgeSome(leadership);
    leadership.writer.flush();
  }

  /** Handles a member's periodic `checks` request. Throws RollcallError if this member does not lead. */
  respond(from: MemberId, query: ChecksRequest): ChecksResponse {
    const leadership = this.#leading();
    leadership.members.hear(from, query, this.#nowTick);
    this.#count(leadership);
    return leadership.members.respond(from, leadership.isReady);
  }

  /** Resolves once the state reflects the report. Rejects with RollcallError if this member is not the leader. */
  async report(report: HealthReport): Promise<ReportResponse> {
    const key = instanceKey(report.name);
    // A report that names an instance counts for all its TTL checks. The response has the shortest TTL.
    const [shortest, ...others] = this.#options.instances
      .under(key)
      .filter(({ check }) => check?.silenceMs !== undefined)
      .sort((a, b) => (a.check?.silenceMs ?? 0) - (b.check?.silenceMs ?? 0));
    for (const other of others) await this.#report(other.key, report);
    return this.#report(shortest?.key ?? key, report);
  }

  async #report(key: string, { failing, incarnation, name }: HealthReport): Promise<ReportResponse> {
    for (let attempt = 1; ; attempt++) {
      const leadership = this.#leading();
      const instance = this.#options.instances.get(key);
      if (instance === undefined && !this.#options.instances.isWhole) throw noLeader();
      const ttlMs = instance?.check?.silenceMs;
      if (instance === undefined || ttlMs === undefined) {
        const isThere = this.#options.state().incarnationOf(name.namespace, name.service, name.id) !== undefined;
        return { kind: isThere ? 'other-check' : 'absent' };
      }
      if (incarnation !== 0 && incarnation !== instance.incarnation) {
        return { kind: 'other-incarnation', incarnation: instance.incarnation };
      }
      leadership.reports.hear(instance, failing, this.#nowTick);
      const isRecorded = failing ? instance.failure > 0 : instance.failure === 0 || !awaitsTtlReport(instance);
      if ((isRecorded && !leadership.writer.has(key)) || attempt > attemptsMax) return { kind: 'taken', ttlMs };
      // A no-op if the spec changes concurrently.
      await leadership.writer.write(key, aggregateStatusOf(instance, failing ? reportedFailure : 0));
      // The report may have overwritten a probe result.
      leadership.open.add(key);
    }
  }

  #leading(): Leadership {
    if (this.#leadership === undefined || !this.#isAllowed()) throw noLeader();
    return this.#leadership;
  }

  #isAllowed(): boolean {
    return levelAllows(this.#options.state().featureLevel, 'callable');
  }

  #count(leadership: Leadership): void {
    const { members, sinceTick } = leadership;
    const hasOtherMembers = members.count(this.#nowTick);
    const areChecksDisabled =
      members.assignment.members.length === 0 && members.areAllDisabled(this.#options.members(), this.#nowTick);
    const hasChanged = hasOtherMembers || areChecksDisabled !== leadership.areChecksDisabled;
    leadership.areChecksDisabled = areChecksDisabled;
    leadership.isReady ||=
      (this.#nowTick - sinceTick) * this.#options.tickMs >= timeoutMs ||
      this.#options.members().every((member) => members.hasHeard(member));
    if (hasChanged) for (const instance of this.#options.instances.all()) this.#reopen(instance);
  }

  /** Queues the instance for evaluation if its status could change. */
  #reopen({ failure, key }: CheckedInstance): void {
    const leadership = this.#leadership;
    if (failure > 0 || leadership?.members.isDisputed(key) === true) leadership?.open.add(key);
  }

  #judgeSome(leadership: Leadership): void {
    const keys: string[] = [];
    for (const key of leadership.open) {
      if (keys.length === judgedPerTickMax) break;
      keys.push(key);
    }
    for (const key of keys) {
      leadership.open.delete(key);
      // A pending write requeues the instance if it changes anything.
      if (!leadership.writer.has(key)) this.#judge(leadership, key);
    }
  }

  #judge(leadership: Leadership, key: string): void {
    const { members } = leadership;
    const instance = this.#options.instances.get(key);
    const [first, second] = instance === undefined ? [] : members.assignment.firstTwo(instance.hash);
    const { doubted, status } = instance === undefined ? {} : this.#conclude(leadership, instance, first, second);
    if (status === 0 && instance?.failure === awaitedPass && instance.checkId === undefined)
      this.#start(leadership, instance);
    else if (instance !== undefined && status !== undefined) this.#add(leadership, instance, status);
    members.setDoubted(key, doubted === 'first' ? first : doubted === 'second' ? second : undefined);
  }

  #conclude(
    { areChecksDisabled, members }: Leadership,
    instance: CheckedInstance,
    first?: MemberId,
    second?: MemberId,
  ): Conclusion {
    const { check, checkId, failure, incarnation, key, specRevision } = instance;
    // The check was removed, and nothing else would clear its failure.
    if (check === undefined) return { status: 0 };
    if (awaitsTtlReport(instance)) return {};
    const localStatusOf = (member: MemberId | undefined): number | undefined => {
      const localStatus = members.localStatusOf(member, key);
      const isOfThis = localStatus?.incarnation === incarnation && localStatus.specRevision === specRevision;
      return isOfThis ? localStatus.failure : undefined;
    };
    // Members report only while some instance has a check. That none has reported yet is not a pass.
    const isAwaited = failure === awaitedPass || failure === pendingFailure || checkId !== undefined;
    if (isAwaited && first === undefined && !areChecksDisabled) return {};
    return (checkId === undefined ? conclude : concludeSeparate)(failure, {
      first: localStatusOf(first),
      second: localStatusOf(second),
      members: members.assignment.members.length,
    });
  }

  /** Sets a starting instance to UP once the check that it waits for has passed. */
  #start({ open, starting }: Leadership, { incarnation, key, name }: CheckedInstance): void {
    if (starting.has(key)) return;
    starting.add(key);
    this.#options
      .propose({ kind: 'set-status', name, incarnation, status: statusUp }, 'its check has passed')
      .catch(this.#options.onError)
      .finally(() => {
        starting.delete(key);
        open.add(key);
      });
  }

  #add({ writer }: Leadership, instance: CheckedInstance, failure: number): void {
    if (!writer.has(instance.key)) writer.add(instance.key, aggregateStatusOf(instance, failure));
  }
}

function aggregateStatusOf(instance: CheckedInstance, failure: number): CheckResult {
  return { instance, specRevision: instance.specRevision, failure };
}

function noLeader(): RollcallError {
  return new RollcallError('NO_LEADER', 'this member is not the leader', { retryAfterMs: 100 });
}
