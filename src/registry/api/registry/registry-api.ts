import { type GuardedMethod, serviceTarget } from '../../auth/permissions.ts';
import { InvariantError } from '../../../base/assert.ts';
import { RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { NamespaceSummary } from '../../../core/state-machine/interfaces.ts';
import type { CommandBody, CommandResult } from '../../../core/state-machine/types.ts';
import { watchHubLimits } from '../../../core/watch/watch-limits.ts';
import type { WatchSink } from '../../../core/watch/types.ts';
import type { WatchHub } from '../../../core/watch/watch-hub.ts';
import type { Access } from '../../auth/access.ts';
import type { Admission } from '../admission.ts';
import { checkOwner, methodOf, writeAllowed } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { readChanges } from './changes-page.ts';
import { viewRedactor } from '../check-headers.ts';
import { isForeignCluster } from '../clusters.ts';
import { filterHash, readPage } from './discover-page.ts';
import { needFeature } from '../caught-up.ts';
import { readHeader, untilFresh, writeHeader } from '../fresh-state.ts';
import { decodePageToken, encodePageToken } from './page-token.ts';
import type {
  BatchRegisterResponse,
  BatchRegisterRequest,
  Caller,
  DeregisterResponse,
  DeregisterRequest,
  DiscoverResponse,
  DiscoverRequest,
  GetLeaseResponse,
  GetLeaseRequest,
  GrantLeaseResponse,
  GrantLeaseRequest,
  ListChangesResponse,
  ListChangesRequest,
  ListNamespacesResponse,
  ListNamespacesRequest,
  ListServicesResponse,
  ListServicesRequest,
  RegisterResponse,
  RegisterRequest,
  RegistryApi,
  RenewResponse,
  RenewLeaseRequest,
  RevokeLeaseResponse,
  RevokeLeaseRequest,
  SessionCall,
  SessionOpenRequest,
  SessionSink,
  SetStatusRequest,
  UpdateResponse,
  UpdateRequest,
  WatchSession,
} from '../types.ts';
import { dropMissingOfLease } from '../drop-missing.ts';
import type { AddressRules } from './address-guard.ts';
import { WatchLimiter } from './watch-limiter.ts';
import { HubWatchSession, type WatchSessionOptions } from './watch-session.ts';

/** Opens the streams of sessions. Throws RollcallError OVERLOADED if there are too many. */
export interface SessionOpener {
  open(request: SessionOpenRequest, sink: SessionSink, caller: Caller): SessionCall;
}

export interface RegistryApiOptions {
  /** Default: there are no other clusters. */
  readonly elsewhere?: WatchSessionOptions['elsewhere'];
  readonly replica: Replica;
  readonly hub: WatchHub;
  readonly admission: Admission;
  readonly sessions: SessionOpener;
  readonly access: Access;
  /** Default: all addresses are accepted. */
  readonly addresses?: AddressRules | undefined;
  /** Called when a caller requests the renewal of a lease. */
  readonly onRenewal?: (caller: Caller, leaseId: number) => void;
  /** Default 1,000. The hub's limit for one stream must not be lower. */
  readonly watchesPerConnectionMax?: number;
}

type ResultOf<Kind extends CommandResult['kind']> = Extract<CommandResult, { readonly kind: Kind }>;

/**
 * The use cases over one member's replica. Reads are synchronous on the applied state, after a barrier if they are
 * linearizable. Writes return the result of apply. Errors of the replica go to the caller unchanged.
 */
export class ReplicatedRegistryApi implements RegistryApi {
  readonly #replica: Replica;
  readonly #hub: WatchHub;
  readonly #elsewhere: WatchSessionOptions['elsewhere'];
  readonly #admission: Admission;
  readonly #onRenewal: RegistryApiOptions['onRenewal'];
  readonly #sessions: SessionOpener;
  readonly #access: Access;
  readonly #addresses: AddressRules | undefined;
  readonly #watchLimiter: WatchLimiter;

  constructor(options: RegistryApiOptions) {
    this.#replica = options.replica;
    this.#hub = options.hub;
    this.#elsewhere = options.elsewhere;
    this.#admission = options.admission;
    this.#onRenewal = options.onRenewal;
    this.#sessions = options.sessions;
    this.#access = options.access;
    this.#addresses = options.addresses;
    this.#watchLimiter = new WatchLimiter(options.watchesPerConnectionMax ?? watchHubLimits.watchesPerStreamMax);
  }

  async register(request: RegisterRequest, caller: Caller): Promise<RegisterResponse> {
    const { spec, asked, lifetime, ifAbsent, ifIncarnation, requestId } = request;
    const registration = { name: spec.name, spec: spec.bytes, lifetime, ifAbsent, ifIncarnation };
    if (asked !== undefined && levelAllows(this.#replica.state.featureLevel, 'register-chosen')) {
      try {
        const body: CommandBody = { kind: 'register-chosen', ...registration, asked };
        const result = await this.#write('registered-chosen', body, caller, requestId);
        return this.#registered(result, result.spec);
      } catch (error) {
        // The first request may have come before the feature level rose: then it is in the log as a plain registration.
        if (!(error instanceof RollcallError) || error.reason !== 'REQUEST_ID_REUSED') throw error;
      }
    }
    const result = await this.#write('registered', { kind: 'register', ...registration }, caller, requestId);
    return this.#registered(result, asked === undefined ? undefined : spec.bytes);
  }

  #registered(result: ResultOf<'registered' | 'registered-chosen'>, chosen: Uint8Array | undefined): RegisterResponse {
    const { incarnation, leaseId, ttlMs, replaced } = result;
    const response = { header: writeHeader(this.#replica, result.revision), incarnation, leaseId, ttlMs, replaced };
    return chosen === undefined ? response : { ...response, chosen };
  }

  async batchRegister(request: BatchRegisterRequest, caller: Caller): Promise<BatchRegisterResponse> {
    const { items, lifetime, requestId } = request;
    const body: CommandBody = {
      kind: 'batch-register',
      lifetime,
      items: items.map(({ spec, ifAbsent, ifIncarnation, keepEqual }) => {
        return { name: spec.name, spec: spec.bytes, ifAbsent, ifIncarnation, keepEqual };
      }),
    };
    const result = await this.#write('batch-registered', body, caller, requestId);
    const { leaseId, ttlMs, items: results } = result;
    return { header: writeHeader(this.#replica, result.revision), leaseId, ttlMs, results };
  }

  async update(request: UpdateRequest, caller: Caller): Promise<UpdateResponse> {
    const { spec, incarnation, ifModifyRevision: modifyRevision } = request;
    const update = { name: spec.name, spec: spec.bytes, incarnation };
    if (modifyRevision !== 0) await needFeature(this.#replica, 'if_modify_revision', 'update-condition');
    const body: CommandBody =
      modifyRevision === 0 ? { kind: 'update', ...update } : { kind: 'update-at', ...update, modifyRevision };
    const result = await this.#write('updated', body, caller, request.requestId);
    return { header: writeHeader(this.#replica, result.revision), changed: result.changed };
  }

  async setStatus(request: SetStatusRequest, caller: Caller): Promise<UpdateResponse> {
    const { name, status, incarnation, requestId } = request;
    await needFeature(this.#replica, 'status', 'set-status');
    const result = await this.#write('updated', { kind: 'set-status', name, incarnation, status }, caller, requestId);
    return { header: writeHeader(this.#replica, result.revision), changed: result.changed };
  }

  async deregister(request: DeregisterRequest, caller: Caller): Promise<DeregisterResponse> {
    const { name, incarnation, requestId, reason } = request;
    const body: CommandBody = { kind: 'deregister', name, incarnation };
    const result = await this.#write('deregistered', body, caller, requestId, reason);
    return { header: writeHeader(this.#replica, result.revision), existed: result.existed };
  }

  async grantLease(request: GrantLeaseRequest, caller: Caller): Promise<GrantLeaseResponse> {
    const body: CommandBody = { kind: 'grant-lease', ttlMs: request.ttlMs };
    const result = await this.#write('lease-granted', body, caller, request.requestId);
    return { header: writeHeader(this.#replica, result.revision), leaseId: result.leaseId, ttlMs: result.ttlMs };
  }

  async revokeLease(request: RevokeLeaseRequest, caller: Caller): Promise<RevokeLeaseResponse> {
    const { leaseId, requestId, reason } = request;
    const body: CommandBody = { kind: 'revoke-lease', leaseId };
    const { existed, instances, revision } = await this.#write('lease-ended', body, caller, requestId, reason);
    const dropped = existed ? undefined : await this.#dropMissing(request, caller, revision);
    return { header: writeHeader(this.#replica, dropped ?? revision), existed, instances };
  }

  #dropMissing({ leaseId, reason }: RevokeLeaseRequest, caller: Caller, revision: number): Promise<number | undefined> {
    return this.#admission.run('write', caller, async () => {
      await this.#replica.waitForRevision(revision);
      return dropMissingOfLease({ access: this.#access, caller, replica: this.#replica }, leaseId, reason);
    });
  }

  isOfAnother(clusterId: string): boolean {
    return isForeignCluster(this.#replica, clusterId);
  }

  renew(leaseIds: readonly number[], caller: Caller): Promise<readonly RenewResponse[]> {
    return this.#admission.run('renewal', caller, async () => {
      this.#onRenewal?.(caller, leaseIds[0] ?? 0);
      if (this.#access.enforcement === 'off') return this.#replica.renew(leaseIds);
      return this.#renewOwn(this.#access, leaseIds, caller);
    });
  }

  /** For the caller, the leases of others do not exist. */
  async #renewOwn(access: Access, leaseIds: readonly number[], caller: Caller): Promise<readonly RenewResponse[]> {
    access.check('KeepAlive', caller);
    // Another member may have granted one a moment ago.
    if (leaseIds.some((id) => this.#replica.state.lease(id) === undefined)) await this.#replica.readBarrier();
    const own = leaseIds.filter((id) => access.owns('KeepAlive', caller, id));
    const renewed = new Map((await this.#replica.renew(own)).map((response) => [response.leaseId, response]));
    return leaseIds.map((leaseId) => renewed.get(leaseId) ?? { leaseId, status: 'unknown', ttlMs: 0 });
  }

  async renewLease({ leaseId, clusterId }: RenewLeaseRequest, caller: Caller): Promise<number> {
    // The same id may belong to a different lease in this cluster.
    if (this.isOfAnother(clusterId)) throw unknownLease(leaseId);
    await this.#checkOwner('RenewLease', leaseId, caller);
    const [result] = await this.renew([leaseId], caller);
    if (result === undefined || result.status === 'unknown') throw unknownLease(leaseId);
    if (result.status === 'renewed') return result.ttlMs;
    throw new RollcallError(
      'NO_LEADER',
      `no leader confirmed the renewal of lease ${leaseId} in time; it may still be alive: try again`,
      {
        retryAfterMs: apiLimits.overloadedRetryAfterMs,
      },
    );
  }

  getLease(request: GetLeaseRequest, caller: Caller): Promise<GetLeaseResponse> {
    const { consistency, leaseId } = request;
    return this.#admission.run('read', caller, async () => {
      await untilFresh(this.#replica, request);
      await this.#checkOwner('GetLease', leaseId, caller);
      const { state } = this.#replica;
      const lease = state.lease(leaseId);
      if (lease === undefined || lease.ended) throw unknownLease(leaseId);
      const { ttlMs, instances } = lease;
      return {
        header: readHeader(this.#replica, consistency),
        ttlMs,
        instances,
        isSession: state.session(leaseId) !== undefined,
      };
    });
  }

  discover(request: DiscoverRequest, caller: Caller): Promise<DiscoverResponse> {
    return this.#admission.run('read', caller, async () => {
      const { namespace, service, pageToken, matcher } = request;
      const query = { kind: 'discover', namespace, name: service, filter: filterHash(matcher) } as const;
      const token = pageToken === '' ? undefined : decodePageToken(pageToken, query);
      await untilFresh(this.#replica, request, token?.firstRevision);
      this.#access.check('Discover', caller, () => [serviceTarget(request)]);
      const { state } = this.#replica;
      const { views: stored, lastId, more } = readPage(state, request, token?.last ?? '');
      const views = stored.map(viewRedactor(this.#access, caller, serviceTarget(request)));
      const header = readHeader(this.#replica, request.consistency);
      const firstRevision = token?.firstRevision ?? header.revision;
      const nextPageToken = more ? encodePageToken({ query, firstRevision, last: lastId }) : '';
      return { header, known: state.isKnown(namespace, service), views, nextPageToken, firstRevision };
    });
  }

  listServices(request: ListServicesRequest, caller: Caller): Promise<ListServicesResponse> {
    return this.#admission.run('read', caller, async () => {
      const { namespace, prefix, pageSize, pageToken } = request;
      const query = { kind: 'list-services', namespace, name: prefix, filter: '' } as const;
      const token = pageToken === '' ? undefined : decodePageToken(pageToken, query);
      await untilFresh(this.#replica, request, token?.firstRevision);
      this.#access.check('ListServices', caller);
      const { state } = this.#replica;
      const { services, more } = state.services(namespace, prefix, token?.last ?? '', countMaxOf(pageSize));
      const header = readHeader(this.#replica, request.consistency);
      const firstRevision = token?.firstRevision ?? header.revision;
      const last = services.at(-1)?.service;
      const nextPageToken = more && last !== undefined ? encodePageToken({ query, firstRevision, last }) : '';
      const seen = services.filter((each) => this.#access.sees(caller, serviceTarget(each)));
      return { header, services: seen, nextPageToken, firstRevision };
    });
  }

  listNamespaces(request: ListNamespacesRequest, caller: Caller): Promise<ListNamespacesResponse> {
    return this.#admission.run('read', caller, async () => {
      const { prefix, pageSize, pageToken } = request;
      const query = { kind: 'list-namespaces', namespace: '', name: prefix, filter: '' } as const;
      const token = pageToken === '' ? undefined : decodePageToken(pageToken, query);
      await untilFresh(this.#replica, request, token?.firstRevision);
      this.#access.check('ListNamespaces', caller);
      const { state } = this.#replica;
      const { namespaces, more } = state.namespaces(prefix, token?.last ?? '', countMaxOf(pageSize));
      const header = readHeader(this.#replica, request.consistency);
      const firstRevision = token?.firstRevision ?? header.revision;
      const last = namespaces.at(-1)?.namespace;
      const nextPageToken = more && last !== undefined ? encodePageToken({ query, firstRevision, last }) : '';
      const seen = namespaces.flatMap((each) => this.#seenOf(each, caller));
      return { header, namespaces: seen, nextPageToken, firstRevision };
    });
  }

  /** The summary, counting only services that the caller may see; empty if there are none. */
  #seenOf({ namespace, services }: NamespaceSummary, caller: Caller): readonly NamespaceSummary[] {
    const access = this.#access;
    const pattern = `${namespace}/*`;
    if (access.sees(caller, pattern)) return [{ namespace, services }];
    if (access.partsSeen(caller, pattern).length === 0) return [];
    const all = this.#replica.state.services(namespace, '', '', services).services;
    const seen = all.filter((each) => access.sees(caller, serviceTarget(each))).length;
    return seen === 0 ? [] : [{ namespace, services: seen }];
  }

  listChanges(request: ListChangesRequest, caller: Caller): Promise<ListChangesResponse> {
    return this.#admission.run('read', caller, async () => {
      await untilFresh(this.#replica, request);
      const access = this.#access;
      access.check('ListChanges', caller, () => (request.service === '' ? [] : [serviceTarget(request)]));
      const { state } = this.#replica;
      const page = readChanges(
        state,
        request,
        (name) => access.sees(caller, serviceTarget(name)),
        (key) => access.seesKey(caller, key),
      );
      const changes = page.changes.map((event) => {
        const redact = viewRedactor(access, caller, serviceTarget(event.name));
        return event.kind === 'put'
          ? { ...event, view: redact(event.view) }
          : { ...event, before: redact(event.before) };
      });
      const end = { compactedRevision: state.historyFloor, oldestTimeMs: state.historyOldestTimeMs };
      return { header: readHeader(this.#replica, request.consistency), ...page, ...end, changes };
    });
  }

  openSession(request: SessionOpenRequest, sink: SessionSink, caller: Caller): SessionCall {
    return this.#sessions.open(request, sink, caller);
  }

  openWatch(sink: WatchSink, caller: Caller): WatchSession {
    const parts = { replica: this.#replica, hub: this.#hub, watchLimiter: this.#watchLimiter, access: this.#access };
    return new HubWatchSession({ ...parts, elsewhere: this.#elsewhere, sink, caller });
  }

  /** Proposes one command; a rejection by apply becomes the error of that reason. */
  #write<Kind extends CommandResult['kind']>(
    kind: Kind,
    body: CommandBody,
    caller: Caller,
    requestId: string,
    reason = '',
  ): Promise<ResultOf<Kind>> {
    return this.#admission.run('write', caller, async () => {
      const leaseId = leaseOf(body);
      if (leaseId !== undefined) await this.#checkOwner(methodOf(body), leaseId, caller);
      const result = await writeAllowed(this.#access, this.#replica, {
        body,
        caller,
        reason,
        requestId,
        addresses: this.#addresses,
      });
      if (!isOfKind(result, kind)) throw new InvariantError(`${body.kind} answered with ${result.kind}`);
      return result;
    });
  }

  #checkOwner(method: GuardedMethod, leaseId: number, caller: Caller): Promise<void> {
    return checkOwner(this.#access, { replica: this.#replica, caller, method }, leaseId);
  }
}

function isOfKind<Kind extends CommandResult['kind']>(result: CommandResult, kind: Kind): result is ResultOf<Kind> {
  return result.kind === kind;
}

/** The lease that a command ends, or attaches instances to. */
function leaseOf(body: CommandBody): number | undefined {
  if (body.kind === 'revoke-lease') return body.leaseId;
  return 'lifetime' in body && body.lifetime.kind === 'lease' ? body.lifetime.leaseId : undefined;
}

function countMaxOf(pageSize: number): number {
  return pageSize === 0 ? apiLimits.listPageSizeMax : pageSize;
}

function unknownLease(leaseId: number): RollcallError {
  return new RollcallError('UNKNOWN_LEASE', `lease ${leaseId} does not exist or has ended`, { field: 'lease_id' });
}
