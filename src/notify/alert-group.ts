// Decides when one target gets a message, as a group of Alertmanager does. It keeps the latest state, and no queue.
import { type Alert, type Observation, type Severity, subjectOf } from './alerts.ts';

export interface Timing {
  /** A message waits this long for further changes, and at most twice as long. An alert must be gone as long to end. */
  readonly waitMs: number;
  /** Between two messages while the target knows of an open alert, unless there is a new critical one. */
  readonly intervalMs: number;
  readonly repeatMs: number;
}

/**
 * `unconfirmed`: the last look has not shown it, but it has not ended yet. `unlisted`: it is gone, but no member has
 * seen it end. `lowered`: below the filter's severity.
 */
export const alertStates = ['open', 'unconfirmed', 'resolved', 'unlisted', 'lowered', 'silenced'] as const;

export interface TrackedAlert extends Alert {
  readonly state: (typeof alertStates)[number];
  /** What the target has last heard of it. */
  readonly told?: { readonly title: string; readonly severity: Severity } | undefined;
  /** When it was last listed, by the members' clock. */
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
  /** By subject. */
  readonly #alerts: Map<string, TrackedAlert>;
  /** When each change that the target has not heard of was first seen. */
  #newsMs = new Map<string, number>();
  #sentMs: number;

  constructor(timing: Timing, { alerts, sentMs }: GroupState = { alerts: [], sentMs: 0 }) {
    this.#timing = timing;
    this.#alerts = new Map(alerts.map((each) => [subjectOf(each), each]));
    this.#sentMs = sentMs;
  }

  get alerts(): TrackedAlert[] {
    return [...this.#alerts.values()];
  }

  observe(observation: Observation, nowMs: number): void {
    for (const [subject, sighting] of observation.present) {
      const known = this.#alerts.get(subject);
      // What outlasts a silence is new again.
      const told = known?.state === 'silenced' && sighting.state === 'open' ? undefined : known?.told;
      this.#alerts.set(subject, { ...sighting, told, seenMs: observation.computedMs });
    }
    for (const [subject, known] of this.#alerts) {
      const alert = observation.present.has(subject) ? known : { ...known, state: this.#stateOf(known, observation) };
      if (alert.told === undefined && !isFiring(alert)) this.#alerts.delete(subject);
      else this.#alerts.set(subject, alert);
    }
    const news = [...this.#alerts].filter(([, alert]) => isNews(alert));
    this.#newsMs = new Map(news.map(([subject]) => [subject, this.#newsMs.get(subject) ?? nowMs]));
  }

  isDue(nowMs: number): boolean {
    const { intervalMs, repeatMs, waitMs } = this.#timing;
    // The clock may have been set back.
    const sinceSentMs = Math.abs(nowMs - this.#sentMs);
    const { alerts } = this;
    const knowsOfAlert = alerts.some(({ told }) => told !== undefined);
    if (sinceSentMs >= repeatMs && knowsOfAlert) return true;
    const agesMs = Array.from(this.#newsMs.values(), (ms) => Math.abs(nowMs - ms));
    const hasWaited = agesMs.every((ms) => ms >= waitMs) || agesMs.some((ms) => ms >= 2 * waitMs);
    const isUrgent = alerts.some((each) => isNew(each) && each.severity === 'critical');
    return agesMs.length > 0 && hasWaited && (isUrgent || !knowsOfAlert || sinceSentMs >= intervalMs);
  }

  /** The target has heard of `alerts`. Nothing may be observed in between. */
  sent(nowMs: number): GroupState {
    for (const [subject, alert] of this.#alerts) {
      if (!isFiring(alert)) this.#alerts.delete(subject);
      else this.#alerts.set(subject, { ...alert, told: { title: titleOf(alert), severity: alert.severity } });
    }
    this.#newsMs.clear();
    this.#sentMs = nowMs;
    return { sentMs: nowMs, alerts: this.alerts };
  }

  /** For an alert that the list lacks. Only a member's word resolves it, and only a complete list can omit it. */
  #stateOf(alert: TrackedAlert, { completeSinceMs, computedMs, endedMs }: Observation): TrackedAlert['state'] {
    const { problem, seenMs, state, told } = alert;
    if (state === 'silenced' || state === 'resolved') return state;
    const endMs = endedMs.get(subjectOf(alert)) ?? 0;
    const hasEnded = endMs > seenMs;
    const goneMs = computedMs - (hasEnded ? endMs : Math.max(seenMs, completeSinceMs));
    const neededMs = problem.recurrences > 0 ? doubtMs : !told ? 0 : hasEnded ? this.#timing.waitMs : doubtMs;
    return goneMs < neededMs ? 'unconfirmed' : hasEnded ? 'resolved' : 'unlisted';
  }
}

export function isFiring({ state }: TrackedAlert): boolean {
  return state === 'open' || state === 'unconfirmed';
}

/** Whether it is a reason for a message. */
export function isNews(alert: TrackedAlert): boolean {
  return isFiring(alert) ? alert.told?.severity !== alert.severity : alert.state !== 'silenced';
}

/** Whether it has begun or become critical. */
export function isNew(alert: TrackedAlert): boolean {
  return isFiring(alert) && isNews(alert) && alert.told?.severity !== 'critical';
}

/** The last title of a problem that is gone has the figures of its recovery, so the one that was sent stays. */
export function titleOf(alert: TrackedAlert): string {
  return alert.state === 'open' || isNew(alert) ? alert.problem.title : (alert.told ?? alert.problem).title;
}
