import { listProblems } from './admin/problems.ts';
import type { Clock } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import { SystemRandom } from '../base/system-random.ts';
import { checkedAddress } from './connection/addresses.ts';
import { memberOrderOf } from './connection/member-order.ts';
import { checkArguments } from './arguments.ts';
import type { Connect } from './connection/channel.ts';
import { type AnswerOf, answerIn, requestBytes, type RequestOf, type SendOrder } from './calls/answers.ts';
import { CacheFiles } from './cache-files.ts';
import { ClientDefaults, withEnvironment } from './client-defaults.ts';
import { ClientError } from './client-error.ts';
import type { ClientOptions, KeepAliveOptions } from './client-options.ts';
import { AccessOrders } from './admin/access-orders.ts';
import type { History, HistoryOptions } from './admin/access-types.ts';
import { ConfigOrders } from './config/config-orders.ts';
import { Backups } from './admin/backups.ts';
import { ClusterOrders } from './admin/cluster-orders.ts';
import { fromStatus } from './convert.ts';
import { discover, listNamespaces, listServices } from './calls/discovery.ts';
import { FollowStream } from './follow/follow-stream.ts';
import { grpcChannels } from './connection/grpc-channel.ts';
import { identityFrom } from './mutual-tls/identity-options.ts';
import { checkTimeout, checkWithin } from './input-checks.ts';
import { checkWatchOptions } from './watch/watch-checks.ts';
import { fromActivity } from './admin/member-activity.ts';
import { restoreInstances } from './calls/restore.ts';
import { readHistory } from './calls/history.ts';
import { httpResolversOf, KeptResolvers } from './resolve/kept-resolvers.ts';
import { grantLease, revokeLease } from './leases/lease-grants.ts';
import type { LeaseKeeper } from './leases/lease-keeper.ts';
import { LeaseKeepers } from './leases/lease-keepers.ts';
import { renewLease } from './leases/lease-renewal.ts';
import { clientLimits } from './limits.ts';
import type { ListLocksOptions, Lock, LockOptions, LocksListed } from './locks/lock-types.ts';
import { Locks } from './locks/locks.ts';
import { PooledMember, MemberPool } from './connection/member-pool.ts';
import { type MethodName, methods } from './connection/methods.ts';
import {
  deregisterInstance,
  registerBatch,
  registerInstance,
  setInstanceStatus,
  updateInstance,
} from './calls/registrations.ts';
import { RepeatableWrites } from './calls/repeatable-writes.ts';
import type { ClientFetchOptions, ResolverOptions } from './resolve/resolver-types.ts';
import { type ResolverParts, ServiceResolver } from './resolve/service-resolver.ts';
import type { ListeningServer, ServerOptions, ServerRegistration } from './serve/server-types.ts';
import { registerServer } from './serve/register-server.ts';
import type { Session, SessionOptions } from './session/session-types.ts';
import { Sessions } from './session/sessions.ts';
import { StreamLanes } from './connection/stream-lanes.ts';
import { backgroundClock } from './tracing/background.ts';
import { CallReporter } from './tracing/call-reporter.ts';
import { ClientSpans, endRegistrySpan } from './tracing/client-spans.ts';
import { closeAfterReport } from './tracing/last-report.ts';
import { readCallStats, readMap, reportSender } from './traffic/call-map.ts';
import { listDrains, listHosts, searchInstances } from './traffic/inventory.ts';
import { getRollout, listPolicies, setPolicy } from './traffic/policies.ts';
import { listRemotes, setRemote } from './traffic/remotes.ts';
import * as traffic from './traffic/traffic.ts';
import type * as types from './types.ts';
import { type CallKind, UnaryCalls } from './calls/unary-calls.ts';
import { Watch } from './watch/watch.ts';
import { WatchedSet } from './watch/watched-set.ts';
import { WatchStream } from './watch/watch-stream.ts';
// Programs written against 0.1.0 import the client and its options from this file.
export type { ClientOptions, KeepAliveOptions };

/**
 * Talks to a cluster. Calls may run at the same time, and all but `fetch` reject only with ClientError. Reads and
 * writes are retried until the deadline: members recognise a repeated write by its request id. The client connects
 * on its first call, and disconnects from the members within a second of `close()`.
 */
export class RollcallClient {
  /** Membership, leadership and backups. */
  readonly cluster: ClusterOrders;
  /** Access control: roles and tokens. */
  readonly access: AccessOrders;
  /** The key-value configuration store. */
  readonly config: ConfigOrders;
  readonly #pool: MemberPool;
  readonly #clock: Clock;
  readonly #connect: Connect;
  readonly #callTimeoutMs: number;
  readonly #attemptTimeoutMs: number;
  readonly #calls: UnaryCalls;
  readonly #watchStream: WatchStream;
  readonly #writes: RepeatableWrites;
  readonly #backups: Backups;
  readonly #keepers: LeaseKeepers;
  readonly #sessions: Sessions;
  readonly #locks: Locks;
  /** @internal Reports a problem that only affects mutual TLS. Undefined if the client has no identity. */
  readonly identityWarner: ((message: string) => void) | undefined;
  readonly #resolving: ResolverParts;
  readonly #fetched: KeptResolvers;
  readonly #spans: ClientSpans | undefined;
  readonly #reporter: CallReporter | undefined;
  readonly #defaults: ClientDefaults;
  readonly #send: SendOrder = (...call) => this.#call(...call);
  readonly #servers: readonly string[];
  readonly #closing = new AbortController();

  /**
   * Creates a client configured by its environment: ROLLCALL_ZONE, ROLLCALL_ID and ROLLCALL_CACHE are the defaults of
   * its options. Every client takes servers, credentials and its namespace from the environment.
   *
   * @throws ClientError INVALID_FIELD for an invalid option or variable.
   */
  static fromEnvironment(options: ClientOptions = {}): RollcallClient {
    return new RollcallClient(withEnvironment(options));
  }

  /** @throws ClientError INVALID_FIELD for an invalid address or time. */
  constructor(options: ClientOptions = {}) {
    checkArguments.client('', options);
    const defaults = (this.#defaults = new ClientDefaults(options));
    const { callTimeoutMs = clientLimits.callTimeoutMs, failFast = false } = options;
    const { attemptTimeoutMs = clientLimits.attemptTimeoutMs } = options;
    checkWithin('callTimeoutMs', callTimeoutMs, 1, clientLimits.callTimeoutMsMax);
    checkWithin('attemptTimeoutMs', attemptTimeoutMs, 1, clientLimits.callTimeoutMsMax);
    const clock = (this.#clock = backgroundClock(options.clock ?? new SystemClock()));
    const random = options.random ?? new SystemRandom();
    const { addresses, given, preferred, spread } = memberOrderOf(options, random);
    this.#servers = given;
    this.access = new AccessOrders(this.#send, random);
    const connect = (this.#connect = options.connect ?? grpcChannels(options, addresses));
    this.#callTimeoutMs = callTimeoutMs;
    this.#attemptTimeoutMs = attemptTimeoutMs;
    const { sessionStreamsPerConnection } = clientLimits;
    const routes = addresses.map((each) => new StreamLanes(each, sessionStreamsPerConnection, connect));
    const pool = (this.#pool = new MemberPool(addresses, connect, { preferred, clock }));
    const { cacheDirectory: directory, onRetry, openTelemetry, reportCalls = true } = options;
    this.#spans = openTelemetry && new ClientSpans(openTelemetry, clock);
    const send = reportSender(() => this.#calls, pool, attemptTimeoutMs);
    const reporter = new CallReporter({ serviceName: defaults.serviceName, clock, send });
    this.#reporter = reportCalls ? reporter : undefined;
    const onRegistered = reporter.registered.bind(reporter);
    const shared = { clock, random, failFast, defaults };
    const listWatchers = this.listWatchers.bind(this);
    const calls = { listWatchers, deregister: this.deregister.bind(this) };
    this.#sessions = new Sessions({ ...calls, routes, preferred, spread, callTimeoutMs, onRegistered, ...shared });
    const writes = (this.#writes = new RepeatableWrites(this.#send, random));
    this.#keepers = new LeaseKeepers({ pool, routes, clock, random, defaults, clusterId: () => writes.clusterId });
    this.#calls = new UnaryCalls({ pool, clock, random, callTimeoutMs, attemptTimeoutMs, failFast, onRetry });
    const backups = (this.#backups = new Backups({ pool, clock, random, callTimeoutMs, failFast, onRetry }));
    this.cluster = new ClusterOrders(this.#send, (reading) => backups.read(reading));
    this.#fetched = new KeptResolvers(httpResolversOf(this), clock, callTimeoutMs);
    const cache = directory ? new CacheFiles({ directory, servers: given, warn: defaults.warn, ...shared }) : undefined;
    const follows = new FollowStream({ pool, ...shared });
    const feeds = { follows, watchSet: this.watchSet.bind(this), cache, rules: new Map() };
    const identity = identityFrom(options, clock, defaults.warn);
    this.#resolving = { ...feeds, identity, spans: this.#spans, reporter: this.#reporter, ...shared };
    this.identityWarner = this.#resolving.identity && defaults.warn;
    this.config = new ConfigOrders(this.#send, { pool, cache, ...shared });
    this.#watchStream = new WatchStream({ pool, clock, random, failFast });
    this.#locks = new Locks({ client: this, send: this.#send, pool, clock, random, callTimeoutMs });
  }

  /** Registers an instance, and takes over its id if necessary. Resolves once that is on a majority of disks. */
  async register(options: types.RegistrationOptions): Promise<types.Registered> {
    const registration = this.#defaults.registration(options);
    const registered = await registerInstance(this.#writes, registration);
    this.#reporter?.registered(registration.instance);
    return registered;
  }

  /** Registers many instances: all of them at one revision, or none. */
  async batchRegister(options: types.BatchRegisterOptions): Promise<types.BatchRegistered> {
    const batch = this.#defaults.batch(options);
    const registered = await registerBatch(this.#writes, batch);
    this.#reporter?.registered(batch.instances[0]);
    return registered;
  }

  /** Replaces the spec of one incarnation; SUPERSEDED if the id has been registered again since. */
  update(options: types.UpdateOptions): Promise<types.Updated> {
    return updateInstance(this.#writes, this.#defaults.registration(options));
  }

  /** Changes only the status of an instance, for example to `draining` before maintenance, and back to `up`. */
  setStatus(options: types.SetStatusOptions): Promise<types.Updated> {
    return setInstanceStatus(this.#writes, this.#defaults.scoped(options));
  }

  /** Removes an instance. Resolves with `existed: false` if it was not registered. */
  deregister(options: types.DeregisterOptions): Promise<types.Deregistered> {
    return deregisterInstance(this.#writes, this.#defaults.scoped(options));
  }

  /** Creates a lease for several instances. Keep it alive: they are removed when it ends. */
  grantLease(options: types.GrantLeaseOptions): Promise<types.LeaseGranted> {
    return grantLease(this.#writes, options);
  }

  /** Ends a lease and removes its instances. */
  revokeLease(options: types.RevokeLeaseOptions): Promise<types.LeaseRevoked> {
    return revokeLease(this.#writes, options);
  }

  /** Renews a lease once; UNKNOWN_LEASE if it has ended. `keepAlive` does so for as long as the program runs. */
  renewLease(options: types.RenewLeaseOptions): Promise<types.LeaseRenewed> {
    return renewLease(this.#send, options);
  }

  /** All instances of one service, page by page. */
  discover(options: types.DiscoverOptions): Promise<types.Discovered> {
    return discover(this.#send, this.#defaults.scoped(options));
  }

  /**
   * All instances of a service or a namespace as of one revision, even if there are many. Uses the stream of watches.
   * Rejects with TIMEOUT, or the cause of the delay, if the result is not complete in time.
   */
  async discoverStream(options: types.DiscoverStreamOptions): Promise<types.DiscoveredCut> {
    checkArguments.watch('', options);
    const { timeoutMs = this.#callTimeoutMs, ...watchOptions } = options;
    const { signal } = options;
    checkWithin('timeoutMs', timeoutMs, 1, clientLimits.callTimeoutMsMax);
    const watch = this.watch({ ...watchOptions, once: true, firstBatchTimeoutMs: timeoutMs });
    const { value: batch } = await watch.next();
    watch.close();
    // The watch ends without a batch only if it was aborted or the client was closed.
    if (batch === undefined) {
      throw signal?.aborted === true ? ClientError.cancelled(signal) : ClientError.closed('the client');
    }
    return { header: batch.header, revision: batch.to, instances: [...watch.instances.values()] };
  }

  /** The services of a namespace, by name. */
  listServices(options: types.ListServicesOptions = {}): Promise<types.ServicesListed> {
    return listServices(this.#send, this.#defaults.scoped(options));
  }

  /** The namespaces that have instances, by name. */
  listNamespaces(options: types.ListNamespacesOptions = {}): Promise<types.NamespacesListed> {
    return listNamespaces(this.#send, options);
  }

  /** The last changes of a service or namespace: who made them, when, from where and why. */
  history(options: HistoryOptions): Promise<History> {
    return readHistory(this.#send, this.#defaults.scoped(options));
  }

  /** Registers removed persistent instances again, if their id and address are free. Returns a result for each. */
  restoreInstances(options: types.RestoreOptions): Promise<readonly types.RestoreResult[]> {
    return restoreInstances(this.#send, options);
  }

  /**
   * Returns a service's endpoints, best first. Never empty while an instance could work: if none is callable, it
   * returns those excluded only by a failing check and marks the result `degraded`.
   */
  async resolve(service: string, options: types.ResolveOptions = {}): Promise<types.Resolved> {
    return traffic.resolve(this.#send, service, this.#defaults.instance(options));
  }

  /** For each instance of a service: whether it is called, and why. */
  async explain(service: string, options: types.ExplainOptions = {}): Promise<types.Explained> {
    return traffic.explain(this.#send, service, this.#defaults.scoped(options));
  }

  /**
   * Drains instances: they stay registered but receive no traffic. Also covers instances that register during the
   * drain. Every watcher has seen the drain once `listWatchers` with the response's revision returns none.
   * The service and namespace '*' drain a whole `host` or `zone`, and need `operate` for everything.
   */
  async drain(service: string, options: types.DrainOptions): Promise<types.Drained> {
    return traffic.drain(this.#send, service, this.#defaults.scoped(options));
  }

  /** Ends a drain. Resolves with `existed: false` if there was none. */
  async undrain(service: string, options: types.UndrainOptions): Promise<types.Undrained> {
    return traffic.undrain(this.#send, service, this.#defaults.scoped(options));
  }

  /** Sets or removes one policy of a service, such as its route or its warm-up. */
  async setPolicy(service: string, options: types.SetPolicyOptions): Promise<types.PolicySet> {
    return setPolicy(this.#send, service, this.#defaults.scoped(options));
  }

  /** The policies of one service or of all, or the history of one service. */
  async listPolicies(options: types.ListPoliciesOptions = {}): Promise<types.PoliciesListed> {
    return listPolicies(this.#send, this.#defaults.scoped(options));
  }

  /** The route of a service, and what its guard has found. */
  async getRollout(service: string, options: types.RolloutOptions = {}): Promise<types.Rollout> {
    return getRollout(this.#send, service, this.#defaults.scoped(options));
  }

  /** Adds or updates a remote cluster. `null` removes it. */
  async setRemote(
    name: string,
    remote: types.Remote | null,
    options: types.SetRemoteOptions = {},
  ): Promise<types.PolicySet> {
    return setRemote(this.#send, name, remote, options);
  }

  /** Returns the current member's connection status for each remote cluster, and the active fallbacks. */
  async listRemotes(options: types.CallOptions = {}): Promise<types.RemotesListed> {
    return listRemotes(this.#send, options);
  }

  /** Lists a service's watchers and the revision that each has acknowledged. */
  async listWatchers(service: string, options: types.ListWatchersOptions = {}): Promise<types.WatchersListed> {
    return traffic.listWatchers(this.#send, service, this.#defaults.scoped(options));
  }

  /** Returns the service map with call statistics. With `service`: only its callers and dependencies. */
  async map(options: types.MapOptions = {}): Promise<types.MapRead> {
    return readMap(this.#send, this.#defaults.scoped(options));
  }

  /** Returns the calls, errors and latency of each version, and of a service's instances, as callers report them. */
  async callStats(options: types.MapOptions = {}): Promise<types.CallStatsRead> {
    return readCallStats(this.#send, this.#defaults.scoped(options));
  }

  /** Returns what is wrong with services and members. */
  async problems(options: types.ProblemsOptions = {}): Promise<types.ProblemsListed> {
    return listProblems(this.#send, this.#defaults.scoped(options));
  }

  /** Counts the instances of each host, in all namespaces. */
  listHosts(options: types.InventoryOptions = {}): Promise<types.HostsListed> {
    return listHosts(this.#send, options);
  }

  /** Finds instances by host or text, in all namespaces. */
  searchInstances(options: types.SearchOptions): Promise<types.InstancesFound> {
    return searchInstances(this.#send, options);
  }

  /** Returns the drains of all namespaces. */
  listDrains(options: types.InventoryOptions = {}): Promise<types.DrainsListed> {
    return listDrains(this.#send, options);
  }

  /** Reports a pass or failure for an instance with a `ttl` check. */
  async reportHealth(options: types.ReportHealthOptions): Promise<types.HealthReported> {
    return traffic.reportHealth(this.#send, this.#defaults.scoped(options));
  }

  /** Returns the current member's view of the cluster. Works without a leader. */
  async status(options: types.CallOptions = {}): Promise<types.MemberReport> {
    checkArguments.callOptions('', options);
    return fromStatus(await this.#call('status', {}, { write: false, signal: options.signal }));
  }

  /** Like `status`, for a specific member, which need not be in `servers`. Does not retry. */
  async statusOf(
    address: string,
    options: types.CallOptions & { readonly timeoutMs?: number | undefined; readonly withActivity?: boolean } = {},
  ): Promise<types.MemberReport> {
    checkArguments.statusOf('', options);
    const { timeoutMs = this.#attemptTimeoutMs, signal, withActivity = false } = options;
    checkTimeout('timeoutMs', timeoutMs);
    const known = this.#pool.byAddress(checkedAddress(address));
    const member = known ?? new PooledMember(address, this.#connect);
    try {
      const request = requestBytes('status', { withActivity });
      const bytes = await this.#calls.once(member, 'status', request, { timeoutMs, signal });
      const response = answerIn('status', bytes, address);
      return { ...fromStatus(response), ...(response.activity && { activity: fromActivity(response.activity) }) };
    } finally {
      if (known === undefined) member.close();
    }
  }

  /**
   * Watches a service or a whole namespace: first the current instances, then each change. All watches of a client, at
   * most 1,000, share one stream.
   */
  watch(options: types.WatchOptions = {}): Watch {
    this.#assertOpen();
    checkWatchOptions(options);
    const max = clientLimits.watchesMax;
    if (this.#watchStream.watches >= max) {
      throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', `${max} watches are open, at most ${max} are allowed`);
    }
    const watch = new Watch(this.#defaults.scoped(options), this.#watchStream, this.#clock);
    this.#watchStream.add(watch);
    return watch;
  }

  /** Keeps the instances of a watch as a set, always as of one revision. Counts as a watch. */
  watchSet(options: types.WatchedSetOptions = {}): WatchedSet {
    checkArguments.watchSet('', options);
    const { progressIntervalMs = clientLimits.progressIntervalMs, onChange, onFailed, ...watchOptions } = options;
    const watch = this.watch({ ...watchOptions, progressIntervalMs });
    return new WatchedSet(watch, { onChange, onFailed, onFallbacks: options.onFallbacks }, this.#clock);
  }

  /**
   * Chooses an instance of a service for each call, without contacting a member. Keep it as long as the program calls
   * the service. A client has at most 1,000.
   */
  resolver(service: string, options: ResolverOptions = {}): ServiceResolver {
    return new ServiceResolver(service, this.#defaults.instance(options), this.#resolving);
  }

  /**
   * Calls a service over HTTP: `ServiceResolver.fetch` with a resolver that the client keeps. The first call waits
   * until the instances are known.
   *
   * @param service `stock`, or `staging/stock` for another namespace than the client's.
   */
  async fetch(service: string, path: string, options: ClientFetchOptions = {}): Promise<Response> {
    checkArguments.name('service', service);
    const { namespace } = options;
    return this.#fetched.fetch(namespace ? `${namespace}/${service}` : service, path, options);
  }

  /** Keeps leases alive until the keeper or the client is closed. One keeper is enough for all leases of a process. */
  keepAlive(options: KeepAliveOptions = {}): LeaseKeeper {
    this.#assertOpen();
    return this.#keepers.open(options);
  }

  /**
   * Opens a session: its instances stay registered as long as this process runs. The session renews them by itself. At
   * most 10,000 per client, each with its own stream.
   */
  openSession(options: SessionOptions = {}): Session {
    this.#assertOpen();
    return this.#sessions.open(options);
  }

  /**
   * Registers a server once it listens. Workers that share its port keep one instance while any of them serves. If no
   * member responds within 3 s, this resolves with a warning and keeps trying. Under `rollcall run`, it does nothing.
   */
  async registerServer(server: ListeningServer, options: ServerOptions): Promise<ServerRegistration> {
    this.#assertOpen();
    const parts = { clock: this.#clock, closed: this.#closing.signal, defaults: this.#defaults };
    return registerServer(
      { ...parts, servers: this.#servers, openSession: this.openSession.bind(this) },
      server,
      options,
    );
  }

  /**
   * Acquires a lock and holds it until `unlock`, or until this process cannot renew it. Waiters are served in order.
   * Pass `fence` to the protected resource, and stop when `lost` is aborted.
   */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    this.#assertOpen();
    return this.#locks.lock(name, this.#defaults.scoped(options));
  }

  /** Lists locks with their holders and waiters. */
  listLocks(options: ListLocksOptions = {}): Promise<LocksListed> {
    return this.#locks.list(this.#defaults.scoped(options));
  }

  /**
   * Ends calls (CLOSED), watches and keepers, abandons sessions, and disconnects from the members. Open leases and
   * sessions expire with their time to live. A `fetch` in flight continues: abort it with its signal.
   */
  close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    const lastReport = this.#reporter?.close();
    this.#keepers.close();
    this.#locks.close();
    this.#sessions.abandon();
    this.#resolving.follows.close();
    this.#resolving.cache?.close();
    this.#resolving.identity?.close();
    this.#watchStream.close();
    this.config.close();
    this.#backups.close();
    this.#calls.close();
    closeAfterReport(this.#pool, lastReport, this.#clock);
  }

  #assertOpen(): void {
    if (this.#closing.signal.aborted) throw ClientError.closed('the client');
  }

  async #call<M extends MethodName>(method: M, request: RequestOf<M>, kind: CallKind): Promise<AnswerOf<M>> {
    const span = this.#spans?.continued(methods[method].slice(1));
    try {
      const bytes = await this.#calls.run(method, requestBytes(method, request), kind, span);
      const response = answerIn(method, bytes, 'a member', kind.write);
      if (span?.isRecording) endRegistrySpan(span, method, response);
      return response;
    } catch (error) {
      if (span?.isRecording) endRegistrySpan(span, method, error);
      throw error;
    }
  }
}
