import type { Access } from '../../auth/access.ts';
import type { Grantee } from '../../auth/identity.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { type Holding, quotaKeyOf, type SharedQuota, type Quotas } from '../../../domain/limits/shared-quota.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { StreamOpener } from '../../../core/watch/types.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { CallHistory } from '../../call-stats/call-history.ts';
import { CallWindow } from '../../call-stats/call-window.ts';
import { isSyncCopy } from '../../routing/candidate.ts';
import type { Follower, LeaseHolder, MapEdge, ReportCallsRequest } from './map-types.ts';
import type { CallDigest } from '../../call-stats/tallies.ts';
import type { Caller } from '../types.ts';

export interface LocalCallersOptions {
  readonly state: () => Registry;
  readonly clock: Clock;
  readonly quotas: Quotas;
  readonly access: Access;
  readonly sessions: () => Iterable<LeaseHolder>;
}

interface Report extends ReportCallsRequest, Omit<StreamOpener, 'origin'> {
  readonly untilMs: number;
  readonly holding: Holding;
}

/** A lease with more instances is that of a tool, which registers for others. */
const ownInstancesMax = 8;
/** A report stays valid for this long after the next one was due. */
const lateMs = 5_000;
const unreported = { reporting: 0, callsPerMinute: 0, errorsPerMinute: 0, meanUs: 0, slowestUs: 0, versions: [] };

/** Tracks which of this member's clients watch which services. This state is not replicated. */
export class LocalCallers {
  readonly history: CallHistory;
  readonly window: CallWindow;
  /** Gets the digests of each report that its sender may read. */
  onReport: ((digests: readonly CallDigest[], identity: string) => void) | undefined;
  readonly #options: LocalCallersOptions;
  readonly #sources: (() => Iterable<Follower>)[] = [];
  /** The last report of each connection, oldest first. */
  readonly #reports = new Map<string, Report>();
  readonly #digests: SharedQuota;
  readonly #renewers = new Map<string, LeaseHolder & { readonly atMs: number }>();

  constructor(options: LocalCallersOptions) {
    this.#options = options;
    const { clock, quotas } = options;
    this.history = new CallHistory(clock, quotas);
    this.window = new CallWindow(clock, quotas);
    this.#digests = quotas.create('call_digests', apiLimits.mapDigestsMax);
  }

  addFollowers(source: () => Iterable<Follower>): void {
    this.#sources.push(source);
  }

  renewed({ actor: identity, groups, origin }: Caller, leaseId: number): void {
    const renewers = this.#renewers;
    // Connections that are still there come back with their next renewal.
    if (renewers.size >= apiLimits.mapRenewersMax && !renewers.has(origin)) renewers.clear();
    renewers.set(origin, { identity, groups, origin, leaseId, atMs: this.#options.clock.monotonicMs() });
  }

  /**
   * Returns the delay until the next report, in ms.
   *
   * @throws RollcallError OVERLOADED
   */
  report(request: ReportCallsRequest, reporter: Caller): number {
    const { actor: identity, groups, origin } = reporter;
    const { mapDigestsMax, mapReportMsMin, mapReportsPerSecond } = apiLimits;
    const nowMs = this.#options.clock.monotonicMs();
    this.#forget(origin);
    for (const [other, { untilMs }] of this.#reports) {
      if (untilMs > nowMs) break;
      this.#forget(other);
    }
    const digests = request.digests.filter(({ target }) => this.#may(reporter, 'read', target));
    const nextMs = Math.max(mapReportMsMin, Math.ceil((this.#reports.size * 1_000) / mapReportsPerSecond));
    if (digests.length === 0) return nextMs;
    const key = quotaKeyOf({ actor: identity, origin });
    const holding = this.#digests.acquire(key, () => this.#forget(origin), digests.length);
    if (holding === undefined) {
      const message = `this member has ${mapDigestsMax} digests of calls, the maximum; report again later`;
      throw new RollcallError('OVERLOADED', message, { retryAfterMs: mapReportMsMin });
    }
    const untilMs = nowMs + nextMs + lateMs;
    const caller = this.#believed(reporter, request.name);
    this.#reports.set(origin, {
      ...request,
      digests: digests.map(withoutDetails),
      groups,
      holding,
      identity,
      untilMs,
    });
    this.window.add(digests, key, caller || identity);
    this.onReport?.(digests, identity);
    this.history.add({ caller, identity: caller === '' ? identity : '' }, digests, request.intervalMs, key);
    return nextMs;
  }

  /** One edge for each connection, service and version. */
  *arrows(): Generator<MapEdge, void, undefined> {
    const nowMs = this.#options.clock.monotonicMs();
    const names = this.#registrants(nowMs);
    const seen = new Set<string>();
    const reasonsByEdge = this.window.reasonsByEdge();
    for (const [origin, { digests, groups, identity, intervalMs, name, untilMs }] of this.#reports) {
      if (untilMs <= nowMs) continue;
      const claimed = this.#believed({ actor: identity, groups }, name);
      const caller = claimed || (names.get(`${origin} ${identity}`) ?? '');
      names.set(`${origin} ${identity}`, caller);
      const perMinute = (count: number): number => Math.ceil((count * 60_000) / intervalMs);
      for (const { calls, errors, slowestUs, target, totalUs, version } of digests) {
        // A program counts once, however many versions it calls.
        const programs = seen.has(`${origin} ${target}`) ? 0 : 1;
        seen.add(`${origin} ${target}`);
        const meanUs = calls === 0 ? 0 : Math.round(totalUs / calls);
        const figures = { callsPerMinute: perMinute(calls), errorsPerMinute: perMinute(errors), meanUs, slowestUs };
        const versions = version === '' ? [] : [{ version, ...figures }];
        // All programs of a caller share its reasons, so only one edge gets them.
        const edge = `${target} ${claimed || identity}`;
        const reasons = reasonsByEdge.get(edge);
        reasonsByEdge.delete(edge);
        yield {
          caller,
          identity: caller === '' ? identity : '',
          target,
          programs,
          reporting: programs,
          versions,
          security: 'unspecified',
          reasons,
          ...figures,
        };
      }
    }
    for (const source of this.#sources) {
      for (const { claim = '', groups, identity, origin, target } of source()) {
        if (seen.size === seen.add(`${origin} ${target}`).size) continue;
        const caller = this.#believed({ actor: identity, groups }, claim) || (names.get(`${origin} ${identity}`) ?? '');
        yield {
          caller,
          identity: caller === '' ? identity : '',
          target,
          programs: 1,
          security: 'unspecified',
          reasons: undefined,
          ...unreported,
        };
      }
    }
  }

  /** The service that each connection keeps registered, by origin and identity. */
  #registrants(nowMs: number): Map<string, string> {
    const state = this.#options.state();
    const names = new Map<string, string>();
    const note = ({ groups, identity, leaseId, origin }: LeaseHolder): void => {
      const instances = state.leaseInstances(leaseId, ownInstancesMax + 1);
      const [name, ...others] = new Set(instances.map(serviceTarget));
      if (name === undefined || others.length > 0 || instances.length > ownInstancesMax) return;
      // A sync is not the service that it imports.
      const [first] = instances;
      const view = first && state.view(first.namespace, first.service, first.id);
      if (view !== undefined && isSyncCopy(view)) return;
      const believed = this.#believed({ actor: identity, groups }, name);
      if (believed !== '') names.set(`${origin} ${identity}`, believed);
    };
    for (const [origin, renewer] of this.#renewers) {
      // Later, another program may have a connection from the same port.
      if (nowMs - renewer.atMs < (state.lease(renewer.leaseId)?.ttlMs ?? 0)) note(renewer);
      else this.#renewers.delete(origin);
    }
    for (const holder of this.#options.sessions()) note(holder);
    return names;
  }

  /** A claimed service name is trusted only if the caller may register that service, or have its identity. */
  #believed(who: Grantee, name: string): string {
    return name !== '' && (this.#may(who, 'register', name) || this.#may(who, 'identify', name)) ? name : '';
  }

  #may(who: Grantee, verb: 'identify' | 'read' | 'register', target: string): boolean {
    const { access } = this.#options;
    return access.enforcement !== 'on' || access.may(who, verb, target);
  }

  #forget(origin: string): void {
    this.#reports.get(origin)?.holding.release();
    this.#reports.delete(origin);
  }
}

/** The map needs no buckets or instances, and the quota of digests does not count their memory. */
function withoutDetails({ calls, clientErrors, errors, slowestUs, target, totalUs, version }: CallDigest): CallDigest {
  return { target, version, calls, errors, clientErrors, totalUs, slowestUs };
}
