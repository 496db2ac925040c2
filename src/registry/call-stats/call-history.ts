import type { Clock } from '../../base/clock.ts';
import type { Holding, Quotas, SharedQuota } from '../../domain/limits/shared-quota.ts';
import type { CallDigest } from './tallies.ts';

export const callHistoryLimits = {
  stepMs: 10_000,
  windowMsMax: 900_000,
  /** Combinations of caller, service and version on one member: 1,440 bytes of counts each. */
  seriesMax: 10_000,
  /** Versions of one service in a response with steps. */
  versionsMax: 16,
} as const;

const { stepMs, windowMsMax } = callHistoryLimits;
const stepsMax = windowMsMax / stepMs;
/** Calls, errors, total and slowest duration. */
const width = 4;
/** Calls of the last seconds are not reported yet, so that time does not count for a rate. */
const reportDelayMs = 5_000;

export type CallCounts = Record<'calls' | 'errors' | 'slowestUs' | 'totalUs', number>;

/** As in MapEdge. */
export type SeriesName = Readonly<Record<'caller' | 'identity' | 'target' | 'version', string>>;

export interface HistoryRow extends SeriesName {
  /** The part of the window since the first call to the service. */
  readonly spanMs: number;
  /** Oldest first. Only one, for the whole window, unless the query is by step. */
  readonly steps: readonly CallCounts[];
}

export interface HistoryQuery {
  /** `namespace/service`; '': all. */
  readonly name: string;
  readonly windowMs: number;
  /** `edge` keeps callers apart, and includes the calls from `name`. The others add up all callers. */
  readonly by: 'edge' | 'step' | 'version';
}

interface Series extends SeriesName {
  /** A ring. Its floats are exact up to 16 million calls in a step, and cannot overflow. */
  readonly counts: Float32Array;
  readonly holding: Holding;
  readonly firstMs: number;
  lastMs: number;
}

/** The calls that this member's clients have reported in the last 15 minutes. Not replicated. */
export class CallHistory {
  readonly #clock: Clock;
  /** Aligns the steps of members whose wall clocks agree. A wrong clock shifts them by less than one step. */
  readonly #offsetMs: number;
  readonly #quota: SharedQuota;
  /** The least recently reported first. */
  readonly #series = new Map<string, Series>();
  #droppedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, quotas: Quotas) {
    this.#clock = clock;
    this.#offsetMs = clock.wallMs() - clock.monotonicMs() + windowMsMax;
    this.#quota = quotas.create('call_series', callHistoryLimits.seriesMax);
  }

  /** Records one report. */
  add(
    source: Pick<SeriesName, 'caller' | 'identity'>,
    digests: readonly CallDigest[],
    intervalMs: number,
    quotaKey: string,
  ): void {
    const nowMs = this.#expire();
    for (const digest of digests) {
      if (digest.calls === 0) continue;
      const name = { target: digest.target, version: digest.version, ...source };
      const key = seriesKey(name);
      const series = this.#series.get(key) ?? this.#create(name, nowMs - intervalMs, quotaKey);
      if (series === undefined) continue;
      this.#series.delete(key);
      this.#series.set(key, series);
      record(series, digest, intervalMs, nowMs);
    }
  }

  /** `truncated`: calls of this window were dropped at `seriesMax`. */
  read({ by, name, windowMs }: HistoryQuery): { readonly rows: HistoryRow[]; readonly truncated: boolean } {
    const nowMs = this.#expire();
    const count = Math.ceil(Math.min(windowMs, windowMsMax) / stepMs);
    const first = stepOf(nowMs) - count + 1;
    const rows = new Map<string, SeriesName & { readonly steps: CallCounts[] }>();
    const spans = new Map<string, number>();
    for (const series of this.#series.values()) {
      const { caller, firstMs, identity, lastMs, target, version } = series;
      const isRequested = name === '' || target === name || (by === 'edge' && caller === name);
      if (!isRequested || stepOf(lastMs) < first) continue;
      const group =
        by === 'edge' ? { caller, identity, target, version } : { caller: '', identity: '', target, version };
      const key = seriesKey(group);
      const row = rows.get(key) ?? { steps: Array.from({ length: by === 'step' ? count : 1 }, noCalls), ...group };
      if (by !== 'step' || rows.size < versionsReadMax) rows.set(key, row);
      for (let step = first; step <= stepOf(lastMs); step++) {
        addCounts(row.steps[by === 'step' ? step - first : 0], countsAt(series, step));
      }
      const spanMs = Math.max(lastMs, nowMs - reportDelayMs) - Math.max(firstMs, first * stepMs);
      spans.set(target, Math.max(spans.get(target) ?? 1, Math.round(spanMs)));
    }
    return {
      rows: Array.from(rows.values(), (row) => ({ spanMs: spans.get(row.target) ?? 1, ...row })),
      truncated: nowMs - this.#droppedMs < windowMs,
    };
  }

  #create(name: SeriesName, firstMs: number, quotaKey: string): Series | undefined {
    const drop = (): undefined => {
      this.#series.delete(seriesKey(name));
      this.#droppedMs = this.#nowMs();
    };
    const holding = this.#quota.acquire(quotaKey, drop);
    if (holding === undefined) return drop();
    return { counts: new Float32Array(stepsMax * width), holding, firstMs, lastMs: this.#nowMs(), ...name };
  }

  /** Returns the present time. */
  #expire(): number {
    const nowMs = this.#nowMs();
    for (const [key, { holding, lastMs }] of this.#series) {
      if (nowMs - lastMs < windowMsMax) break;
      holding.release();
      this.#series.delete(key);
    }
    return nowMs;
  }

  #nowMs(): number {
    return Math.floor(this.#clock.monotonicMs() + this.#offsetMs);
  }
}

/** Bounds the memory of a query by step. The response has the busiest of these versions. */
const versionsReadMax = 256;

/** Only the identity and the version are free text. */
export function seriesKey({ caller, identity, target, version }: SeriesName): string {
  return `${target} ${caller} ${identity.length} ${identity}${version}`;
}

export function noCalls(): CallCounts {
  return { calls: 0, errors: 0, totalUs: 0, slowestUs: 0 };
}

/** Clients may report any numbers, and the sums must still be encoded. */
export function addCounts(sum: CallCounts | undefined, more: CallCounts): void {
  if (sum === undefined) return;
  const max = Number.MAX_SAFE_INTEGER;
  sum.calls = Math.min(sum.calls + more.calls, max);
  sum.errors = Math.min(sum.errors + more.errors, sum.calls);
  sum.totalUs = Math.min(sum.totalUs + more.totalUs, max);
  sum.slowestUs = Math.min(Math.max(sum.slowestUs, more.slowestUs), max);
}

/** A step includes its end, so that a report never touches a step in which no time has passed. */
function stepOf(timeMs: number): number {
  return Math.ceil(timeMs / stepMs) - 1;
}

function countsAt({ counts }: Series, step: number): CallCounts {
  const at = (step % stepsMax) * width;
  return {
    calls: counts[at] ?? 0,
    errors: counts[at + 1] ?? 0,
    totalUs: counts[at + 2] ?? 0,
    slowestUs: counts[at + 3] ?? 0,
  };
}

function store({ counts }: Series, step: number, { calls, errors, slowestUs, totalUs }: CallCounts): void {
  counts.set([calls, errors, totalUs, slowestUs], (step % stepsMax) * width);
}

/** Spreads a digest over the steps of its interval, in whole calls. In a large fleet, that is several steps. */
function record(series: Series, digest: CallDigest, intervalMs: number, nowMs: number): void {
  const last = stepOf(nowMs);
  for (let step = stepOf(series.lastMs) + 1; step <= last; step++) store(series, step, noCalls());
  series.lastMs = nowMs;
  let done = 0;
  for (let step = last; done < digest.calls && step > last - stepsMax; step--) {
    const upTo = Math.round(digest.calls * Math.min(1, (nowMs - step * stepMs) / intervalMs));
    if (upTo === done) continue;
    const part = (total: number): number =>
      Math.round(total * (upTo / digest.calls)) - Math.round(total * (done / digest.calls));
    const sum = countsAt(series, step);
    const { errors, slowestUs, totalUs } = digest;
    addCounts(sum, { calls: upTo - done, errors: part(errors), totalUs: part(totalUs), slowestUs });
    store(series, step, sum);
    done = upTo;
  }
}
