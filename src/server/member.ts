import type { ClientTlsOptions } from '../daemon/net/tls.ts';
import type { Admission } from '../registry/api/admission.ts';
import type { CountRequest } from '../registry/api/cluster/activity.ts';
import type { ClusterView } from '../registry/routing/cluster-view.ts';
import type { KeysApi } from '../registry/api/config/keys-api.ts';
import type { RetriedWrites } from '../registry/api/retried-writes.ts';
import { RollcallError } from '../domain/errors.ts';
import type { Quotas } from '../domain/limits/shared-quota.ts';
import type { SessionHub } from '../registry/api/sessions/session-hub.ts';
import type { ServiceView } from '../registry/routing/service-view.ts';
import type { TrafficApi } from '../registry/api/traffic/traffic-api.ts';
import type { RegistryApi } from '../registry/api/types.ts';
import type { Access, AccessChange, AccessDenial, SecretRead } from '../registry/auth/access.ts';
import type { CompanyLogin } from '../registry/auth/company-login.ts';
import type { JwtVerifier } from '../registry/auth/credentials.ts';
import type { SpanSource } from '../domain/call-span.ts';
import type { TargetRules } from '../daemon/net/targets.ts';
import { addressRules } from './address-rules.ts';
import { isLoopback } from '../base/net/loopback.ts';
import type { WireName } from '../frontends/grpc/client-wire.ts';
import { GrpcServer } from '../frontends/grpc/grpc-server.ts';
import { ownServices } from '../frontends/grpc/router.ts';
import type { LocalCalls } from '../frontends/grpc/local-calls.ts';
import { grpcLimits } from '../frontends/grpc/limits.ts';
import type { GrpcObserver } from '../frontends/grpc/observer.ts';
import type { MemberHealth } from '../registry/health/member-health.ts';
import type { Probe } from '../registry/health/probe.ts';
import type { Network } from '../daemon/net/targets.ts';
import { Prober } from '../registry/probe/prober.ts';
import type { ReplicaObserver } from '../core/replica/events.ts';
import { LocalConsensus } from '../core/replica/consensus/local-consensus.ts';
import type { MemberReplicaOptions } from '../core/replica/member-options.ts';
import { MemberReplica } from '../core/replica/member-replica.ts';
import type { ConsensusPort } from '../core/replica/consensus/consensus-port.ts';
import { type ReplicaTimes, replicaTimes } from '../core/replica/times.ts';
import type { ReplicaStatus } from '../core/replica/types.ts';
import { Remotes, type RemotesOptions } from '../registry/remote/remotes.ts';
import { RegistryState } from '../core/state-machine/registry-state.ts';
import { stateMachineLimits } from '../core/state-machine/types.ts';
import { type DirectoryLock, lockDirectory } from '../core/storage/directory/directory-lock.ts';
import { LevelStateEngine } from '../core/storage/state/level-state-engine.ts';
import type { Disk } from '../core/storage/disk/disk.ts';
import { activateNewDirectory } from '../core/storage/directory/new-directory.ts';
import { NodeDisk } from '../core/storage/disk/node-disk.ts';
import { measuredDisk, type OnDiskWrite } from './telemetry/measured-disk.ts';
import { GrpcTransport } from '../core/transport/grpc-transport.ts';
import type { WatchHub } from '../core/watch/watch-hub.ts';
import { OmittedInstances } from '../frontends/dns/hosts/omitted-instances.ts';
import { reportFreshness } from '../frontends/dns/state-trust.ts';
import { type XdsObserver, XdsServer } from '../frontends/xds/xds-server.ts';
import { startConsensusThread } from './threads/consensus-thread.ts';
import { type HostNames, hostNames, type HostNameSettings } from './listeners/host-names.ts';
import { ownListeners } from './listeners/own-listeners.ts';
import { problemMonitor } from './member-problems.ts';
import type { OwnFacts, ProblemMonitor } from '../registry/problems/monitor.ts';
import { ProblemList } from '../registry/problems/problem-list.ts';
import { composeServices } from './member-services.ts';
import { consensusStorage, openServingStorage } from './storage/member-storage.ts';
import { waitingDisk, waitingEngine } from './storage/waiting-storage.ts';
import type { ProcessMemory } from './memory/process-memory.ts';
import { type MemoryShares, memoryShares } from './memory/shares.ts';
import type { Validity } from '../domain/security/certificate-age.ts';
import type { SpaceWait } from './storage/startup-space.ts';
import type { TlsPaths } from './tls/tls-files.ts';
import { threadReader } from './threads/reader-thread.ts';
import type { IssuerOf } from '../registry/api/issuer/identity-types.ts';
import type { ConfigApi } from '../registry/api/config/config-api.ts';

/** host and port to listen on; port 0: any free one. */
export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** The certificates of a member, and who may call without one. */
export interface MemberTls extends ClientTlsOptions {
  readonly paths: TlsPaths;
  /** The validity period of the member's own certificate. */
  readonly validity: () => Validity;
  /** Default: it signs no certificates for services. */
  readonly issuerOf?: IssuerOf;
}

/** A member's settings and dependencies. See MemberConfig for the configuration file. */
export interface MemberOptions
  extends Omit<MemberReplicaOptions, 'consensus' | 'createState' | 'leaderTasks' | 'observer' | 'storage' | 'times'> {
  readonly memory?: ProcessMemory | undefined;
  readonly version: string;
  /** Default `dc1`. */
  readonly clusterName?: string;
  /** The directory with the tokens for other clusters. Default: there are none. */
  readonly remoteTokens?: string;
  readonly sharedCluster?: RemotesOptions['sharedCluster'];
  readonly onRemoteContact?: RemotesOptions['onContact'];
  /** Absolute. */
  readonly dataDirectory: string;
  /** See NodeDisk.open. Default false. */
  readonly isTemporary?: boolean;
  readonly listenClient: ListenAddress;
  readonly wire?: WireName;
  readonly listenPeer: ListenAddress;
  /** host:port under which clients and peers reach this member; '' = the address listened on. */
  readonly clientAddress: string;
  readonly peerAddress: string;
  /** See ClusterApiOptions. Default: none. */
  readonly configuredClientAddresses?: ReadonlyMap<string, string>;
  /** Undefined: no TLS. */
  readonly tls?: MemberTls | undefined;
  /** Identities that may do everything. */
  readonly administrators: readonly string[];
  /** See AccessOptions. */
  readonly alwaysEnforces?: boolean;
  readonly onSecretRead?: ((read: SecretRead) => void) | undefined;
  /** If undefined, external JWTs are not accepted. */
  readonly jwt?: JwtVerifier | undefined;
  readonly login?: CompanyLogin | undefined;
  /** Called when a call is denied for lack of permission, or would be in trial mode. */
  readonly onRejected: (rejection: AccessDenial) => void;
  readonly onChanged: (change: AccessChange) => void;
  readonly checks: {
    /** This member checks instances. */
    readonly enabled: boolean;
    /** Networks that may be checked; empty allows all. */
    readonly networks: readonly Network[];
  };
  /** The other addresses on which this process listens. */
  readonly furtherListeners: () => readonly ListenAddress[];
  readonly tickMs: number;
  readonly heartbeatTicks: number;
  readonly electionTicksMin: number;
  readonly electionTicksMax: number;
  readonly segmentBytes: number;
  readonly limits: {
    readonly callsInFlightMax: number;
    readonly callsPerIdentityMax: number;
    readonly connectionsMax: number;
    readonly connectionsPerAddressMax: number;
    readonly streamsPerConnectionMax: number;
    readonly watchesPerConnectionMax: number;
    readonly watchBacklogBytesMax: number;
  };
  /** For the list of problems. Default: none. */
  readonly processFacts?: () => OwnFacts;
  readonly replicaObserver: ReplicaObserver;
  readonly grpcObserver: GrpcObserver;
  /** Default: calls are not traced. */
  readonly spans?: SpanSource | undefined;
  /** Default: the default domains, and the machine's name servers. */
  readonly dns?: HostNameSettings;
  readonly xdsObserver?: XdsObserver;
  /** Called for each durable write of the log, the hard state and other small files. */
  readonly onDiskWrite: OnDiskWrite;
  /** Called if the disk has no space to open the state. Default: the start fails. */
  readonly awaitSpace?: (wait: SpaceWait) => Promise<void>;
  /** Called once if consensus has its own thread: whether the system gives that a higher priority. */
  readonly onPriority: (isRaised: boolean) => void;
  /** Run consensus on its own thread. */
  readonly consensusThread: boolean;
}

/**
 * One member on the real disk and network: combines all parts, and starts and stops them in order. Call `start` once,
 * then `stop` once. After a fatal error, which the observer gets, the process must end at once.
 */
export class Member {
  readonly replica: MemberReplica;
  readonly hub: WatchHub;
  readonly access: Access;
  /** For the other front ends. */
  readonly calls: LocalCalls;
  readonly registry: RegistryApi;
  readonly traffic: TrafficApi;
  readonly config: ConfigApi;
  readonly keys: KeysApi;
  readonly writes: RetriedWrites;
  readonly quotas: Quotas;
  readonly shares: MemoryShares;
  readonly memory: ProcessMemory | undefined;
  readonly countRequest: CountRequest;
  /** Reports an internal error in one request. */
  readonly onError: (error: unknown) => void;
  readonly view: ServiceView;
  readonly clusters: ClusterView;
  readonly hosts: HostNames;
  readonly omitted: OmittedInstances;
  readonly problems: ProblemList;
  readonly #monitor: ProblemMonitor;
  readonly #remotes: Remotes;
  readonly #options: MemberOptions;
  readonly #lock: DirectoryLock;
  readonly #grpc: GrpcServer;
  readonly #health: MemberHealth;
  readonly #admission: Admission;
  readonly #sessions: SessionHub;
  #clientPort = 0;
  #peerPort = 0;
  #stopping: Promise<void> | undefined;

  private constructor(options: MemberOptions, lock: DirectoryLock, replica: MemberReplica) {
    this.#options = options;
    this.#lock = lock;
    this.replica = replica;
    this.memory = options.memory;
    this.shares = memoryShares(options.memory?.budgetBytes);
    const { clock } = options;
    const advertised = [options.clientAddress, options.peerAddress];
    const onFatal = (error: unknown): void => options.replicaObserver.fatal(error);
    this.onError = options.grpcObserver.requestFailed?.bind(options.grpcObserver) ?? onFatal;
    this.#remotes = new Remotes({
      replica,
      clock,
      tokenDirectory: options.remoteTokens ?? '',
      sharedCluster: options.sharedCluster,
      quotas: () => this.quotas,
      onContact: options.onRemoteContact,
    });
    this.omitted = new OmittedInstances(clock);
    const targets = this.#targetRules();
    const services = composeServices({
      ...options,
      clientAuthorities: () => options.tls?.source.material.clientAuthorities ?? [],
      omittedInstances: (isVisible) => this.omitted.recent(isVisible),
      remotes: this.#remotes,
      watchLimits: this.shares.watches,
      replica,
      health: { probe: this.#probe(targets), listeners: () => ownListeners(this.#listening(), advertised) },
      addresses: addressRules(targets),
      onFatal,
      onError: this.onError,
    });
    this.#health = services.health;
    this.hub = services.hub;
    this.access = services.access.rules;
    this.#admission = services.admission;
    this.#sessions = services.sessions;
    this.registry = services.registry;
    this.traffic = services.traffic;
    this.config = services.config;
    this.keys = services.keys;
    this.writes = services.writes;
    this.quotas = services.quotas;
    this.countRequest = services.activity.countRequest;
    this.view = services.view;
    this.clusters = services.clusters;
    this.hosts = hostNames(this, clock, options.dns);
    this.#monitor = problemMonitor({ ...options, replica, services, omitted: this.omitted, onError: this.onError });
    this.problems = new ProblemList(this.#monitor, this.access, () => replica.state);
    reportFreshness(replica);
    this.#grpc = this.#grpcServer(services);
    this.calls = this.#grpc.calls;
    let { revision } = this.access;
    replica.onApplied(() => {
      if (this.access.revision === revision) return;
      ({ revision } = this.access);
      this.reviewStreams();
    });
  }

  /**
   * Locks and opens the data directory. Rejects with StorageError 'refused' if another process uses it, 'damaged' if it
   * cannot be read.
   */
  static async open(options: MemberOptions): Promise<Member> {
    const { awaitSpace, clock, dataDirectory: root, isTemporary } = options;
    const lock = await lockDirectory(root);
    try {
      const made: { member?: Member } = {};
      const mayWait = (): boolean => made.member?.replica.phase === 'serving';
      const isOver = (): boolean => made.member?.replica.phase !== 'forming';
      const waiting = { clock, disk: await NodeDisk.open(root, isTemporary), mayWait };
      const disk = measuredDisk(waitingDisk(waiting), clock, options.onDiskWrite);
      // Completes a restore that was interrupted after it had written all its files.
      await activateNewDirectory(disk);
      const engine = new LevelStateEngine({ disk, root, clock, reader: threadReader(options.memory?.budgetBytes) });
      const storage = await openServingStorage({ clock, disk, engine: waitingEngine(engine, waiting) });
      const { tickMs, heartbeatTicks, electionTicksMin, electionTicksMax } = options;
      const times = replicaTimes(tickMs, heartbeatTicks, electionTicksMin, electionTicksMax);
      const consensus = consensusOf(options, times, disk);
      const replica = new MemberReplica({
        ...options,
        unflushedBytesMax: Math.min(options.unflushedBytesMax, memoryShares(options.memory?.budgetBytes).unflushed),
        consensus,
        storage: {
          ...storage,
          awaitSpace: awaitSpace && ((failures) => awaitSpace({ failures, isOver, space: storage.space })),
        },
        observer: {
          event: (event) => {
            // A fenced member serves nothing: its watches must continue on other members.
            if (event.kind === 'fenced')
              made.member?.hub.interrupt('the state of this member differs from the majority');
            if (event.kind === 'state-lost') made.member?.hub.interrupt('the stored state of this member is corrupt');
            if (event.kind === 'removed') made.member?.sendClientsAway();
            options.replicaObserver.event(event);
          },
          late: (kind, ms) => options.replicaObserver.late?.(kind, ms),
          taskFailed: (error) => options.replicaObserver.taskFailed(error),
          fatal: (error) => options.replicaObserver.fatal(error),
        },
        times,
        createState: () => new RegistryState(stateMachineLimits, options.levels),
        leaderTasks: (parts) => (made.member === undefined ? [] : made.member.#health.leaderTasks(parts)),
      });
      made.member = new Member(options, lock, replica);
      return made.member;
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  get clientPort(): number {
    return this.#clientPort;
  }

  /** Number of session streams open on this member. */
  get sessionStreams(): number {
    return this.#sessions.streams;
  }

  get callsInFlight(): number {
    return this.#admission.callsInFlight;
  }

  status(): ReplicaStatus {
    return this.replica.status();
  }

  /** Sets the status of the health service: whether this member serves linearizable calls, as far as it knows. */
  setServing(serving: boolean): void {
    this.#grpc.setServing(serving);
  }

  /** Ends streams whose callers are no longer authorized. Call once per second, since credentials expire. */
  reviewStreams(): void {
    this.#grpc.reviewStreams();
  }

  /** Listens for clients, then for peers, and resolves once the replica serves (or was stopped during bootstrap). */
  async start(): Promise<void> {
    const { host, port } = this.#options.listenClient;
    this.#clientPort = await this.#grpc.listen(host, port);
    this.#monitor.start();
    await this.replica.start((port) => (this.#peerPort = port));
  }

  /** Moves clients to other members, shortly before this removed member stops. */
  sendClientsAway(): void {
    this.hub.stop('this member was removed from its cluster');
    this.traffic.follows.endAll(new RollcallError('NOT_SERVING', 'this member was removed from its cluster'));
    this.#grpc.sendSessionsAway();
  }

  /** Moves clients to other members, makes everything durable and releases the directory. May be called twice. */
  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  #grpcServer(services: ReturnType<typeof composeServices>): GrpcServer {
    const options = this.#options;
    const { clock, limits } = options;
    const { replica } = this;
    return new GrpcServer({
      services: (context) => {
        const xds = new XdsServer(
          {
            replica,
            view: this.clusters,
            access: this.access,
            observer: options.xdsObserver,
            quotas: this.quotas,
            hosts: this.hosts.resolver,
            onStillOmitted: this.omitted.note,
          },
          context,
        );
        this.traffic.addWatchers(xds);
        services.callers.addFollowers(() => xds.followers());
        const apis = { ...services, access: services.access.admin, problems: this.problems };
        return [...ownServices(context, apis), ...xds.services];
      },
      access: this.access,
      jwt: options.jwt,
      login: options.login,
      clock,
      observer: options.grpcObserver,
      tls: options.tls,
      wire: options.wire,
      spans: options.spans,
      unreadBytesMax: this.shares.unreadResponses,
      countRequest: this.countRequest,
      limits: {
        ...grpcLimits,
        connectionsMax: limits.connectionsMax,
        connectionsPerAddressMax: limits.connectionsPerAddressMax,
        streamsPerConnectionMax: limits.streamsPerConnectionMax,
      },
      quotas: this.quotas,
      onError: this.onError,
    });
  }

  #listening(): readonly ListenAddress[] {
    const { furtherListeners, listenClient, listenPeer } = this.#options;
    const { host } = listenClient;
    return [{ host, port: this.#clientPort }, { host: listenPeer.host, port: this.#peerPort }, ...furtherListeners()];
  }

  /** Returns undefined if health checks are disabled. */
  #probe(targets: Omit<TargetRules, 'listening'>): Probe | undefined {
    if (!this.#options.checks.enabled) return undefined;
    return new Prober({ ...targets, listeners: () => this.#health.listeners }).probe;
  }

  #targetRules(): Omit<TargetRules, 'listening'> {
    const { checks, tls } = this.#options;
    // A local proxy makes the member reachable remotely, wherever it listens.
    const isBehindProxy = tls?.allowsLocalPlaintext === false;
    return {
      networks: checks.networks,
      // On a remotely reachable member, loopback checks would expose this machine's local services.
      allowsLoopback: !isBehindProxy && this.#listening().every(({ host }) => isLoopback(host)),
    };
  }

  async #stop(graceMs: number): Promise<void> {
    this.#monitor.stop();
    // Transfer leadership first, so that calls that arrive during the drain go to the new leader.
    await this.replica.handOver(graceMs / 2);
    this.#health.stop();
    this.#remotes.stop();
    this.hub.stop('the member is stopping');
    await this.#grpc.drain(graceMs);
    this.hosts.stop();
    try {
      await this.replica.stop(graceMs);
    } finally {
      await this.#lock.release();
    }
  }
}

/** The consensus side of a member, on its own thread or on this one. */
function consensusOf(options: MemberOptions, times: ReplicaTimes, disk: Disk): ConsensusPort {
  const { clock, dataDirectory, levels, listenPeer, memberId, onDiskWrite, onPriority, random, segmentBytes } = options;
  const { host, port } = listenPeer;
  const { tls } = options;
  const { garbage: garbageBytesMax, logCache: logCacheBytes } = memoryShares(options.memory?.budgetBytes);
  if (options.consensusThread) {
    const { tickMs, heartbeatTicks, electionTicksMin, electionTicksMax } = options;
    const ticks = { tickMs, heartbeatTicks, electionTicksMin, electionTicksMax };
    return startConsensusThread({
      memberId,
      dataDirectory,
      segmentBytes,
      logCacheBytes,
      garbageBytesMax,
      host,
      port,
      levels,
      ...ticks,
      clock,
      times,
      onDiskWrite,
      onPriority,
      tls: tls && { paths: tls.paths, allowsPlaintext: tls.allowsPlaintext },
    });
  }
  return new LocalConsensus({
    clock,
    random,
    transport: new GrpcTransport({ clock, random, host, port, tls }),
    storage: consensusStorage({ clock, disk, segmentBytes }),
    logCacheBytes,
    times,
    levels,
  });
}
