import type { Access } from '../../auth/access.ts';
import type { GuardedMethod } from '../../auth/permissions.ts';
import type { Validity } from '../../../domain/security/certificate-age.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import type { RecordedMember, RecordedMembership } from '../../../core/replica/membership/cluster-admin.ts';
import type { BackupPart, Replica, ReplicaStatus } from '../../../core/replica/types.ts';
import { configTableName } from '../../../core/state-machine/tables/config-table.ts';
import { sizeOfKeys } from '../../../core/state-machine/tables/key-sessions.ts';
import type { WatchHub } from '../../../core/watch/watch-hub.ts';
import type { Caller, ChangeMembershipRequest, ClusterApi, ClusterStatus, MemberStatus } from '../types.ts';
import type { ServiceOutage } from '../../../domain/instances/service-outage.ts';

export interface ClusterApiOptions {
  readonly replica: Replica;
  readonly hub: WatchHub;
  readonly access: Access;
  /** They count as watches. Default: none. */
  readonly follows?: () => number;
  readonly sessionStreams: () => number;
  /** Describes the instances that DNS or xDS omit, for the services that pass the test. Default: none. */
  readonly omittedInstances?: ((isVisible: (target: string) => boolean) => readonly string[]) | undefined;
  /** Likewise for the parts of Consul checks that members do not honour. */
  readonly checkLimitations?: ClusterApiOptions['omittedInstances'];
  readonly serviceOutages?: (isVisible: (target: string) => boolean) => readonly ServiceOutage[];
  /** Default: the member has no certificate. */
  readonly certificateValidity?: (() => Validity) | undefined;
  readonly clock: Clock;
  readonly version: string;
  /** This member's address for other members. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** Client addresses from the configuration, for members that have not reported theirs yet. */
  readonly configuredClientAddresses?: ReadonlyMap<string, string> | undefined;
}

const methodOfOperation = {
  add: 'AddMember',
  promote: 'PromoteMember',
  remove: 'RemoveMember',
  replace: 'ReplaceMember',
} as const satisfies Record<ChangeMembershipRequest['order']['kind'], GuardedMethod>;

/** Cluster status as seen by this member, and admin operations. */
export class ReplicaClusterApi implements ClusterApi {
  readonly #options: ClusterApiOptions;

  constructor(options: ClusterApiOptions) {
    this.#options = options;
  }

  status(caller: Caller): ClusterStatus {
    this.#options.access.check('Status', caller);
    const { replica, hub, version } = this.#options;
    const status = replica.status();
    const { instances, services, leases, sessions } = replica.state.counts();
    const recorded = new Map(this.#recorded().map((member) => [member.memberId, member]));
    const self = this.#self(status, recorded.get(status.memberId));
    const peers = this.#peers(status, recorded);
    const seen = new Set([self, ...peers].map(({ memberId }) => memberId));
    const unseen = [...recorded.values()].filter(({ memberId }) => !seen.has(memberId));
    const known = [self, ...peers, ...unseen.map((member) => neverSeen(member, status))];
    const replicas = readReplicasOf([...recorded.values()]);
    const members = known.map((member) => ({ readReplica: replicas.has(member.memberId), ...this.#located(member) }));
    const watches = hub.counts().watches + (this.#options.follows?.() ?? 0);
    const sessionStreams = this.#options.sessionStreams();
    const counts = { instances, services, leases, sessions, watches, sessionStreams };
    const { bytes: configBytes, followed: configKeys } = sizeOfKeys(replica.state.table(configTableName));
    const isVisible = (target: string): boolean => this.#options.access.sees(caller, target);
    const validity = this.#options.certificateValidity?.();
    return {
      replica: status,
      members: members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)),
      version,
      ...counts,
      configKeys,
      configBytes,
      serviceOutages: this.#options.serviceOutages?.(isVisible) ?? [],
      checkLimitations: this.#options.checkLimitations?.(isVisible) ?? [],
      omittedInstances: this.#options.omittedInstances?.(isVisible) ?? [],
      certificateExpiresMs: validity?.expiresMs ?? 0,
      certificateValidFromMs: validity?.validFromMs ?? 0,
      unenforced: this.#options.access.enforcement !== 'on',
    };
  }

  async listMembers(caller: Caller): Promise<RecordedMembership> {
    this.#options.access.check('ListMembers', caller);
    return this.#options.replica.admin.membership();
  }

  async changeMembership(
    { order, force, reason }: ChangeMembershipRequest,
    caller: Caller,
  ): Promise<RecordedMembership> {
    this.#options.access.check(methodOfOperation[order.kind], caller);
    const { actor, origin } = caller;
    const { access, replica } = this.#options;
    const membership = await replica.admin.changeMembership(order, force, { actor, origin, reason });
    const target = 'memberId' in order ? order.memberId : order.peerAddress;
    const { revision } = replica.state.position;
    access.changed({ method: methodOfOperation[order.kind], actor, origin, target, revision, reason });
    return membership;
  }

  async transferLeadership(to: string, caller: Caller): Promise<string> {
    this.#options.access.check('TransferLeadership', caller);
    return this.#options.replica.admin.transferLeadership(to);
  }

  async *backup(caller: Caller, isStale: boolean = false): AsyncGenerator<BackupPart, void, undefined> {
    this.#options.access.check('Backup', caller);
    const { access, replica, version } = this.#options;
    access.readAll('Backup', caller);
    yield* replica.backup(version, isStale);
  }

  /** Empty until the member belongs to a cluster: its status works even before. */
  #recorded(): readonly RecordedMember[] {
    try {
      return this.#options.replica.admin.membership().members;
    } catch (error) {
      if (error instanceof RollcallError) return [];
      throw error;
    }
  }

  #located(member: MemberStatus): MemberStatus {
    if (member.clientAddress !== '') return member;
    const configured = this.#options.configuredClientAddresses;
    const { memberId } = member;
    const clientAddress = configured?.get(memberId) ?? configured?.get(configuredIdOf(memberId)) ?? '';
    return { ...member, clientAddress };
  }

  #self(status: ReplicaStatus, recorded: RecordedMember | undefined): MemberStatus {
    const { peerAddress, clientAddress } = this.#options;
    const leads = status.role === 'leader';
    return {
      memberId: status.memberId,
      peerAddress,
      clientAddress,
      reachable: true,
      matchIndex: leads ? status.durableIndex : 0,
      replicationState: '',
      lastContactMs: 0,
      kind: recorded?.kind,
    };
  }

  #peers(status: ReplicaStatus, recorded: ReadonlyMap<string, RecordedMember>): MemberStatus[] {
    const { clock, replica } = this.#options;
    const nowMs = clock.monotonicMs();
    return status.peers.map((peer) => {
      // Followers seldom send messages to each other, so an open stream counts too.
      const lastContactMs = peer.lastHeardMs === undefined ? status.uptimeMs : Math.max(0, nowMs - peer.lastHeardMs);
      const heard = peer.lastHeardMs !== undefined && lastContactMs <= replica.electionTimeoutMs;
      return {
        memberId: peer.memberId,
        peerAddress: peer.address,
        clientAddress: peer.clientAddress,
        reachable: peer.connected || heard,
        matchIndex: peer.matchIndex,
        replicationState: peer.replicationState,
        lastContactMs,
        kind: recorded.get(peer.memberId)?.kind,
      };
    });
  }
}

/** A member that is only known from the log so far. */
function neverSeen({ memberId, peerAddress, kind }: RecordedMember, { uptimeMs }: ReplicaStatus): MemberStatus {
  const nothing = { clientAddress: '', reachable: false, matchIndex: 0, replicationState: '' };
  return { memberId, peerAddress, ...nothing, lastContactMs: uptimeMs, kind };
}

/** A voter that has lost its directory rejoins as a learner too, but then replaces its former self. */
function readReplicasOf(members: readonly RecordedMember[]): ReadonlySet<string> {
  const voting = members.filter(({ autoPromote, kind }) => kind !== 'learner' || autoPromote);
  const votingIds = new Set(voting.map(({ memberId }) => configuredIdOf(memberId)));
  return new Set(members.map(({ memberId }) => memberId).filter((id) => !votingIds.has(configuredIdOf(id))));
}
