import { collectDefaultMetrics, Counter, Gauge, Histogram, type LabelValues, Registry } from 'prom-client';
import type { Quotas } from '../../domain/limits/shared-quota.ts';
import type { Role } from '../../core/raft/types.ts';
import type { ReplicaStatus } from '../../core/replica/types.ts';
import type { ListProblemsResponse } from '../../gen/responses.ts';
import type { WatchCounts } from '../../core/watch/types.ts';

/** Values that are read on each scrape. All other metrics are updated as events occur. */
export interface MetricsSource {
  status(): ReplicaStatus;
  counts(): {
    readonly services: number;
    readonly instances: number;
    readonly leases: number;
    readonly sessions: number;
  };
  stateBytes(): number;
  configSize(): { readonly followed: number; readonly bytes: number };
  overdueRoutes(): number;
  outages(): { readonly massExpiries: number; readonly missing: number };
  remotes(): { readonly troubled: number; readonly active: number };
  watchCounts(): WatchCounts;
  callsInFlight(): number;
  quotas(): Quotas['all'];
  droppedLogLines(): number;
  problems(): Pick<ListProblemsResponse, 'gaps' | 'problems'>;
}

const latencyBuckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const diskBuckets = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5];
const loopBuckets = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5];
/** Dense enough around the heartbeat interval and the election timeout to estimate quantiles. */
const latenessBuckets = [
  0.001, 0.002, 0.003, 0.005, 0.007, 0.01, 0.015, 0.02, 0.03, 0.04, 0.05, 0.065, 0.08, 0.1, 0.125, 0.15, 0.2, 0.25, 0.3,
  0.4, 0.5, 0.7, 1, 1.5, 2.5, 5,
];
/** Event loop sampling interval. Each sample wakes the process; shorter delays may be missed. */
export const loopResolutionMs = 100;
/** prom-client's default sampling interval, which its lag metrics normally include. */
const lagBaseMs = 10;
const roles: readonly Role[] = ['follower', 'pre-candidate', 'candidate', 'leader'];

/** The largest batch. */
const unreportedMax = 512;

interface Unreported {
  /** By outcome. */
  readonly counts: Map<string, number>;
  readonly seconds: number[];
}

/** Records call metrics in batches. Recording each call separately costs 5% of a small read. */
class CallTally {
  readonly #calls: Counter<'method' | 'code'>;
  readonly #seconds: Histogram<'method'>;
  /** By method. */
  readonly #unreported = new Map<string, Unreported>();
  #unreportedCalls = 0;

  constructor(calls: Counter<'method' | 'code'>, seconds: Histogram<'method'>) {
    this.#calls = calls;
    this.#seconds = seconds;
  }

  /** @param seconds Undefined: the call is only counted. */
  add(method: string, code: string, seconds: number | undefined): void {
    let unreported = this.#unreported.get(method);
    if (unreported === undefined) this.#unreported.set(method, (unreported = { counts: new Map(), seconds: [] }));
    unreported.counts.set(code, (unreported.counts.get(code) ?? 0) + 1);
    if (seconds !== undefined) unreported.seconds.push(seconds);
    if (++this.#unreportedCalls >= unreportedMax) this.flush();
  }

  /** Call it before the metrics are read. */
  flush(): void {
    for (const [method, { counts, seconds }] of this.#unreported) {
      for (const [code, count] of counts) this.#calls.inc({ method, code }, count);
      const histogram = this.#seconds.labels({ method });
      for (const each of seconds) histogram.observe(each);
    }
    this.#unreported.clear();
    this.#unreportedCalls = 0;
  }
}

/**
 * Exports an externally maintained count as a counter, and also as the gauge without `_total` that the first release
 * had, for existing dashboards.
 */
class KeptCount<Label extends string = never> {
  readonly #counter: Counter<Label>;
  readonly #gauge: Gauge<Label>;

  constructor(counter: Counter<Label>, gauge: Gauge<Label>) {
    this.#counter = counter;
    this.#gauge = gauge;
  }

  set(value: number, labels: LabelValues<Label> = {}): void {
    this.#counter.remove(labels);
    this.#counter.inc(labels, value);
    this.#gauge.set(labels, value);
  }
}

/**
 * All metrics of one member, in their own registry. Label values are constants or member ids, never client input. Times
 * are in seconds, by Prometheus convention.
 */
export class MemberMetrics {
  readonly registry = new Registry();

  readonly problems = this.#gauge('rollcall_problems', 'Open problems in the whole cluster.', ['kind', 'severity']);
  readonly silencedProblems = this.#gauge('rollcall_silenced_problems', 'Open problems that are wholly silenced.', [
    'kind',
    'severity',
  ]);
  readonly problemGaps = this.#gauge('rollcall_problem_gaps', 'Reasons why the list of problems may be incomplete.');

  // Other clusters.
  readonly remotesTroubled = this.#gauge(
    'rollcall_remotes_troubled',
    'Other clusters with which this member has a problem.',
  );
  readonly fallbacksActive = this.#gauge('rollcall_fallbacks_active', 'Services whose calls go to other clusters.');

  // Routes, xDS and DNS.
  readonly routesOverdue = this.#gauge('rollcall_routes_overdue', 'Routes past their review date.');
  readonly xdsRejections = this.#counter('rollcall_xds_rejections_total', 'Responses that a client rejected.', [
    'type',
  ]);
  readonly xdsLeftOut = this.#counter('rollcall_xds_left_out_total', 'Instances omitted from xDS responses.');
  readonly dnsQueries = this.#counter('rollcall_dns_queries_total', 'DNS queries, by outcome.', ['outcome']);

  // Client calls.
  readonly calls = new CallTally(
    this.#counter('rollcall_grpc_calls_total', 'Completed calls.', ['method', 'code']),
    this.#histogram(
      'rollcall_grpc_call_seconds',
      'Duration of unary calls, from the complete request to the response.',
      latencyBuckets,
      ['method'],
    ),
  );
  readonly openStreams = this.#gauge('rollcall_grpc_open_streams', 'Streams open now.', ['method']);
  readonly connections = this.#gauge('rollcall_grpc_connections', 'Open client connections.');
  readonly connectionsRejected = this.#counter(
    'rollcall_grpc_connections_refused_total',
    'Connections closed before their first call.',
    ['cause'],
  );
  readonly callsInFlight = this.#gauge('rollcall_api_calls_in_flight', 'Calls in flight.');
  readonly unknownSpecFields = this.#counter(
    'rollcall_unknown_spec_fields_total',
    'Fields of registered instances that this version does not know.',
  );

  // Limits that all callers share.
  readonly quotaUsed = this.#gauge('rollcall_quota_used', 'Current use of a shared quota.', ['quota']);
  readonly quotaLimit = this.#gauge('rollcall_quota_limit', 'Limit of a shared quota.', ['quota']);
  readonly quotaRejections = this.#counter(
    'rollcall_quota_rejections_total',
    'Requests rejected or ended because a shared quota was full.',
    ['quota'],
  );

  // Raft.
  readonly role = this.#gauge('rollcall_raft_role', '1 for the role that the member has.', ['role']);
  readonly hasLeader = this.#gauge('rollcall_raft_has_leader', '1 while the member knows a leader.');
  readonly term = this.#gauge('rollcall_raft_term', 'Current term.');
  readonly commitIndex = this.#gauge('rollcall_raft_commit_index', 'Last index known committed.');
  readonly appliedIndex = this.#gauge('rollcall_raft_applied_index', 'Last index applied.');
  readonly lastIndex = this.#gauge('rollcall_raft_last_index', 'Last index of the log.');
  readonly durableIndex = this.#gauge('rollcall_raft_durable_index', 'Last index durable here.');
  readonly roleChanges = this.#counter('rollcall_raft_role_changes_total', 'Changes of role, term or leader.', [
    'role',
  ]);
  readonly leaderships = this.#counter('rollcall_raft_leaderships_total', 'Terms in which this member led.');
  readonly stalls = this.#counter(
    'rollcall_raft_stalls_total',
    'Times the event loop stalled for over half an election timeout.',
  );
  readonly raftLatenessSeconds = this.#histogram(
    'rollcall_raft_lateness_seconds',
    'How late a tick ran, heartbeats were sent (leader), or heard (follower, beyond the interval).',
    latenessBuckets,
    ['kind'],
  );
  readonly peerConnected = this.#gauge('rollcall_peer_connected', '1 while a stream to the peer is open.', ['peer']);
  readonly peerMatchIndex = this.#gauge(
    'rollcall_peer_match_index',
    'Last index known durable at the peer; 0 unless this member leads.',
    ['peer'],
  );
  readonly peerQueuedBytes = this.#gauge('rollcall_peer_queued_bytes', 'Bytes queued for the peer.', ['peer']);
  readonly peerDroppedBatches = this.#keptCount(
    'rollcall_peer_dropped_batches',
    'Batches dropped because the queue for the peer was full.',
    ['peer'],
  );
  readonly peerFailures = this.#counter('rollcall_peer_failures_total', 'Streams to the peer that broke.', ['peer']);
  readonly malformedForwards = this.#counter(
    'rollcall_malformed_forwards_total',
    'Malformed calls forwarded by peers.',
  );

  // Storage.
  readonly diskWrites = this.#counter('rollcall_disk_writes_total', 'Durable writes.', ['file']);
  readonly diskWrittenBytes = this.#counter('rollcall_disk_written_bytes_total', 'Bytes written durably.', ['file']);
  readonly diskWriteSeconds = this.#histogram(
    'rollcall_disk_write_seconds',
    'Duration of a durable write, including the sync.',
    diskBuckets,
    ['file'],
  );
  readonly otherClusters = this.#counter(
    'rollcall_other_cluster_heard_total',
    'How often this member heard, once a minute, that two clusters run after a restore or recovery.',
  );
  readonly logBytes = this.#gauge('rollcall_log_bytes', 'Size of the retained log in bytes.');
  readonly diskFreeBytes = this.#gauge('rollcall_disk_free_bytes', 'Free bytes where the data directory is.');
  readonly backupTimestamp = this.#gauge(
    'rollcall_backup_timestamp_seconds',
    'When this member made its last good backup, Unix time; 0: never.',
  );
  readonly backupInterval = this.#gauge(
    'rollcall_backup_interval_seconds',
    'Configured backup interval; 0 if backups are disabled.',
  );
  readonly memoryUsed = this.#gauge('rollcall_memory_used_bytes', 'Memory that counts against the budget.');
  readonly memoryBudget = this.#gauge('rollcall_memory_budget_bytes', 'The memory budget; 0 if there is none.');
  readonly memoryLimited = this.#gauge(
    'rollcall_memory_limited',
    '1 while this member leads and rejects writes for lack of memory.',
  );
  readonly writesLimited = this.#gauge(
    'rollcall_writes_limited',
    '1 while this member leads and rejects writes that need disk space.',
  );
  readonly flushedIndex = this.#gauge('rollcall_state_flushed_index', 'Index up to which the state store is durable.');
  readonly flushSeconds = this.#histogram('rollcall_state_flush_seconds', 'Duration of a flush.', latencyBuckets);
  readonly flushedKeys = this.#counter('rollcall_state_flushed_keys_total', 'Keys written by flushes.');
  readonly compactions = this.#counter('rollcall_log_compactions_total', 'Log prefixes dropped.');
  readonly snapshots = this.#counter('rollcall_snapshots_total', 'Snapshots.', ['event']);

  // State.
  readonly revision = this.#gauge('rollcall_revision', 'Revision applied.');
  readonly instances = this.#gauge('rollcall_instances', 'Instances registered.');
  readonly services = this.#gauge('rollcall_services', 'Services with an instance.');
  readonly leases = this.#gauge('rollcall_leases', 'Active leases, including session leases.');
  readonly sessions = this.#gauge('rollcall_sessions', 'Active sessions in the whole cluster.');
  readonly stateBytes = this.#gauge('rollcall_state_bytes', 'Bytes of all records that the member stores.');
  readonly configKeys = this.#gauge('rollcall_config_keys', 'Configuration keys.');
  readonly configBytes = this.#gauge('rollcall_config_bytes', 'Bytes of configuration keys, including old versions.');
  readonly expiredLeases = this.#counter('rollcall_expired_leases_total', 'Lease expiries proposed by this leader.');
  readonly massExpiries = this.#gauge(
    'rollcall_mass_expiry_services',
    'Services that have lost over half of their instances by expiry.',
  );
  readonly missingInstances = this.#gauge('rollcall_missing_instances', 'Expired instances that fail-open keeps.');
  readonly fenced = this.#gauge(
    'rollcall_fenced',
    '1 while the state differs from the majority and nothing is served.',
  );
  readonly hashComparisons = this.#counter('rollcall_state_hash_comparisons_total', 'State hashes compared.');
  readonly certificateValidFrom = this.#gauge(
    'rollcall_certificate_valid_from_timestamp_seconds',
    'When the certificate of this member became valid; 0 without TLS.',
  );
  readonly certificateExpires = this.#gauge(
    'rollcall_certificate_expires_timestamp_seconds',
    'When the certificate of this member expires; 0 without TLS.',
  );
  readonly corruptions = this.#counter('rollcall_disk_damages_total', 'Corrupt parts found at startup.', ['part']);
  readonly hashMismatches = this.#counter('rollcall_state_hash_mismatches_total', 'State hash mismatches.', ['kind']);

  // Watches.
  readonly watches = this.#gauge('rollcall_watches', 'Watches open now.');
  readonly watchesBehind = this.#gauge('rollcall_watches_behind', 'Watches too slow to receive every change.');
  readonly watchChangedKeysBytes = this.#gauge('rollcall_watch_changed_keys_bytes', 'Bytes kept for lagging watches.');
  readonly coalescedBatches = this.#keptCount(
    'rollcall_watch_coalesced_batches',
    'Batches that coalesced changes into their final result.',
  );
  readonly watchBacklogBytes = this.#gauge('rollcall_watch_backlog_bytes', 'Bytes queued for slow watchers.');
  readonly watchSnapshotBytes = this.#gauge('rollcall_watch_snapshot_bytes', 'Snapshots held for watchers.');
  readonly watchResets = this.#keptCount('rollcall_watch_resets', 'Watches given a fresh snapshot.');
  readonly watchBatches = this.#keptCount('rollcall_watch_batches', 'Batches sent to watchers.');

  // The process.
  readonly loopDelaySeconds = this.#histogram(
    'rollcall_loop_delay_seconds',
    'Longest delay of the event loop in each second.',
    loopBuckets,
  );
  readonly droppedLogLines = this.#keptCount('rollcall_dropped_log_lines', 'Log lines dropped.');
  readonly droppedSpans = this.#counter('rollcall_dropped_spans_total', 'Spans dropped instead of exported.', [
    'cause',
  ]);

  #source: MetricsSource | undefined;

  constructor() {
    collectDefaultMetrics({ register: this.registry, eventLoopMonitoringPrecision: loopResolutionMs });
    for (const name of ['min', 'max', 'mean', 'p50', 'p90', 'p99']) {
      const lag = this.registry.getSingleMetric(`nodejs_eventloop_lag_${name}_seconds`) as Gauge;
      const set = lag.set.bind(lag);
      // prom-client reports the time between two samples, or about 0 if there was none since the last scrape.
      const setLag = (labels: Record<string, string>, seconds: number): void =>
        set(labels, Math.max(0, seconds - (loopResolutionMs - lagBaseMs) / 1_000));
      Object.assign(lag, { set: setLag });
    }
  }

  /** Sets the source that each scrape reads. */
  bind(source: MetricsSource): void {
    this.#source = source;
  }

  get contentType(): string {
    return this.registry.contentType;
  }

  /** All metrics in the text format of Prometheus. */
  text(): Promise<string> {
    if (this.#source !== undefined) this.#collect(this.#source);
    this.calls.flush();
    return this.registry.metrics();
  }

  #collect(source: MetricsSource): void {
    this.#collectStatus(source.status());
    const { services, instances, leases, sessions } = source.counts();
    this.stateBytes.set(source.stateBytes());
    const config = source.configSize();
    this.configKeys.set(config.followed);
    this.configBytes.set(config.bytes);
    const remotes = source.remotes();
    this.remotesTroubled.set(remotes.troubled);
    this.fallbacksActive.set(remotes.active);
    const { massExpiries, missing } = source.outages();
    this.massExpiries.set(massExpiries);
    this.missingInstances.set(missing);
    this.routesOverdue.set(source.overdueRoutes());
    this.services.set(services);
    this.instances.set(instances);
    this.leases.set(leases);
    this.sessions.set(sessions);
    const watch = source.watchCounts();
    this.watches.set(watch.watches);
    this.watchesBehind.set(watch.behind);
    this.watchChangedKeysBytes.set(watch.changedKeysBytes);
    this.coalescedBatches.set(watch.coalesced);
    this.watchBacklogBytes.set(watch.backlogBytes);
    this.watchSnapshotBytes.set(watch.snapshotBytes);
    this.watchResets.set(watch.resets);
    this.watchBatches.set(watch.batches);
    this.callsInFlight.set(source.callsInFlight());
    this.droppedLogLines.set(source.droppedLogLines());
    const { gaps, problems } = source.problems();
    this.problemGaps.set(gaps.length);
    this.problems.reset();
    for (const { endedMs, kind, severity } of problems) this.problems.inc({ kind, severity }, Number(endedMs === 0));
    this.silencedProblems.reset();
    for (const { kind, severity, silence } of problems) if (silence) this.silencedProblems.inc({ kind, severity });
    this.quotaRejections.reset();
    for (const [quota, { limit, rejections, used }] of source.quotas()) {
      this.quotaUsed.set({ quota }, used);
      this.quotaLimit.set({ quota }, limit);
      this.quotaRejections.inc({ quota }, rejections);
    }
  }

  #collectStatus(status: ReplicaStatus): void {
    for (const role of roles) this.role.set({ role }, status.role === role ? 1 : 0);
    this.hasLeader.set(status.leader === '' ? 0 : 1);
    this.term.set(status.term);
    this.commitIndex.set(status.commit);
    this.appliedIndex.set(status.applied);
    this.lastIndex.set(status.lastIndex);
    this.durableIndex.set(status.durableIndex);
    this.flushedIndex.set(status.flushedIndex);
    this.revision.set(status.revision);
    this.fenced.set(status.fenced ? 1 : 0);
    this.logBytes.set(status.logBytes);
    this.diskFreeBytes.set(status.diskFreeBytes);
    this.memoryUsed.set(status.memoryUsedBytes);
    this.memoryBudget.set(status.memoryBudgetBytes);
    this.memoryLimited.set(status.memoryLimited ? 1 : 0);
    this.writesLimited.set(status.writesLimited ? 1 : 0);
    // Drop the series of removed members.
    for (const gauge of [this.peerConnected, this.peerMatchIndex, this.peerQueuedBytes]) gauge.reset();
    for (const peer of status.peers) {
      const label = { peer: peer.memberId };
      this.peerConnected.set(label, peer.connected ? 1 : 0);
      this.peerMatchIndex.set(label, peer.matchIndex);
      this.peerQueuedBytes.set(label, peer.queuedBytes);
      this.peerDroppedBatches.set(peer.droppedBatches, label);
    }
  }

  #counter<Label extends string = never>(name: string, help: string, labelNames: readonly Label[] = []) {
    return new Counter<Label>({ name, help, labelNames, registers: [this.registry] });
  }

  #keptCount<Label extends string = never>(name: string, help: string, labelNames: readonly Label[] = []) {
    const gauge = this.#gauge(name, `${help} Deprecated: ${name}_total is the same as a counter.`, labelNames);
    return new KeptCount(this.#counter(`${name}_total`, help, labelNames), gauge);
  }

  #gauge<Label extends string = never>(name: string, help: string, labelNames: readonly Label[] = []) {
    return new Gauge<Label>({ name, help, labelNames, registers: [this.registry] });
  }

  #histogram<Label extends string = never>(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames: readonly Label[] = [],
  ) {
    return new Histogram<Label>({ name, help, labelNames, buckets: [...buckets], registers: [this.registry] });
  }
}
