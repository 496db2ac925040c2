import type { MemberId } from '../../../core/raft/types.ts';
import type { LeaderTask, LeaderTaskContext } from '../../../core/replica/leader-task.ts';
import type { Replica } from '../../../core/replica/types.ts';
import {
  allMissing,
  countMissing,
  encodeMissingCommand,
  findMissing,
  missingChangedSince,
  type MissingInstance,
  missingKeyOf,
  missingTableName,
  type MissingUpdate,
  missingUpdatesMax,
} from '../../../core/state-machine/tables/missing-table.ts';
import { failOpenOf, policyTableName } from '../../../core/state-machine/tables/policy-table.ts';
import { AddressScan } from './address-scan.ts';
import { missingLimits } from './limits.ts';
import { missingRequest, missingResponse, type ProbedInstance, type ProbeOutcome } from './missing-probes.ts';

export interface MissingKeeperOptions extends LeaderTaskContext {
  readonly replica: Pick<Replica, 'request' | 'leaseAgeMs'>;
  /** The members that run checks, or all while that is unknown. */
  readonly members: () => readonly MemberId[];
}

/** Replicated time advances only with writes, so the leader writes this often while an instance is missing. */
const heartbeatMs = 10_000;
const scanIntervalMs = 60_000;

interface Tracked extends ProbedInstance {
  readonly sinceMs: number;
  dueMs: number;
  /** Selects the member that checks it. The next member takes over after each check that does not pass. */
  turn: number;
  /** Consecutive checks that did not pass, and how many of them in a row were forbidden. */
  misses: number;
  forbidden: number;
  /** The lease of a newer instance with its address and port; 0: a persistent one. */
  successorLeaseId: number | undefined;
}

/** The leader task that has missing instances checked, and writes the results to the log. */
export class MissingKeeper implements LeaderTask {
  readonly #options: MissingKeeperOptions;
  #term: number | undefined;
  #schedule: Schedule | undefined;

  constructor(options: MissingKeeperOptions) {
    this.#options = options;
  }

  lead(term: number): void {
    [this.#term, this.#schedule] = [term, undefined];
  }

  follow(): void {
    [this.#term, this.#schedule] = [undefined, undefined];
  }

  applied(): void {}

  tick(nowTick: number): void {
    if (this.#term === undefined) return;
    if (countMissing(this.#options.state().table(missingTableName)) === 0) this.#schedule = undefined;
    else (this.#schedule ??= new Schedule(this.#options, this.#term)).tick(nowTick * this.#options.tickMs);
  }
}

/** The checks of one term. */
class Schedule {
  readonly #options: MissingKeeperOptions;
  readonly #term: number;
  readonly #tracked = new Map<string, Tracked>();
  /** First checks and second opinions. */
  readonly #urgent = new Set<Tracked>();
  /** In order of `dueMs`. */
  readonly #waiting = new Set<Tracked>();
  readonly #running = new Map<Tracked, MemberId>();
  /** Members with a request in flight. */
  readonly #polled = new Set<MemberId>();
  readonly #updates = new Map<Tracked, MissingUpdate['state']>();
  readonly #scan: AddressScan;
  readonly #nextMs = { poll: 0, scan: 0, write: 0 };
  #readTo: number | undefined;
  /** Counted in ticks, like the age of a lease. */
  #nowMs = 0;
  #isWriting = false;

  constructor(options: MissingKeeperOptions, term: number) {
    this.#options = options;
    this.#term = term;
    this.#scan = new AddressScan(options.state, (name, leaseId) => {
      const tracked = this.#tracked.get(missingKeyOf(name));
      if (tracked !== undefined) tracked.successorLeaseId = leaseId;
    });
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs < this.#nextMs.poll) return;
    this.#nextMs.poll = nowMs + missingLimits.pollMs;
    this.#readChanges(nowMs);
    this.#scan.step();
    this.#startChecks(nowMs);
    const { onError } = this.#options;
    for (const member of new Set(this.#running.values()))
      if (!this.#polled.has(member)) this.#poll(member).catch(onError);
    // The next check repeats a lost result.
    if (!this.#isWriting && (this.#updates.size > 0 || nowMs >= this.#nextMs.write)) this.#write(nowMs).catch(onError);
  }

  #readChanges(nowMs: number): void {
    const table = this.#options.state().table(missingTableName);
    const changed = this.#readTo === undefined ? undefined : missingChangedSince(table, this.#readTo);
    this.#readTo = table.lastChangedAt;
    for (const name of changed ?? [...Array.from(this.#tracked.values(), (each) => each.name), ...allMissing(table)]) {
      const key = missingKeyOf(name);
      const known = this.#tracked.get(key);
      const incarnation = findMissing(table, name)?.incarnation;
      if (known?.incarnation === incarnation) continue;
      if (known) for (const each of [this.#urgent, this.#waiting, this.#running, this.#updates]) each.delete(known);
      this.#tracked.delete(key);
      if (incarnation === undefined) continue;
      const counts = { turn: this.#tracked.size, misses: 0, forbidden: 0 };
      const tracked = { name, incarnation, sinceMs: nowMs, dueMs: 0, successorLeaseId: undefined, ...counts };
      this.#tracked.set(key, tracked);
      this.#urgent.add(tracked);
    }
  }

  #startChecks(nowMs: number): void {
    const members = this.#options.members();
    let left = Math.min(missingLimits.startsPerPollMax, missingLimits.runningMax - this.#running.size);
    for (const queue of [this.#urgent, this.#waiting]) {
      for (const tracked of queue) {
        if (left === 0 || tracked.dueMs > nowMs) break;
        left -= 1;
        queue.delete(tracked);
        this.#running.set(tracked, members[tracked.turn % members.length] ?? '');
      }
    }
  }

  async #poll(member: MemberId): Promise<void> {
    const own = [...this.#running.keys()].filter((tracked) => this.#running.get(tracked) === member);
    this.#polled.add(member);
    const response = await this.#options.replica.request(member, 'missing', missingRequest.encode(own));
    this.#polled.delete(member);
    const outcomes = missingResponse.responseIn(response);
    for (const [i, tracked] of own.entries()) {
      const outcome = outcomes?.[i] ?? 'unknown';
      if (outcome !== 'pending' && this.#running.delete(tracked)) this.#checked(tracked, outcome);
    }
  }

  #checked(tracked: Tracked, outcome: ProbeOutcome): void {
    const { members, state } = this.#options;
    const nowMs = this.#nowMs;
    const stored = findMissing(state().table(missingTableName), tracked.name);
    if (stored?.incarnation !== tracked.incarnation) return;
    const hasPassed = outcome === 'passed';
    tracked.turn += Number(!hasPassed);
    tracked.misses = hasPassed ? 0 : tracked.misses + 1;
    tracked.forbidden = outcome === 'forbidden' ? tracked.forbidden + 1 : 0;
    // One member that cannot reach an instance proves nothing, nor does one lost packet.
    const attempts = Math.max(2, members().length);
    const isDropped = outcome === 'failed' || tracked.forbidden >= attempts || this.#isOver(stored);
    const isSilent = tracked.misses >= attempts;
    if (isDropped || this.#isReused(tracked, nowMs)) this.#updates.set(tracked, 'dropped');
    else if (hasPassed && stored.state !== 'passing') this.#updates.set(tracked, 'passing');
    else if (isSilent && stored.state !== 'silent') this.#updates.set(tracked, 'silent');
    if (hasPassed && (stored.state !== 'passing' || nowMs >= this.#nextMs.scan)) {
      this.#nextMs.scan = nowMs + scanIntervalMs;
      this.#scan.request();
    }
    const isSettled = hasPassed || isSilent || isDropped;
    if (isSettled) tracked.dueMs = nowMs + missingLimits.checkIntervalMs;
    (isSettled ? this.#waiting : this.#urgent).add(tracked);
  }

  #isOver({ expiredAtMs, name, passedAtMs, state }: MissingInstance): boolean {
    const registry = this.#options.state();
    const nowMs = registry.position.replicatedTimeMs;
    if (failOpenOf(registry.table(policyTableName), name).mode !== 'full') return true;
    if (state !== 'passing' && nowMs - passedAtMs >= missingLimits.silentMsMax) return true;
    return nowMs - expiredAtMs >= missingLimits.ageMsMax;
  }

  /** Until the newer instance renews its lease, it may be another registration of the same, partitioned process. */
  #isReused({ sinceMs, successorLeaseId: leaseId }: Tracked, nowMs: number): boolean {
    if (leaseId === undefined) return false;
    const { replica, tickMs } = this.#options;
    // The margin is for a new leader, which restarts all leases.
    return leaseId === 0 || (replica.leaseAgeMs(leaseId) ?? Infinity) + 10 * tickMs < nowMs - sinceMs;
  }

  async #write(nowMs: number): Promise<void> {
    const batch = [...this.#updates].slice(0, missingUpdatesMax);
    for (const [tracked] of batch) this.#updates.delete(tracked);
    const updates = batch.map(([{ incarnation, name }, state]) => ({ name, incarnation, state }));
    const command = encodeMissingCommand({ term: this.#term, updates });
    this.#nextMs.write = nowMs + heartbeatMs;
    this.#isWriting = true;
    try {
      await this.#options.propose({ kind: 'change-table', table: missingTableName, command }, 'check results');
    } finally {
      this.#isWriting = false;
    }
  }
}
