import type { Access } from '../../auth/access.ts';
import { type GuardedMethod, serviceTarget } from '../../auth/permissions.ts';
import type { Clock } from '../../../base/clock.ts';
import { invalidField } from '../../../domain/errors.ts';
import type { Random } from '../../../base/random.ts';
import { inspectingCaller } from '../../../domain/recent-caller.ts';
import { quotaKeyOf } from '../../../domain/limits/shared-quota.ts';
import { matchAll } from '../../../core/filter/compile-filter.ts';
import type { ChecksReport, HealthReport, HealthReports } from '../../health/types.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { policyOf, policyTableName } from '../../../core/state-machine/tables/policy-table.ts';
import { GuardedCalls } from '../../rollout/guarded-calls.ts';
import { Guards } from '../../rollout/guards.ts';
import { Admission } from '../admission.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { CallMap, type SecureEdges } from '../map/call-map.ts';
import { CallStats } from '../../call-stats/call-stats.ts';
import type { GetCallStatsResponse } from '../../../gen/responses.ts';
import { inventoryLimits } from '../inventory/limits.ts';
import { Inventory } from '../inventory/inventory.ts';
import { viewRedactor } from '../check-headers.ts';
import type { ClusterView } from '../../routing/cluster-view.ts';
import { changeDrain, drainsAffecting } from './drains.ts';
import { serveExplainRequests, explainInstances, supersededIds } from './explain.ts';
import { needFeature } from '../caught-up.ts';
import { type Freshness, readHeader, untilFresh, writeHeader } from '../fresh-state.ts';
import { serveWatcherRequests, listWatchers } from './list-watchers.ts';
import type { LocalCallers } from '../map/local-callers.ts';
import type { GetCallStatsRequest, GetMapRequest, GetMapResponse, ReportCallsRequest } from '../map/map-types.ts';
import type { VersionTally } from '../../call-stats/tallies.ts';
import { changePolicy, readPolicies } from './policies.ts';
import { type NoteLookup, RecentCallers } from './recent-callers.ts';
import { RecentCalls } from '../../call-stats/recent-calls.ts';
import { activeFallbacks, fallbackReport } from './fallback-reports.ts';
import { FollowHub, type FollowHubOptions } from '../follow/follow-hub.ts';
import { resolvedEndpoints } from '../../routing/resolved-endpoints.ts';
import type { ServiceView } from '../../routing/service-view.ts';
import type {
  DrainResponse,
  DrainRequest,
  ExplainResult,
  ExplainRequest,
  GetRolloutResponse,
  ListPoliciesResponse,
  ListPoliciesRequest,
  ListRemotesResult,
  ListWatchersResponse,
  ListWatchersRequest,
  ResolveResult,
  ResolveRequest,
  SetPolicyResponse,
  SetPolicyRequest,
  UndrainResponse,
  UndrainRequest,
  WatcherSource,
} from './traffic-types.ts';
import type { Caller, StreamSink, SubscriptionStream } from '../types.ts';
import { ClusterAge } from '../cluster-age.ts';
import { expiryReport } from '../../routing/missing-instances.ts';
import { ServiceOutages } from '../../routing/service-outages.ts';

export interface TrafficApiOptions extends Pick<FollowHubOptions, 'followsPerConnectionMax' | 'quotas'> {
  readonly replica: Replica;
  readonly hub: WatcherSource;
  readonly view: ServiceView;
  readonly clusters: ClusterView;
  readonly admission: Admission;
  readonly random: Random;
  /** This member's check results. */
  readonly checks: ChecksReport;
  readonly reports: HealthReports;
  readonly callers: LocalCallers;
  readonly clock: Clock;
  readonly access: Access;
  readonly secureEdges?: SecureEdges;
}

/** The byte budget for views in an Explain response. The rest of `pageBytesMax` is for reports and drains. */
const explainedBytesMax = apiLimits.pageBytesMax / 2;
const linearizable: Freshness = { consistency: 'linearizable', minRevision: 0 };
const stale: Freshness = { consistency: 'stale', minRevision: 0 };
const noService: ServiceName = { namespace: '', service: '' };

/** Says which instances can be called, and lets operators change that. */
export class TrafficApi {
  readonly follows: FollowHub;
  readonly outages: ServiceOutages;
  readonly inventory: Inventory;
  readonly recentCalls: RecentCalls;
  readonly guards: Guards;
  readonly #options: TrafficApiOptions;
  readonly #watchers: WatcherSource[];
  readonly map: CallMap;
  readonly #stats: CallStats;
  /** Each makes every member scan its call history without a pause. */
  readonly #statsReads = new Admission({ callsMax: inventoryLimits.scansMax });
  readonly #recent: RecentCallers;
  readonly #age: ClusterAge;
  readonly noteLookup: NoteLookup;

  constructor(options: TrafficApiOptions) {
    const { checks, hub, replica } = options;
    this.#options = options;
    this.follows = new FollowHub(options);
    this.outages = new ServiceOutages(options);
    this.#watchers = [hub, this.follows];
    options.callers.addFollowers(() => this.follows.followers());
    this.map = new CallMap(replica, options.callers, options.clock, options.secureEdges);
    this.#stats = new CallStats(replica, options.callers.history);
    this.recentCalls = new RecentCalls(replica, options.callers.window, this.follows, options.clock);
    const calls = new GuardedCalls(replica);
    options.callers.onReport = (digests, identity) => calls.add(digests, identity);
    this.guards = new Guards({ replica, view: options.view, calls, clock: options.clock });
    this.inventory = new Inventory(options);
    this.#age = new ClusterAge(replica, options.clock);
    this.#recent = new RecentCallers(replica, options.clock);
    this.noteLookup = this.#recent.note;
    serveWatcherRequests(replica, this.#watchers);
    serveExplainRequests(replica, checks);
  }

  /** Drains wait for the clients of this front end too. */
  addWatchers(source: WatcherSource): void {
    this.#watchers.push(source);
  }

  resolve(request: ResolveRequest, caller: Caller): Promise<ResolveResult> {
    const { clusters } = this.#options;
    const query = { ...request, quotaKey: quotaKeyOf(caller) };
    const attempt = (): Promise<ResolveResult | undefined> =>
      this.#read('Resolve', request, request, caller, () =>
        clusters.isPending(query) ? undefined : this.#resolved(request, caller),
      );
    // Wait outside admission control, so that a slow remote cluster cannot block local reads.
    const again = (): Promise<ResolveResult> => clusters.known(query).then(() => this.resolve(request, caller));
    return attempt().then((response) => response ?? again());
  }

  #resolved(request: ResolveRequest, caller: Caller): ResolveResult {
    const { clusters, random, replica } = this.#options;
    const { cluster, consistency, countMax, namespace, service, zone } = request;
    clusters.assertComplete(request);
    const { set, registered, callable } = clusters.read(request);
    const isLocal = cluster === undefined || clusters.isOwn(cluster);
    if (isLocal && request.caller !== inspectingCaller) this.noteLookup('resolve', request, caller);
    const seed = request.caller || `${random.below('order-of-instances', 2 ** 32)}`;
    const response = {
      header: readHeader(replica, consistency),
      endpoints: resolvedEndpoints(set, { zone, seed, countMax }),
      degraded: set.degraded,
      known: set.instances.length > 0 || replica.state.isKnown(namespace, service),
      registered,
      callable: set.degraded
        ? callable - set.instances.filter(({ missing }) => missing?.state === 'passing').length
        : callable,
    };
    if (cluster === undefined) return response;
    if (clusters.isOwn(cluster)) return { ...response, place: { cluster, gateway: '', isStale: false } };
    const there = clusters.elsewhere(cluster, request);
    const header = { ...response.header, consistency: 'stale', ageMs: there.ageMs } as const;
    return { ...response, header, known: (there.instances?.views.length ?? 0) > 0, place: there };
  }

  openFollow(sink: StreamSink, caller: Caller): SubscriptionStream {
    return this.follows.open(sink, caller);
  }

  explain(request: ExplainRequest, caller: Caller): Promise<ExplainResult> {
    return this.#read('Explain', request, request, caller, async () => {
      const { access, replica, view } = this.#options;
      const { state } = replica;
      const { namespace, service, id, pageSize, afterId, consistency } = request;
      const one = id === '' ? undefined : state.view(namespace, service, id);
      const { views, more } =
        id === ''
          ? state.views(namespace, service, afterId, pageSize, explainedBytesMax)
          : { views: one === undefined ? [] : [one], more: false };
      const whole = view.read({ namespace, service, endpoint: '', protocol: '', matcher: matchAll });
      const fallback = fallbackReport(this.#options.clusters, { namespace, service, quotaKey: quotaKeyOf(caller) });
      const expiry = expiryReport(state, request, this.outages.massExpiryOf(request), whole.set.failedOpen);
      const response = {
        ...(fallback && { fallback }),
        ...(expiry && { expiry }),
        header: readHeader(replica, consistency),
        known: (fallback ?? expiry) !== undefined || state.isKnown(namespace, service),
        more,
        degraded: whole.set.degraded,
        drains: drainsAffecting(state, request, (target) => access.sees(caller, target)),
      };
      const shown = views.map(viewRedactor(access, caller, serviceTarget(request)));
      // Clients choose the checked address, so its response may reveal something about another server.
      const withStatus = access.enforcement !== 'on' || access.may(caller, 'operate', serviceTarget(request));
      // Everything above is of one revision; only the reports of the members come later.
      return {
        ...response,
        instances: await explainInstances(replica, request, shown, supersededIds(whole.set), withStatus),
      };
    });
  }

  drain(request: DrainRequest, caller: Caller): Promise<DrainResponse> {
    const { admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      const { instances, revision } = await changeDrain(this.#options, request, caller);
      const { kind } = request.selector;
      const missesKept = kind !== 'id' && kind !== 'all' && this.#age.isRecentlyRestored;
      return { header: writeHeader(replica, revision), instances, missesKept };
    });
  }

  undrain(request: UndrainRequest, caller: Caller): Promise<UndrainResponse> {
    const { admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      const { existed, revision } = await changeDrain(this.#options, request, caller);
      return { header: writeHeader(replica, revision), existed };
    });
  }

  setPolicy(request: SetPolicyRequest, caller: Caller): Promise<SetPolicyResponse> {
    const { admission, replica } = this.#options;
    return admission.run('write', caller, async () => {
      const { endedGuard, existed, revision } = await changePolicy(
        { guards: this.guards, recentCalls: this.recentCalls, ...this.#options },
        request,
        caller,
      );
      return { header: writeHeader(replica, revision), existed, endedGuard };
    });
  }

  getRollout(name: ServiceName, caller: Caller): Promise<GetRolloutResponse> {
    const { replica } = this.#options;
    return this.#read('GetRollout', name, linearizable, caller, async () => {
      const header = readHeader(replica, 'linearizable');
      const policy = policyOf(replica.state.table(policyTableName), 'route', name);
      const progress = policy?.policy.guard?.state === 'watching' ? await this.guards.progressOf(policy) : undefined;
      return { header, policy, progress };
    });
  }

  setRemote(request: SetPolicyRequest, caller: Caller): Promise<SetPolicyResponse> {
    if (!this.#options.clusters.isOwn(request.service)) return this.setPolicy(request, caller);
    return Promise.reject(invalidField('name', 'is the name of this cluster; choose another one'));
  }

  listRemotes(_request: void, caller: Caller): Promise<ListRemotesResult> {
    const { access, clusters, replica } = this.#options;
    const sees = (name: ServiceName): boolean => access.sees(caller, serviceTarget(name));
    return this.#read('ListRemotes', noService, stale, caller, () => {
      const { remoteListedMax } = apiLimits;
      const seen = clusters.reports().map((report) => ({ ...report, services: report.services.filter(sees) }));
      const active = activeFallbacks(clusters, seen).slice(0, remoteListedMax);
      const remotes = seen.map((report) => ({ ...report, services: report.services.slice(0, remoteListedMax) }));
      return { header: readHeader(replica, 'stale'), clusterName: clusters.name, remotes, active };
    });
  }

  listPolicies(request: ListPoliciesRequest, caller: Caller): Promise<ListPoliciesResponse> {
    const { access, replica } = this.#options;
    const sees = (name: ServiceName): boolean => access.sees(caller, serviceTarget(name));
    return this.#read('ListPolicies', request, request, caller, () => {
      return { header: readHeader(replica, request.consistency), policies: readPolicies(replica.state, request, sees) };
    });
  }

  listWatchers(request: ListWatchersRequest, caller: Caller): Promise<ListWatchersResponse> {
    const { replica } = this.#options;
    return this.#read('ListWatchers', request, linearizable, caller, async () => {
      const header = readHeader(replica, 'linearizable');
      const [watchers, recent] = await Promise.all([
        listWatchers(replica, request),
        request.behindRevision === 0 ? this.#recent.list(request) : { recentCallers: [], recentCallersComplete: false },
      ]);
      return { header, ...watchers, ...recent };
    });
  }

  /** Resolves with the delay until the next report. */
  reportCalls(request: ReportCallsRequest, caller: Caller): Promise<number> {
    return this.#read('ReportCalls', noService, stale, caller, () => this.#options.callers.report(request, caller));
  }

  getMap(request: GetMapRequest, caller: Caller): Promise<GetMapResponse> {
    const { access, replica } = this.#options;
    return this.#read('GetMap', request, stale, caller, async () => {
      // Older members do not support this request.
      await needFeature(replica, 'service', 'policies', 'asks for the map');
      const name = request.service === '' ? '' : serviceTarget(request);
      const sees = (target: string): boolean => access.sees(caller, target);
      const { windowMs } = request;
      if (windowMs !== undefined) await needFeature(replica, 'window_ms', 'call-history');
      const past =
        windowMs === undefined
          ? undefined
          : this.#statsReads.run('read', caller, () => this.#stats.edges(name, windowMs, sees));
      const found = await this.map.read(name, sees, past);
      return { header: readHeader(replica, 'stale'), ...found };
    });
  }

  getCallStats(request: GetCallStatsRequest, caller: Caller): Promise<GetCallStatsResponse> {
    const { access, replica } = this.#options;
    return this.#read('GetCallStats', request, stale, caller, async () => {
      await needFeature(replica, 'window_ms', 'call-history');
      const name = request.service === '' ? '' : serviceTarget(request);
      const sees = (target: string): boolean => access.sees(caller, target);
      const [found, recent] = await this.#statsReads.run('read', caller, () =>
        Promise.all([
          this.#stats.versions(name, request.windowMs, sees),
          name === '' ? undefined : this.recentCalls.ofService(name),
        ]),
      );
      return { header: readHeader(replica, 'stale'), recent, ...found };
    });
  }

  /** The last minute of each version that the caller may read. */
  recentVersions(caller: Caller): Promise<readonly VersionTally[]> {
    return this.#read('GetCallStats', noService, stale, caller, async () => {
      const versions = await this.#statsReads.run('read', caller, () => this.recentCalls.ofAllVersions());
      return versions?.filter(({ target }) => this.#options.access.sees(caller, target)) ?? [];
    });
  }

  /** Resolves with the time within which the next report must come. */
  reportHealth(report: HealthReport, caller: Caller): Promise<number> {
    const { access, admission, replica, reports } = this.#options;
    // A report keeps an instance callable, as a renewal keeps it registered.
    return admission.run('renewal', caller, async () => {
      await needFeature(replica, 'key', 'callable');
      access.check('ReportHealth', caller, () => [serviceTarget(report.name)]);
      return (await reports.report(report)).ttlMs;
    });
  }

  #read<Reply>(
    method: GuardedMethod,
    service: ServiceName,
    freshness: Freshness,
    caller: Caller,
    read: () => Reply | Promise<Reply>,
  ): Promise<Reply> {
    const { access, admission, replica } = this.#options;
    return admission.run('read', caller, async () => {
      await untilFresh(replica, freshness);
      access.check(method, caller, () => (service.service === '' ? [] : [serviceTarget(service)]));
      return read();
    });
  }
}
