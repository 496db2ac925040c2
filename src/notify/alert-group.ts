// Decides when one target gets a message, as a group of Alertmanager does. It keeps the latest state, and no queue.
import { type Alert, type Observation, subjectOf } from './alerts.ts';

export interface Timing {
  /** A message waits this long for further changes, and at most twice as long. An alert must be gone as long to end. */
  readonly waitMs: number;
  /** Between two messages, unless there is a new critical alert. */
  readonly intervalMs: number;
  readonly repeatMs: number;
}

/**
 * `unconfirmed`: the last look has not shown it, but it has not ended yet. `unlisted`: it is gone, but no member has
 * seen it end. `replaced`: by an alert with another severity. `lowered`: below the filter's severity.
 */
export const alertStates = ['open', 'unconfirmed', 'resolved', 'unlisted', 'lowered', 'silenced', 'replaced'] as const;

export interface TrackedAlert extends Alert {
  readonly state: (typeof alertStates)[number];
  /** The title under which the target has last heard of it; '': it has not. */
  readonly told: string;
  /** When its subject was last listed, by the members' clock. */
  readonly seenMs: number;
}

/** What a restart needs. */
export interface GroupState {
  readonly sentMs: number;
  readonly alerts: readonly TrackedAlert[];
}

/** A problem that may return must be gone this long. Members that have all restarted find most again in this time. */
const doubtMs = 5 * 60_000;

export class AlertGroup {
  readonly #timing: Timing;
  readonly #alerts: Map<string, TrackedAlert>;
  /** By subject: since when it is absent from lists that should have it. */
  #absentMs = new Map<string, number>();
  /** When each change that the target has not heard of was first seen. */
  #newsMs = new Map<string, number>();
  #sentMs: number;

  constructor(timing: Timing, { alerts, sentMs }: GroupState = { alerts: [], sentMs: 0 }) {
    this.#timing = timing;
    this.#alerts = new Map(alerts.map((each) => [idOf(each), each]));
    this.#sentMs = sentMs;
  }

  get alerts(): TrackedAlert[] {
    return [...this.#alerts.values()];
  }

  observe(observation: Observation, nowMs: number): void {
    const { computedMs, present } = observation;
    for (const sighting of present.values()) {
      const known = this.#alerts.get(idOf(sighting));
      const told = known?.state === 'silenced' ? '' : (known?.told ?? '');
      if (sighting.state === 'open') this.#alerts.set(idOf(sighting), { ...sighting, told, seenMs: computedMs });
    }
    const absentMs = new Map<string, number>();
    for (const [id, alert] of this.#alerts) {
      const sighting = present.get(subjectOf(alert));
      if (sighting?.state === 'open' && idOf(sighting) === id) continue;
      if (alert.told === '') {
        // One that keeps returning is worth a message, however short each time is.
        const keptMs = alert.problem.recurrences > 0 ? doubtMs : -Infinity;
        if (sighting !== undefined || (computedMs > 0 && computedMs - alert.seenMs > keptMs)) this.#alerts.delete(id);
      } else if (sighting === undefined) {
        this.#alerts.set(id, { ...alert, state: this.#stateOfAbsent(alert, observation, absentMs, nowMs) });
      } else {
        const state = sighting.state === 'open' ? 'replaced' : sighting.state;
        this.#alerts.set(id, { ...alert, state, seenMs: computedMs });
      }
    }
    this.#absentMs = absentMs;
    const news = [...this.#alerts].filter(([, alert]) => isNews(alert));
    this.#newsMs = new Map(news.map(([id]) => [id, this.#newsMs.get(id) ?? nowMs]));
  }

  isDue(nowMs: number): boolean {
    const { intervalMs, repeatMs, waitMs } = this.#timing;
    // The clock may have been set back.
    const sinceSentMs = Math.abs(nowMs - this.#sentMs);
    const { alerts } = this;
    if (sinceSentMs >= repeatMs && alerts.some(({ told }) => told !== '')) return true;
    const agesMs = Array.from(this.#newsMs.values(), (ms) => Math.abs(nowMs - ms));
    const hasWaited = agesMs.every((ms) => ms >= waitMs) || agesMs.some((ms) => ms >= 2 * waitMs);
    const isUrgent = alerts.some(({ severity, told }) => told === '' && severity === 'critical');
    return agesMs.length > 0 && hasWaited && (isUrgent || sinceSentMs >= intervalMs);
  }

  /** The target has heard of `alerts`. Nothing may be observed in between. */
  sent(nowMs: number): GroupState {
    for (const [id, alert] of this.#alerts) {
      if (isFiring(alert))
        this.#alerts.set(id, { ...alert, told: alert.state === 'open' ? alert.problem.title : alert.told });
      else this.#alerts.delete(id);
    }
    this.#newsMs.clear();
    this.#sentMs = nowMs;
    return { sentMs: nowMs, alerts: this.alerts };
  }

  /** Only a member's word resolves an alert. Without it, an incomplete list changes nothing. */
  #stateOfAbsent(
    alert: TrackedAlert,
    { endedMs, isComplete }: Observation,
    absentMs: Map<string, number>,
    nowMs: number,
  ): TrackedAlert['state'] {
    const subject = subjectOf(alert);
    const hasEnded = (endedMs.get(subject) ?? 0) > alert.seenMs;
    const meanwhile = alert.state === 'open' ? 'unconfirmed' : alert.state;
    if (!hasEnded && !isComplete) return meanwhile;
    const sinceMs = this.#absentMs.get(subject) ?? nowMs;
    absentMs.set(subject, sinceMs);
    if (nowMs - sinceMs < (hasEnded && alert.problem.recurrences === 0 ? this.#timing.waitMs : doubtMs))
      return meanwhile;
    return hasEnded ? 'resolved' : 'unlisted';
  }
}

/** Whether it is a reason for a message. */
export function isNews(alert: TrackedAlert): boolean {
  return isFiring(alert) ? alert.told === '' : alert.state !== 'silenced' && alert.state !== 'replaced';
}

export function isFiring({ state }: TrackedAlert): boolean {
  return state === 'open' || state === 'unconfirmed';
}

function idOf(alert: Alert): string {
  return `${alert.severity} ${subjectOf(alert)}`;
}
