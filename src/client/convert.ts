import { rollcall } from '../gen/rollcall.js';
import { fieldsOf } from './calls/answers.ts';
import { fromChecks, fromCondition, toChecks } from './traffic/convert-traffic.ts';
import type {
  BatchInstance,
  BatchRegistered,
  ClusterMember,
  Consistency,
  Endpoint,
  Header,
  Instance,
  InstanceFilter,
  InstanceKey,
  InstanceStatus,
  Lifetime,
  MemberKind,
  MemberReport,
  MemberRole,
  Membership,
  MetadataCondition,
  PeerReport,
  Registered,
  Registration,
  RemovalCause,
  WatchEvent,
  WholeKey,
} from './types.ts';

// Converts between wire messages and the types of the client. Unknown values of newer members become `unrecognised`.

const v1 = rollcall.v1;
type HeaderMessage = rollcall.v1.ResponseHeader.$Properties;

export const defaultNamespace = 'default';
const defaultWeight = 100;

// In the order of the rollcall.v1 enums, starting at 0, or at 1 where 0 is unspecified.
/** An unspecified status means `up`. */
const statuses: readonly InstanceStatus[] = ['up', 'starting', 'up', 'draining', 'down'];
const causes: readonly RemovalCause[] = ['unspecified', 'deregistered', 'lease-expired', 'lease-revoked'];
const batchStatuses = ['registered', 'replaced', 'kept'] as const;
const roles: readonly MemberRole[] = ['follower', 'candidate', 'leader', 'forming', 'starting'];
const memberKinds: readonly MemberKind[] = ['voter', 'learner', 'outgoing'];

export function toSpec(input: Registration): rollcall.v1.InstanceSpec.$Properties {
  const spec: rollcall.v1.InstanceSpec.$Properties = {
    namespace: input.namespace ?? defaultNamespace,
    service: input.service,
    id: input.id ?? '',
    endpoints: input.endpoints.map(({ name = '', protocol = '', address = '', port }) => ({
      name,
      protocol,
      address,
      port,
    })),
    version: input.version ?? '',
    tags: [...(input.tags ?? [])],
    metadata: { ...input.metadata },
  };
  if (input.weight !== undefined) spec.weight = input.weight;
  if (input.status !== undefined) spec.status = toStatus(input.status);
  const { region = '', zone = '' } = input;
  if (region !== '' || zone !== '') spec.locality = { region, zone };
  if (input.consul !== undefined) spec.consul = input.consul;
  return { ...spec, ...toChecks(input) };
}

export function toKey(key: InstanceKey): rollcall.v1.InstanceKey.$Properties {
  return { namespace: key.namespace ?? defaultNamespace, service: key.service, id: key.id };
}

/** The fields of the oneof, alike in Register and BatchRegister. */
export function toLifetime(lifetime: Lifetime): { ttlMs?: number; leaseId?: number; persistent?: boolean } {
  if ('ttlMs' in lifetime) return { ttlMs: lifetime.ttlMs };
  if ('leaseId' in lifetime) return { leaseId: lifetime.leaseId };
  return { persistent: true };
}

export function toBatchItem(item: BatchInstance): rollcall.v1.BatchRegisterItem.$Properties {
  const { ifAbsent = false, ifIncarnation = 0, keepEqual = false } = item;
  return { instance: toSpec(item), ifAbsent, ifIncarnation, keepEqual };
}

export function toFilter(filter: InstanceFilter | undefined): rollcall.v1.InstanceFilter.$Properties | undefined {
  if (filter === undefined) return undefined;
  return {
    tags: [...(filter.tags ?? [])],
    metadata: (filter.metadata ?? []).map(toCondition),
    versionRange: filter.versionRange ?? '',
    zones: [...(filter.zones ?? [])],
    regions: [...(filter.regions ?? [])],
    statuses: (filter.statuses ?? []).map(toStatus),
    ids: [...(filter.ids ?? [])],
    addresses: [...(filter.addresses ?? [])],
    ports: [...(filter.ports ?? [])],
    protocols: [...(filter.protocols ?? [])],
    callable: filter.callable ?? false,
    except: (filter.except ?? []).map((exception) => toFilter(exception) ?? {}),
  };
}

/** Returns 0, which omits the field, for a status from a newer version. */
export function toStatus(status: InstanceStatus): rollcall.v1.InstanceStatus {
  return Math.max(0, statuses.lastIndexOf(status));
}

function toCondition(condition: MetadataCondition): rollcall.v1.MetadataCondition.$Properties {
  const { METADATA_OPERATOR_EQUALS, METADATA_OPERATOR_IN, METADATA_OPERATOR_EXISTS } = v1.MetadataOperator;
  const { key } = condition;
  if ('equals' in condition) return { key, operator: METADATA_OPERATOR_EQUALS, values: [condition.equals] };
  if ('in' in condition) return { key, operator: METADATA_OPERATOR_IN, values: [...condition.in] };
  return { key, operator: METADATA_OPERATOR_EXISTS };
}

export function toConsistency(consistency: Consistency | undefined): rollcall.v1.Consistency {
  return consistency === 'stale' ? v1.Consistency.CONSISTENCY_STALE : v1.Consistency.CONSISTENCY_LINEARIZABLE;
}

export function fromHeader(header: HeaderMessage | null | undefined): Header {
  return {
    revision: header?.revision ?? 0,
    member: header?.member ?? '',
    clusterId: header?.clusterId ?? '',
    consistency: header?.consistency === v1.Consistency.CONSISTENCY_STALE ? 'stale' : 'linearizable',
    ageMs: header?.ageMs ?? 0,
  };
}

export function fromView(view: rollcall.v1.InstanceView.$Properties | null | undefined): Instance {
  const spec = view?.spec;
  const meta = view?.meta;
  const status = statuses[spec?.status ?? 0] ?? 'unrecognised';
  const condition = view?.condition ? fromCondition(view.condition) : undefined;
  const { namespace, service, id } = fromKey(spec);
  return {
    namespace,
    service,
    id,
    endpoints: (spec?.endpoints ?? []).map(fromEndpoint),
    version: spec?.version ?? '',
    weight: spec?.weight ?? defaultWeight,
    tags: spec?.tags ?? [],
    // Copy own keys only: a key may collide with a property of Object.prototype.
    metadata: Object.fromEntries(Object.entries(spec?.metadata ?? {})),
    region: spec?.locality?.region ?? '',
    zone: spec?.locality?.zone ?? '',
    status,
    ...fromChecks(spec ?? {}),
    ...(spec?.consul ? { consul: spec.consul } : {}),
    callable: status === 'up' && condition?.failure === undefined && condition?.drain === undefined,
    ...(condition === undefined ? {} : { condition }),
    ...(view?.route && { route: { percent: view.route.percent ?? 0, named: view.route.named ?? false } }),
    ...(view?.warmUp && { warmUpPercent: view.warmUp.percent ?? 0 }),
    ...(view?.elsewhere && { elsewhere: fieldsOf(rollcall.v1.Elsewhere, view.elsewhere) }),
    incarnation: meta?.incarnation ?? 0,
    createRevision: meta?.createRevision ?? 0,
    modifyRevision: meta?.modifyRevision ?? 0,
    createTimeMs: meta?.createTimeMs ?? 0,
    modifyTimeMs: meta?.modifyTimeMs ?? 0,
    leaseId: meta?.leaseId ?? 0,
  };
}

export function fromBatchRegistered(response: rollcall.v1.BatchRegisterResponse): BatchRegistered {
  const { header, leaseId, ttlMs, results } = response;
  return {
    header: fromHeader(header),
    leaseId,
    ttlMs,
    results: results.map(({ status, incarnation }) => ({
      status: batchStatuses[(status ?? 0) - 1] ?? 'unrecognised',
      incarnation: incarnation ?? 0,
    })),
  };
}

export function causeOf(number: rollcall.v1.RemovalCause | null | undefined): RemovalCause {
  return causes[number ?? 0] ?? 'unrecognised';
}

/** Undefined for a kind of event that this version does not know. */
export function fromEvent(event: rollcall.v1.WatchEvent.$Properties): WatchEvent | undefined {
  const revision = event.revision ?? 0;
  const { WATCH_EVENT_KIND_PUT, WATCH_EVENT_KIND_DELETE, WATCH_EVENT_KIND_LEAVES } = v1.WatchEventKind;
  if (event.kind === WATCH_EVENT_KIND_PUT) return { kind: 'put', revision, instance: fromView(event.instance) };
  const incarnation = event.incarnation ?? 0;
  if (event.kind === WATCH_EVENT_KIND_LEAVES) return { kind: 'leaves', revision, key: fromKey(event.key), incarnation };
  if (event.kind !== WATCH_EVENT_KIND_DELETE) return undefined;
  return {
    kind: 'delete',
    revision,
    key: fromKey(event.key),
    incarnation,
    cause: causeOf(event.cause),
    reason: event.reason ?? '',
  };
}

export function fromStatus(message: rollcall.v1.StatusResponse): MemberReport {
  return {
    clusterId: message.clusterId,
    memberId: message.memberId,
    directoryId: message.directoryId,
    boot: message.boot,
    role: roles[message.role - 1] ?? 'unrecognised',
    leaderId: message.leaderId,
    term: message.term,
    commitIndex: message.commitIndex,
    appliedIndex: message.appliedIndex,
    lastIndex: message.lastIndex,
    lastTerm: message.lastTerm,
    durableIndex: message.durableIndex,
    flushedIndex: message.flushedIndex,
    firstKeptIndex: message.firstKeptIndex,
    revision: message.revision,
    stateHash: message.stateHash,
    fenced: message.fenced,
    members: message.members.map(fromPeer),
    version: message.version,
    uptimeMs: message.uptimeMs,
    instances: message.instances,
    services: message.services,
    leases: message.leases,
    sessions: message.sessions,
    watches: message.watches,
    sessionStreams: message.sessionStreams,
    configKeys: message.configKeys,
    configBytes: message.configBytes,
    diskFreeBytes: message.diskFreeBytes,
    writesLimited: message.writesLimited,
    memoryUsedBytes: message.memoryUsedBytes,
    memoryBudgetBytes: message.memoryBudgetBytes,
    memoryLimited: message.memoryLimited,
    awaitedMembers: message.awaitedMembers,
    ...(message.restoredRevision > 0 && { restoredRevision: message.restoredRevision }),
    splitMembers: message.splitMembers,
    serviceOutages: message.serviceOutages.map((each) => fieldsOf(rollcall.v1.ServiceOutage, each)),
    checkLimitations: message.checkLimitations,
    omittedInstances: message.omittedInstances,
    backupError: message.backupError,
    logBytes: message.logBytes,
    waitingFor: message.waitingFor,
    featureLevel: message.featureLevel,
    featureLevelMax: message.featureLevelMax,
    certificateExpiresMs: message.certificateExpiresMs,
    certificateValidFromMs: message.certificateValidFromMs,
    unenforced: message.unenforced,
  };
}

function fromPeer(peer: rollcall.v1.MemberStatus.$Properties): PeerReport {
  return { ...fieldsOf(v1.MemberStatus, peer), kind: memberKinds[(peer.kind ?? 0) - 1] ?? 'unknown' };
}

/** Converts ListMembersResponse and the membership change responses, which have the same shape. */
export function fromMembership({ membership }: rollcall.v1.ListMembersResponse.$Properties): Membership {
  const fields = fieldsOf(v1.Membership, membership);
  return { ...fields, members: fields.members.map(fromMember) };
}

function fromMember(member: rollcall.v1.Member.$Properties): ClusterMember {
  return { ...fieldsOf(v1.Member, member), kind: memberKinds[(member.kind ?? 0) - 1] ?? 'unknown' };
}

/** Extracts the fields that a member may fill in during registration. */
export function fromRegistered(spec: rollcall.v1.InstanceSpec.$Properties): Pick<Registered, 'id' | 'endpoints'> {
  return { id: spec.id ?? '', endpoints: (spec.endpoints ?? []).map(fromEndpoint) };
}

function fromEndpoint(endpoint: rollcall.v1.Endpoint.$Properties): Endpoint {
  return {
    name: endpoint.name ?? '',
    protocol: endpoint.protocol ?? '',
    address: endpoint.address ?? '',
    port: endpoint.port ?? 0,
  };
}

export function fromKey(
  key: { namespace?: string | null; service?: string | null; id?: string | null } | null | undefined,
): WholeKey {
  const namespace = key?.namespace ?? '';
  return {
    namespace: namespace === '' ? defaultNamespace : namespace,
    service: key?.service ?? '',
    id: key?.id ?? '',
  };
}
