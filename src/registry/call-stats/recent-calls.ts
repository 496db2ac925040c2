import type { Clock } from '../../base/clock.ts';
import { peerMessage } from '../../base/encoding/peer-message.ts';
import type { Replica } from '../../core/replica/types.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import { latencyBuckets, percentileUs, timedCalls } from '../../domain/latency.ts';
import * as wire from '../../gen/peer-queries.ts';
import type { RecentFigures, RecentStats } from '../../gen/responses.ts';
import { ageMsMax, type CallWindow, callWindowLimits, type Filtering } from './call-window.ts';
import { addFigures, type Figures, fromPeer, noFigures, sumOf } from './figures.ts';
import type { InstanceTally, VersionTallies, VersionTally } from './tallies.ts';
import { fitting } from './prominent-calls.ts';
import { type PeerQuery, requestAll } from '../../core/replica/request-all.ts';

export interface ServiceTally extends Figures {
  /** Those with the most errors and calls first. */
  readonly versions: readonly VersionTally[];
}

export interface ClusterCalls {
  /** By `namespace/service`. Only services with calls. */
  readonly services: ReadonlyMap<string, ServiceTally>;
  readonly silentMembers: readonly string[];
  /** A member has left out instances or versions. */
  readonly truncated: boolean;
}

/** Of the response about one service. */
export const recentStatsLimits = { versionsMax: 100, instancesMax: 1_000 } as const;

/** A merge takes time for each instance, so large fleets get fewer merges. */
const cacheMsPerInstance = 2;

const { stepMs, troubledMax, versionsMax } = callWindowLimits;
const instancesMax = callWindowLimits.instancesMax + callWindowLimits.outliersMax;
const max = { versions: versionsMax, instances: instancesMax, troubled: troubledMax, counts: latencyBuckets };

export const recentCallsMessages: PeerQuery<wire.RecentCallsRequest, wire.RecentCallsResponse> = {
  query: peerMessage('recent calls request', {
    write: wire.writeRecentCallsRequest,
    read: wire.readRecentCallsRequest,
  }),
  response: peerMessage('recent calls', {
    write: wire.writeRecentCallsResponse,
    read: (reader) => wire.readRecentCallsResponse(reader, max),
  }),
};

/**
 * Merges the calls of the last minute from all members. It checks no permissions. Its results are undefined until the
 * cluster's feature level allows the query.
 */
export class RecentCalls {
  readonly #replica: Replica;
  readonly #clock: Clock;
  #cached: { readonly calls: ClusterCalls; readonly untilMs: number } | undefined;

  constructor(replica: Replica, window: Pick<CallWindow, 'read'>, follows: { filtering(): Filtering }, clock: Clock) {
    this.#clock = clock;
    this.#replica = replica;
    replica.onQuery('recent-calls', async (_from, bytes) => {
      const query = recentCallsMessages.query.decode(bytes);
      const withInstances = query.instancesMax > 0;
      // Only the list of problems needs them, and a member may have many follows.
      const filtering = withInstances && query.name === '' ? follows.filtering() : undefined;
      const found = fitting(window.read(query.name, withInstances, filtering), query);
      // An absent part is encoded like an undefined one.
      return recentCallsMessages.response.encode(found as wire.RecentCallsResponse);
    });
  }

  /** Every service, with its versions and their instances. The result is cached: 2 s for 1,000 instances, at most 20 s. */
  async ofAllServices(): Promise<ClusterCalls | undefined> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#cached !== undefined && nowMs < this.#cached.untilMs) return this.#cached.calls;
    const found = await this.#read({ name: '', versionsMax, instancesMax });
    if (found === undefined) return undefined;
    const services = new Map<string, Figures & { readonly versions: VersionTally[] }>();
    for (const version of found.versions) {
      const known = services.get(version.target);
      const versions = known?.versions ?? [];
      versions.push(version);
      services.set(version.target, { versions, ...addFigures(known ?? noFigures, version) });
    }
    const calls = { services, silentMembers: found.silentMembers, truncated: found.truncated };
    const count = found.versions.reduce((sum, { instances }) => sum + instances.length, 0);
    this.#cached = { calls, untilMs: nowMs + Math.min(count * cacheMsPerInstance, stepMs) };
    return calls;
  }

  /** The versions of every service, without instances. */
  async ofAllVersions(): Promise<readonly VersionTally[] | undefined> {
    return (await this.#read({ name: '', versionsMax, instancesMax: 0 }))?.versions;
  }

  /** @param name `namespace/service`. */
  async totalOf(name: string): Promise<Figures> {
    return sumOf((await this.#read({ name, versionsMax, instancesMax: 0 }))?.versions ?? []);
  }

  /** @param name `namespace/service`. */
  async ofService(name: string): Promise<(RecentStats & { readonly total: RecentFigures }) | undefined> {
    const found = await this.#read({ name, ...recentStatsLimits });
    if (found === undefined) return undefined;
    const { silentMembers, truncated, versions } = found;
    const total = figuresOf('', '', sumOf(versions));
    const instances = versions
      .flatMap((of) => of.instances.map((each) => figuresOf(of.version, each.id, each)))
      .sort((a, b) => Number(a.id > b.id) - Number(a.id < b.id));
    const attributed = instances.reduce((sum, { calls }) => sum + calls, 0);
    return {
      total,
      versions: versions.map((each) => figuresOf(each.version, '', each)),
      instances,
      unattributedCalls: Math.max(0, total.calls - attributed),
      truncated,
      silentMembers,
    };
  }

  async #read(query: wire.RecentCallsRequest): Promise<(VersionTallies & { silentMembers: string[] }) | undefined> {
    if (!levelAllows(this.#replica.state.featureLevel, 'recent-calls')) return undefined;
    const responses = await requestAll(this.#replica, 'recent-calls', recentCallsMessages, query);
    const versions = merged(responses.flatMap(({ response }) => response?.versions ?? []));
    return {
      silentMembers: responses.filter(({ response }) => response === undefined).map(({ member }) => member),
      ...fitting({ versions, truncated: responses.some(({ response }) => response?.truncated) }, query),
    };
  }
}

/** A caller may appear in `troubled` once for each member. */
function merged(rows: readonly wire.PeerVersionCalls[]): VersionTally[] {
  const versions = new Map<string, Omit<VersionTally, 'instances'> & { readonly byId: Map<string, InstanceTally> }>();
  for (const row of rows) {
    const { instances, target, version } = row;
    const key = `${target} ${version}`;
    const known = versions.get(key);
    const byId = known?.byId ?? new Map<string, InstanceTally>();
    for (const each of instances) {
      const own = byId.get(each.id);
      byId.set(each.id, {
        id: each.id,
        callers: (own?.callers ?? 0) | each.callers,
        lastFailedPercent: Math.max(own?.lastFailedPercent ?? 0, each.lastFailedPercent),
        lastQuickest: Math.max(own?.lastQuickest ?? 0, each.lastQuickest),
        ...addFigures(own ?? noFigures, fromPeer(each)),
      });
    }
    versions.set(key, {
      target,
      version,
      byId,
      context: known ? mergedContext([known, row]) : row.context,
      unfilteredCalls: row.unfilteredCalls + (known?.unfilteredCalls ?? 0),
      troubled: [
        ...(known?.troubled ?? []),
        ...row.troubled.map((each) => ({ caller: each.caller, ...fromPeer(each) })),
      ],
      unmatchedFilter: known?.unmatchedFilter || row.unmatchedFilter,
      ...addFigures(known ?? noFigures, fromPeer(row)),
    });
  }
  return Array.from(versions.values(), ({ byId, ...rest }) => ({ instances: [...byId.values()], ...rest }));
}

/** Trouble without a context, as from an older member, may be current. */
export function mergedContext(parts: readonly Pick<VersionTally, 'context'>[]): wire.CallContext {
  const youngest = (name: keyof wire.CallContext & `${string}AgeMs`, unknown: number): number =>
    parts.reduce((ms, { context }) => Math.min(ms, context?.[name] ?? unknown), ageMsMax);
  return {
    errorAgeMs: youngest('errorAgeMs', 0),
    successAgeMs: youngest('successAgeMs', ageMsMax),
    rejectionAgeMs: youngest('rejectionAgeMs', 0),
    recentSlowestUs: parts.reduce((us, { context }) => Math.max(us, context?.recentSlowestUs ?? 2 ** 40), 0),
    byKey: parts.some(({ context }) => context?.byKey),
  };
}

function figuresOf(version: string, id: string, figures: Figures): RecentFigures {
  const { calls, clientErrors, errors, latency, reasons } = figures;
  const [medianUs = 0, p99Us = 0] = [percentileUs(latency, 50), percentileUs(latency, 99)];
  return { version, id, calls, errors, clientErrors, timedCalls: timedCalls(latency), medianUs, p99Us, reasons };
}
