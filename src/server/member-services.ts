import { AccessApi } from '../registry/api/access/access-api.ts';
import { Admission } from '../registry/api/admission.ts';
import { ConfigApi } from '../registry/api/config/config-api.ts';
import { KeysApi } from '../registry/api/config/keys-api.ts';
import { IdentityApi } from '../registry/api/issuer/identity-api.ts';
import type { IssuerOf } from '../registry/api/issuer/identity-types.ts';
import { LocalCallers } from '../registry/api/map/local-callers.ts';
import { LocksApi } from '../registry/api/locks/locks-api.ts';
import { type ClusterApiOptions, ReplicaClusterApi } from '../registry/api/cluster/cluster-api.ts';
import { permissions } from '../registry/api/methods/all.ts';
import type { AddressRules } from '../registry/api/registry/address-guard.ts';
import { ReplicatedRegistryApi } from '../registry/api/registry/registry-api.ts';
import { ClusterView } from '../registry/routing/cluster-view.ts';
import { noRemotes, type RemoteSource } from '../registry/routing/remote-types.ts';
import { RetriedWrites } from '../registry/api/retried-writes.ts';
import { SessionHub } from '../registry/api/sessions/session-hub.ts';
import { ServiceView } from '../registry/routing/service-view.ts';
import { TrafficApi } from '../registry/api/traffic/traffic-api.ts';
import { Access, type AccessChange, type AccessDenial, type SecretRead } from '../registry/auth/access.ts';
import type { CompanyLogin } from '../registry/auth/company-login.ts';
import type { Clock } from '../base/clock.ts';
import type { FreeMemory } from '../domain/limits/memory-limits.ts';
import { RollcallError } from '../domain/errors.ts';
import { certifies } from '../domain/member-ids.ts';
import type { Random } from '../base/random.ts';
import type { Validity } from '../domain/security/certificate-age.ts';
import { Quotas } from '../domain/limits/shared-quota.ts';
import { checkLimitations, consulHealth } from '../frontends/consul/consul-health.ts';
import type { Listener } from '../registry/health/check-messages.ts';
import { MemberHealth } from '../registry/health/member-health.ts';
import type { Probe } from '../registry/health/probe.ts';
import type { LeaderTask, LeaderTaskContext } from '../core/replica/leader-task.ts';
import type { MemberReplica } from '../core/replica/member-replica.ts';
import { unknownAgeMs } from '../core/replica/serving/freshness.ts';
import { policyTableName } from '../core/state-machine/tables/policy-table.ts';
import { WatchHub } from '../core/watch/watch-hub.ts';
import type { WatchHubLimits } from '../core/watch/watch-limits.ts';
import { consulRestorePlan } from '../frontends/consul/registrations/restore-plan.ts';
import { Activity } from '../registry/api/cluster/activity.ts';
import { Restorer } from '../registry/api/restore/restorer.ts';

export interface MemberServicesOptions {
  readonly version: string;
  readonly replica: MemberReplica;
  readonly clock: Clock;
  readonly random: Random;
  /** Default `dc1`. */
  readonly clusterName?: string;
  /** Default: there are no other clusters. */
  readonly remotes?: RemoteSource;
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** See ClusterApiOptions. Default: none. */
  readonly configuredClientAddresses?: ReadonlyMap<string, string>;
  readonly omittedInstances?: ClusterApiOptions['omittedInstances'];
  readonly limits: {
    readonly callsInFlightMax: number;
    readonly callsPerIdentityMax?: number;
    readonly watchesPerConnectionMax: number;
    readonly watchBacklogBytesMax: number;
  };
  /** Default: no budget. */
  readonly memory?: FreeMemory | undefined;
  /** The limits that follow from the memory budget. */
  readonly watchLimits?: Partial<WatchHubLimits>;
  /** How this member checks instances, and where it listens itself. Default: it checks none. */
  readonly health?: { readonly probe: Probe | undefined; readonly listeners: () => readonly Listener[] };
  /** Default: all addresses are accepted. */
  readonly addresses?: AddressRules;
  /** Default: the member has no certificate. */
  readonly tls?: { readonly validity: () => Validity; readonly issuerOf?: IssuerOf } | undefined;
  readonly clientAuthorities?: () => readonly string[];
  /** Identities that may do everything. Default: none. */
  readonly administrators?: readonly string[];
  /** See AccessOptions. */
  readonly alwaysEnforces?: boolean;
  readonly login?: CompanyLogin | undefined;
  readonly onSecretRead?: ((read: SecretRead) => void) | undefined;
  /** Called when a call is denied for lack of permission, or would be in trial mode. */
  readonly onRejected?: (rejection: AccessDenial) => void;
  /** Called after a client makes a change. */
  readonly onChanged?: (change: AccessChange) => void;
  /** A broken invariant: the owner ends the process. */
  readonly onFatal: (error: unknown) => void;
  /** Called when a watch fails with an internal error. By default the error is thrown. */
  readonly onError?: (error: unknown) => void;
}

/** The parts of a member that the front ends call. */
export interface MemberServices {
  readonly hub: WatchHub;
  readonly admission: Admission;
  readonly sessions: SessionHub;
  readonly registry: ReplicatedRegistryApi;
  readonly cluster: ReplicaClusterApi;
  readonly traffic: TrafficApi;
  readonly callers: LocalCallers;
  readonly view: ServiceView;
  readonly clusters: ClusterView;
  readonly config: ConfigApi;
  readonly keys: KeysApi;
  readonly writes: RetriedWrites;
  readonly quotas: Quotas;
  readonly locks: LocksApi;
  readonly identity: IdentityApi;
  readonly restorer: Restorer;
  readonly activity: Activity;
  /** Its leader tasks must be passed to the replica. */
  readonly health: MemberHealth;
  readonly access: { readonly rules: Access; readonly admin: AccessApi };
}

/** Creates a member's services and subscribes them to the entries that its replica applies. */
export function composeServices(options: MemberServicesOptions): MemberServices {
  const { addresses, replica, clock, random, limits, onFatal } = options;
  const hub = watchHubOf(options);
  const { callsInFlightMax: callsMax, callsPerIdentityMax, watchesPerConnectionMax } = limits;
  const admission = new Admission({ callsMax, callsPerIdentityMax });
  const quotas = new Quotas(options.memory);
  quotas.add('calls', admission);
  const access = accessOf(options);
  const sessions = new SessionHub({ replica, access, addresses, clock, random, onFatal, quotas });
  const callers = new LocalCallers({
    state: () => replica.state,
    clock,
    access,
    quotas,
    sessions: () => sessions.holders(),
  });
  callers.addFollowers(() => hub.followers());
  const view = new ServiceView({ replica });
  const { clusterName = 'dc1', remotes = noRemotes } = options;
  const clusters = new ClusterView({ view, remotes, replica, clock, clusterName, access });
  const parts = { replica, hub, view, clusters, admission, random, access, callers, clock };
  const registry = new ReplicatedRegistryApi({
    ...parts,
    addresses,
    sessions,
    watchesPerConnectionMax,
    elsewhere: { clusters, clock },
    onRenewal: (caller, leaseId) => callers.renewed(caller, leaseId),
  });
  const { listeners = () => [], probe } = options.health ?? {};
  const writes = new RetriedWrites({ access, addresses, admission, clock, random, replica });
  const consul = consulHealth({ access, clock, replica, writes });
  const guardTask = (context: LeaderTaskContext): LeaderTask => traffic.guards.leaderTask(context);
  const health = new MemberHealth({ replica, clock, random, probe, listeners, guardTask, ...consul });
  const identity = new IdentityApi({ ...parts, quotas, issuerOf: options.tls?.issuerOf });
  const traffic = new TrafficApi({
    ...parts,
    secureEdges: (name, edges) => identity.secure(name, edges),
    quotas,
    followsPerConnectionMax: watchesPerConnectionMax,
    checks: health,
    reports: health,
  });
  return {
    hub,
    admission,
    sessions,
    registry,
    cluster: clusterApiOf(options, access, { health, hub, sessions, traffic }),
    traffic,
    callers,
    view,
    clusters,
    config: new ConfigApi({ replica, admission, clock, access, quotas }),
    keys: new KeysApi({ replica, admission, clock, access, registry, writes }),
    writes,
    quotas,
    locks: new LocksApi({ replica, admission, clock, random, access, quotas }),
    health,
    identity,
    restorer: new Restorer({ ...parts, planConsul: (removed) => consulRestorePlan(options, removed) }),
    activity: new Activity(parts),
    access: { rules: access, admin: new AccessApi({ ...options, access, wallMs: () => clock.wallMs() }) },
  };
}

function clusterApiOf(
  options: MemberServicesOptions,
  access: Access,
  { health, hub, sessions, traffic }: Pick<MemberServices, 'health' | 'hub' | 'sessions' | 'traffic'>,
): ReplicaClusterApi {
  return new ReplicaClusterApi({
    ...options,
    hub,
    access,
    follows: () => traffic.follows.size,
    sessionStreams: () => sessions.streams,
    serviceOutages: (isVisible) => traffic.outages.list(isVisible, health.failing.all()),
    checkLimitations: (isVisible) => [...checkLimitations(options.replica, isVisible).values()],
    certificateValidity: options.tls?.validity,
  });
}

function accessOf(options: MemberServicesOptions): Access {
  const { administrators = [], alwaysEnforces, clock, onChanged, onRejected, onSecretRead, replica } = options;
  return new Access({
    permissions,
    state: () => replica.state,
    administrators,
    alwaysEnforces,
    onSecretRead,
    isBehind: () => replica.ageMs() === unknownAgeMs,
    isRemoved: (memberId) => isRemoved(replica, memberId),
    wallMs: () => clock.wallMs(),
    onRejected: onRejected ?? (() => undefined),
    onChanged: onChanged ?? (() => undefined),
  });
}

/** A rejoined member's certificate still contains its previous id. */
function isRemoved({ admin }: MemberReplica, certifiedId: string): boolean {
  try {
    const { members, removedIds } = admin.membership();
    return removedIds.includes(certifiedId) && !members.some(({ memberId }) => certifies(certifiedId, memberId));
  } catch (error) {
    // This member does not know its cluster yet.
    if (error instanceof RollcallError) return false;
    throw error;
  }
}

function watchHubOf({ clock, limits, memory, onError, replica, watchLimits }: MemberServicesOptions): WatchHub {
  const hub = new WatchHub({
    state: () => replica.state,
    clock,
    // Known once the data directory was read.
    get memberId() {
      return replica.memberId;
    },
    clusterId: () => replica.clusterId,
    ageMs: () => replica.ageMs(),
    hasFallbacks: () => replica.state.table(policyTableName).count('fallback') > 0,
    onError,
    memory,
    limits: {
      ...watchLimits,
      watchesPerStreamMax: limits.watchesPerConnectionMax,
      // For open watches, and as many rejected ones: see HubWatchSession.
      endingsPerStreamMax: 2 * limits.watchesPerConnectionMax,
      backlogBytesMax: limits.watchBacklogBytesMax,
    },
  });
  replica.onApplied((turn) => hub.applied(turn));
  replica.onReplaced((revision) => hub.replaced(revision));
  return hub;
}
