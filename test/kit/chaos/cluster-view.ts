import { type Status, StatusClient } from '../cluster/cluster-status.ts';
import { until } from '../fixtures/waiting.ts';
import type { Place } from './places/place.ts';
import type { StateReport } from './verdict/run-record.ts';

/** The response timeout for a member that has just started on a busy machine. */
const busyMsMax = 5_000;

/** Reads the members' status through their client ports. */
export class ClusterView {
  readonly #place: Place;
  readonly #asker = new StatusClient();
  /** Every state that any member has reported. */
  readonly states: StateReport[] = [];
  /** The highest term that any member has reported. */
  term = 0;

  constructor(place: Place) {
    this.#place = place;
  }

  async statusOf(id: string, timeoutMs: number = 1_000): Promise<Status | undefined> {
    const status = await this.#asker.ask(this.#place.clientAddressOf(id), timeoutMs);
    if (status === undefined || status.memberId === '') return undefined;
    const appliedIndex = Number(status.appliedIndex);
    this.states.push({ member: id, appliedIndex, stateHash: status.stateHash });
    this.term = Math.max(this.term, Number(status.term));
    return status;
  }

  /** Returns the statuses of the members that respond. */
  async statuses(ids: readonly string[] = this.#place.initial, timeoutMs?: number): Promise<Map<string, Status>> {
    const all = await Promise.all(ids.map(async (id) => [id, await this.statusOf(id, timeoutMs)] as const));
    return new Map(all.filter((pair): pair is readonly [string, Status] => pair[1] !== undefined));
  }

  /** Returns the leader that a majority of the initial members agree on, if any. */
  async leaderNow(): Promise<string | undefined> {
    const statuses = await this.statuses();
    const votes = new Map<string, number>();
    for (const { leaderId } of statuses.values()) votes.set(leaderId, (votes.get(leaderId) ?? 0) + 1);
    const [leader] = [...votes].find(([id, count]) => id !== '' && 2 * count > this.#place.initial.length) ?? [];
    return leader;
  }

  leader(timeoutMs: number): Promise<string> {
    return until(() => this.leaderNow(), 'a leader that a majority knows', timeoutMs);
  }

  /**
   * Waits until the members follow one leader and reach the highest applied index seen when they first agreed. The
   * target is fixed because busy members respond at different times, so a single poll would show false lag.
   */
  async whole(ids: readonly string[], timeoutMs: number): Promise<void> {
    let reached: number | undefined;
    await until(
      async () => {
        const statuses = [...(await this.statuses(ids, busyMsMax)).values()];
        const leaders = new Set(statuses.map(({ leaderId }) => leaderId));
        if (statuses.length < ids.length || leaders.size !== 1 || leaders.has('')) return undefined;
        const applied = statuses.map(({ appliedIndex }) => Number(appliedIndex));
        reached ??= Math.max(...applied);
        return Math.min(...applied) >= reached;
      },
      `members ${ids.join(', ')} to follow one leader and catch up`,
      timeoutMs,
    );
  }

  /** Waits until the members have the same applied index and state hash. Returns the index and revision. */
  equal(ids: readonly string[], timeoutMs: number): Promise<{ readonly index: number; readonly revision: number }> {
    return until(
      async () => {
        const statuses = [...(await this.statuses(ids)).values()];
        const [first] = statuses;
        const states = new Set(statuses.map(({ appliedIndex, stateHash }) => `${appliedIndex} ${stateHash}`));
        if (first === undefined || statuses.length !== ids.length || states.size !== 1) return undefined;
        return { index: Number(first.appliedIndex), revision: Number(first.revision) };
      },
      `members ${ids.join(', ')} to hold the same state`,
      timeoutMs,
    );
  }

  /** Returns the members' lowest applied index, or undefined if any does not respond. */
  async appliedByAll(ids: readonly string[]): Promise<number | undefined> {
    const statuses = [...(await this.statuses(ids)).values()];
    if (statuses.length < ids.length) return undefined;
    return Math.min(...statuses.map(({ appliedIndex }) => Number(appliedIndex)));
  }

  close(): void {
    this.#asker.close();
  }
}
