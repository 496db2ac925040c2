import type { Clock } from '../../base/clock.ts';
import { addReasons, type CallReasons, reasonCounts, reasonsOf } from '../../domain/call-reasons.ts';
import { latencyBuckets, noLatency, percentileUs } from '../../domain/latency.ts';
import type { Holding, Quotas, SharedQuota } from '../../domain/limits/shared-quota.ts';
import type { CallContext } from '../../gen/peer-queries.ts';
import { type Figures, measures } from './figures.ts';
import type { CallDigest, CallerTally, InstanceTally, VersionTallies } from './tallies.ts';
import { prominence } from './prominent-calls.ts';

/** A version or an instance takes about 2.5 KiB. */
export const callWindowLimits = {
  stepMs: 20_000,
  /** The last step has only begun, so the window is 40 to 60 s long. */
  steps: 3,
  versionsMax: 5_000,
  instancesMax: 12_000,
  /** A reserve beyond `instancesMax`, for instances that fail or are slow. */
  outliersMax: 1_000,
  /** Combinations of caller and version, of about 0.5 KiB. Without one, a problem or the map cannot name that caller. */
  callersMax: 20_000,
  /** Of one version in a response. */
  troubledMax: 16,
} as const;

const { stepMs, steps } = callWindowLimits;
/** A step has these counts, and then the latency buckets, except for a caller. */
const [callsAt, errorsAt, clientErrorsAt] = [0, 1, 2];
/** A bit set of the callers, not a count. */
const callersAt = 3;
const reasonsAt = 4;
const abandonedAt = reasonsAt + reasonCounts.indexOf('abandoned');
const latencyAt = reasonsAt + reasonCounts.length;
const timedWidth = latencyAt + latencyBuckets;
/** Callers report this often. */
const periodMs = 5_000;
export const ageMsMax = 60_000;
const never = Number.NEGATIVE_INFINITY;

interface Series {
  /** A ring of steps. Its size is fixed, so a count of series limits the memory. */
  readonly ring: Uint32Array;
  readonly holding: Holding;
}

interface InstanceSeries extends Series {
  readonly isOutlier: boolean;
  lastFailedPercent: number;
  lastQuickest: number;
}

interface VersionSeries extends Series {
  readonly target: string;
  readonly version: string;
  readonly instances: Map<string, InstanceSeries>;
  readonly callers: Map<string, Series>;
  /** When a limit last cost it the calls of an instance. */
  droppedStep: number;
  /** When the last one was reported, by the monotonic clock. */
  readonly lastMs: Record<'byKey' | 'error' | 'rejection' | 'success', number>;
  /** The slowest call of a period, and of the one before it. */
  slowest: { readonly period: number; readonly us: number; readonly beforeUs: number };
}

/** What this member's follows say about a service. */
export interface Filtering {
  /** A caller chooses among only some instances. */
  readonly filtered: ReadonlySet<string>;
  /** A filter that matches none. */
  readonly unmatched: ReadonlyMap<string, string>;
}

/** The calls to each version and instance that this member's clients have reported in the last minute. */
export class CallWindow {
  readonly #clock: Clock;
  /** Aligns the steps of members whose wall clocks agree. */
  readonly #offsetMs: number;
  readonly #quotas: Readonly<Record<'callers' | 'instances' | 'outliers' | 'versions', SharedQuota>>;
  readonly #versions = new Map<string, VersionSeries>();
  #step = 0;
  /** When a limit last cost the calls of a version. */
  #droppedStep = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, quotas: Quotas) {
    this.#clock = clock;
    this.#offsetMs = clock.wallMs() - clock.monotonicMs();
    this.#quotas = {
      versions: quotas.create('call_versions', callWindowLimits.versionsMax),
      instances: quotas.create('call_instances', callWindowLimits.instancesMax),
      outliers: quotas.create('call_outliers', callWindowLimits.outliersMax),
      callers: quotas.create('call_callers', callWindowLimits.callersMax),
    };
  }

  /**
   * Records one report in the step of its arrival.
   *
   * @param caller As in `CallerTally`.
   */
  add(digests: readonly CallDigest[], quotaKey: string, caller: string = quotaKey): void {
    this.#advance();
    const nowMs = this.#clock.monotonicMs();
    const arrival = { step: this.#step, bit: callerBit(caller) };
    // A rejection scans all users of the quota, so a report causes only one.
    const full = new Set<SharedQuota>();
    const acquire: Acquire = (quota, onEvicted) => {
      const holding = full.has(quota) ? undefined : quota.acquire(quotaKey, onEvicted);
      if (holding === undefined) full.add(quota);
      return holding;
    };
    for (const digest of digests) {
      const { calls, clientErrors, errors, instances = [], latency = noLatency, reasons, target, version } = digest;
      const series = calls === 0 ? undefined : this.#version(target, version, acquire);
      if (series === undefined) continue;
      const figures = { calls, errors, clientErrors, latency, reasons };
      noteRecent(series, figures, nowMs);
      if (digest.byKey) series.lastMs.byKey = nowMs;
      record(series, arrival, figures);
      const ofCaller = series.callers.get(caller) ?? this.#createCaller(series, caller, acquire);
      if (ofCaller !== undefined) record(ofCaller, arrival, figures);
      let usualUs: number | undefined;
      const standsOut = (tally: Figures): boolean => prominence(tally, (usualUs ??= medianOf(series))) >= 1;
      for (const tally of instances) {
        const own = series.instances.get(tally.id) ?? this.#createInstance(series, tally, standsOut, acquire);
        if (own === undefined) continue;
        record(own, arrival, tally);
        own.lastFailedPercent = Math.floor((100 * measures.failed.of(tally).bad) / tally.calls);
        own.lastQuickest = tally.latency.first;
      }
    }
  }

  /**
   * @param name `namespace/service`; '': all.
   * @param filtering Given for the list of problems, which also gets the callers.
   */
  read(name: string, withInstances: boolean, filtering?: Filtering): VersionTallies {
    this.#advance();
    const found = [...this.#versions.values()].filter(({ target }) => name === '' || target === name);
    const isRecent = (step: number): boolean => this.#step - step < steps;
    const nowMs = this.#clock.monotonicMs();
    // A caller's calls to one version say little without those to the others.
    const troubled = new Set(found.flatMap((series) => (filtering && hasTrouble(series) ? series.target : [])));
    const instanceOf = ([id, own]: readonly [string, InstanceSeries]): InstanceTally => ({
      id,
      callers: callersOf(own),
      lastFailedPercent: own.lastFailedPercent,
      lastQuickest: own.lastQuickest,
      ...tallyOf(own),
    });
    return {
      versions: found.map((series) => ({
        target: series.target,
        version: series.version,
        unfilteredCalls: filtering?.filtered.has(series.target) ? 0 : sumAt(series, callsAt) - sumAt(series, errorsAt),
        instances: withInstances ? Array.from(series.instances, instanceOf) : [],
        troubled: troubled.has(series.target) ? worstCallersOf(series) : [],
        unmatchedFilter: (series.version === '' && filtering?.unmatched.get(series.target)) || '',
        context: contextOf(series, nowMs),
        ...tallyOf(series),
      })),
      truncated: isRecent(this.#droppedStep) || (withInstances && found.some((each) => isRecent(each.droppedStep))),
    };
  }

  /** By `TARGET CALLER`. */
  reasonsByEdge(): Map<string, CallReasons | undefined> {
    this.#advance();
    const edges = new Map<string, CallReasons | undefined>();
    for (const { callers, target } of this.#versions.values()) {
      for (const [caller, own] of callers) {
        const [key, reasons] = [`${target} ${caller}`, reasonsIn(own)];
        if (reasons !== undefined) edges.set(key, addReasons(edges.get(key), reasons));
      }
    }
    return edges;
  }

  #version(target: string, version: string, acquire: Acquire): VersionSeries | undefined {
    const key = `${target} ${version}`;
    const known = this.#versions.get(key);
    if (known !== undefined) return known;
    const drop = (): undefined => {
      this.#forget(key);
      this.#droppedStep = this.#step;
    };
    const holding = acquire(this.#quotas.versions, drop);
    if (holding === undefined) return drop();
    const series = {
      ring: new Uint32Array(steps * timedWidth),
      holding,
      target,
      version,
      instances: new Map(),
      callers: new Map(),
      droppedStep: never,
      lastMs: { byKey: never, error: never, rejection: never, success: never },
      slowest: { period: 0, us: 0, beforeUs: 0 },
    };
    this.#versions.set(key, series);
    return series;
  }

  #createInstance(
    of: VersionSeries,
    tally: InstanceTally,
    standsOut: (tally: Figures) => boolean,
    acquire: Acquire,
  ): InstanceSeries | undefined {
    const { id } = tally;
    const drop = (): undefined => {
      of.instances.delete(id);
      of.droppedStep = this.#step;
    };
    const ordinary = acquire(this.#quotas.instances, drop);
    const holding = ordinary ?? (standsOut(tally) ? acquire(this.#quotas.outliers, drop) : undefined);
    if (holding === undefined) return drop();
    const series = {
      ring: new Uint32Array(steps * timedWidth),
      holding,
      isOutlier: ordinary === undefined,
      lastFailedPercent: 0,
      lastQuickest: 0,
    };
    of.instances.set(id, series);
    return series;
  }

  #createCaller({ callers }: VersionSeries, caller: string, acquire: Acquire): Series | undefined {
    const holding = acquire(this.#quotas.callers, () => callers.delete(caller));
    if (holding !== undefined) callers.set(caller, { ring: new Uint32Array(steps * latencyAt), holding });
    return callers.get(caller);
  }

  /** Clears the steps that have left the window, and frees series without calls and outliers that have recovered. */
  #advance(): void {
    const now = Math.floor((this.#clock.monotonicMs() + this.#offsetMs) / stepMs);
    if (now <= this.#step) return;
    const from = Math.max(this.#step, now - steps) + 1;
    this.#step = now;
    for (const [key, series] of this.#versions) {
      clear(series, from, now);
      for (const [id, own] of series.instances) {
        clear(own, from, now);
        const hasCalls = sumAt(own, callsAt) > 0;
        if (hasCalls && (!own.isOutlier || prominence(tallyOf(own), medianOf(series)) >= 1)) continue;
        if (hasCalls) series.droppedStep = now;
        own.holding.release();
        series.instances.delete(id);
      }
      for (const [caller, own] of series.callers) {
        clear(own, from, now);
        if (sumAt(own, callsAt) === 0 && series.callers.delete(caller)) own.holding.release();
      }
      if (sumAt(series, callsAt) === 0) this.#forget(key);
    }
  }

  #forget(key: string): void {
    const series = this.#versions.get(key);
    if (series === undefined) return;
    for (const { holding } of [series, ...series.instances.values(), ...series.callers.values()]) holding.release();
    this.#versions.delete(key);
  }
}

type Acquire = (quota: SharedQuota, onEvicted: () => void) => Holding | undefined;

interface Arrival {
  readonly step: number;
  readonly bit: number;
}

/** One of 31 bits, so that a number can stand for a set of callers. Two names may have the same. */
function callerBit(name: string): number {
  let hash = 0;
  for (let i = 0; i < name.length; i++) hash = (Math.imul(hash, 33) + name.charCodeAt(i)) >>> 0;
  return 1 << (hash % 31);
}

/** Ignores what would overflow a step. No other count exceeds the calls, so all sums stay consistent and safe. */
function record({ ring }: Series, { bit, step }: Arrival, figures: Figures): void {
  const { calls, clientErrors, errors, latency, reasons } = figures;
  const width = ring.length / steps;
  const start = (step % steps) * width;
  if ((ring[start + callsAt] ?? 0) + calls >= 2 ** 32) return;
  add(ring, start + callsAt, calls);
  add(ring, start + errorsAt, errors);
  add(ring, start + clientErrorsAt, clientErrors);
  ring[start + callersAt] = (ring[start + callersAt] ?? 0) | bit;
  if (reasons !== undefined)
    for (const [i, name] of reasonCounts.entries()) add(ring, start + reasonsAt + i, reasons[name]);
  const { counts, first } = width === timedWidth ? latency : noLatency;
  for (let i = 0; i < counts.length; i++) add(ring, start + latencyAt + first + i, counts[i] ?? 0);
}

function add(ring: Uint32Array, at: number, count: number): void {
  ring[at] = (ring[at] ?? 0) + count;
}

function clear({ ring }: Series, from: number, to: number): void {
  const width = ring.length / steps;
  for (let step = from; step <= to; step++) ring.fill(0, (step % steps) * width, ((step % steps) + 1) * width);
}

function sumAt({ ring }: Series, at: number): number {
  let sum = 0;
  for (let i = at, width = ring.length / steps; i < ring.length; i += width) sum += ring[i] ?? 0;
  return sum;
}

function callersOf({ ring }: Series): number {
  let bits = 0;
  for (let i = callersAt; i < ring.length; i += timedWidth) bits |= ring[i] ?? 0;
  return bits;
}

/** Hot path: runs for every instance in a scan, and most buckets are empty. */
function tallyOf(series: Series): Figures {
  const { ring } = series;
  let [first, end] = [latencyBuckets, 0];
  for (let start = latencyAt; start < ring.length && ring.length === steps * timedWidth; start += timedWidth) {
    for (let bucket = 0; bucket < first; bucket++) if (ring[start + bucket] !== 0) first = bucket;
    for (let bucket = latencyBuckets; bucket > end; bucket--) if (ring[start + bucket - 1] !== 0) end = bucket;
  }
  const counts: number[] = [];
  for (let bucket = first; bucket < end; bucket++) counts.push(sumAt(series, latencyAt + bucket));
  return {
    calls: sumAt(series, callsAt),
    errors: sumAt(series, errorsAt),
    clientErrors: sumAt(series, clientErrorsAt),
    latency: end === 0 ? noLatency : { first, counts },
    reasons: reasonsIn(series),
  };
}

function reasonsIn(series: Series): CallReasons | undefined {
  const hasAny = reasonCounts.some((_, i) => sumAt(series, reasonsAt + i) > 0);
  return hasAny ? reasonsOf((_, i) => sumAt(series, reasonsAt + i)) : undefined;
}

function hasTrouble(series: Series): boolean {
  return sumAt(series, errorsAt) + sumAt(series, clientErrorsAt) + sumAt(series, abandonedAt) > 0;
}

function worstCallersOf({ callers }: VersionSeries): CallerTally[] {
  const troubleOf = (figures: Figures): number => measures.failed.of(figures).bad + figures.clientErrors;
  return Array.from(callers, ([caller, own]) => ({ caller, ...tallyOf(own) }))
    .sort((a, b) => measures.unserved.of(b).bad - measures.unserved.of(a).bad || troubleOf(b) - troubleOf(a))
    .slice(0, callWindowLimits.troubledMax);
}

function noteRecent(series: VersionSeries, figures: Figures, nowMs: number): void {
  const [{ lastMs }, { bad, calls }] = [series, measures.failed.of(figures)];
  if (bad > 0) lastMs.error = nowMs;
  if (calls > bad) lastMs.success = nowMs;
  if (figures.clientErrors > 0) lastMs.rejection = nowMs;
  const slowest = slowestAt(series, nowMs);
  series.slowest = { ...slowest, us: Math.max(slowest.us, percentileUs(figures.latency, 100) ?? 0) };
}

function slowestAt({ slowest }: VersionSeries, nowMs: number): VersionSeries['slowest'] {
  const period = Math.floor(nowMs / periodMs);
  if (period === slowest.period) return slowest;
  return { period, us: 0, beforeUs: period === slowest.period + 1 ? slowest.us : 0 };
}

function contextOf(series: VersionSeries, nowMs: number): CallContext {
  const [{ beforeUs, us }, { lastMs }] = [slowestAt(series, nowMs), series];
  const ageOf = (atMs: number): number => Math.min(ageMsMax, Math.floor(nowMs - atMs));
  return {
    errorAgeMs: ageOf(lastMs.error),
    successAgeMs: ageOf(lastMs.success),
    rejectionAgeMs: ageOf(lastMs.rejection),
    byKey: ageOf(lastMs.byKey) < ageMsMax,
    recentSlowestUs: Math.max(us, beforeUs),
  };
}

function medianOf(series: Series): number | undefined {
  return percentileUs(tallyOf(series).latency, 50);
}
