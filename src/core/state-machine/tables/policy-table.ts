import {
  encoded,
  fields,
  flag,
  listOf,
  type Shape,
  text,
  variant,
  varint,
  word,
} from '../../../base/encoding/record-shape.ts';
import { decodeStrictly } from '../../../base/encoding/strict-decode.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import { latencyBuckets } from '../../../domain/latency.ts';
import { defaultFailOpen, type FailOpen, failOpenModes } from '../../../domain/routing/callable-set.ts';
import {
  type Baseline,
  type Guard,
  guardLimits,
  guardStates,
  type VersionShare,
} from '../../../domain/routing/guarded-route.ts';
import { type ZoneMode, zoneModes } from '../../../domain/routing/zone-loads.ts';
import { type CallerRule, callerModes } from '../../../domain/security/caller-rule.ts';
import type { ServiceName, TableHistory } from '../interfaces.ts';
import type { Table, TableReader, TableTurn } from './table.ts';
import { versionAndZoneOf } from '../codecs/view-codec.ts';

/** Gives the named versions their percentages of the calls. All other versions share the rest. */
export interface RoutePolicy {
  readonly kind: 'route';
  readonly shares: readonly VersionShare[];
  /** After this time the route is reported as overdue. It stays in force. */
  readonly reviewAfterMs: number;
  readonly guard?: Guard | undefined;
}

/** Names the secrets with which the proxies of callers reach a service. */
export interface TlsPolicy {
  readonly kind: 'tls';
  readonly trust: string;
  /** '': callers show no certificate. */
  readonly certificate: string;
  /** The certificate of an instance must have one of these names. Empty: any name. */
  readonly names: readonly string[];
}

/** Sends calls to other clusters while fewer than `atLeast` instances can be called here. */
export interface FallbackPolicy {
  readonly kind: 'fallback';
  readonly clusters: readonly string[];
  readonly atLeast: number;
}

/** How another cluster is reached. Its record has no namespace, and the name of the cluster in place of a service. */
export interface RemotePolicy {
  readonly kind: 'remote';
  readonly servers: readonly string[];
  /** PEM; '': no TLS. */
  readonly ca: string;
  /** `host:port`; '': its instances are called directly. */
  readonly gateway: string;
}

/** Says whether instances with failing checks may be called. */
interface FailOpenPolicy {
  readonly kind: 'fail-open';
  /** A rollcall.v1.FailOpenMode. */
  readonly mode: number;
}

interface WarmUpPolicy {
  readonly kind: 'warm-up';
  readonly durationMs: number;
}

interface ZonesPolicy {
  readonly kind: 'zones';
  /** A rollcall.v1.ZoneMode. */
  readonly mode: number;
}

/** Who may call a service. An empty identity removes it. */
export interface CallersPolicy extends CallerRule {
  readonly kind: 'callers';
}

/** The roots of the services' certificates. Its one record has the name `trustName`. */
export interface TrustPolicy {
  readonly kind: 'trust';
  /** PEM. New certificates descend from the first. */
  readonly roots: readonly string[];
  readonly domain: string;
  readonly lifetimeMs: number;
  /** The cluster in which an administrator has set it. */
  readonly clusterId: string;
}

/** An operator's rule for calls to a service. A service has at most one policy of each kind. */
export type Policy =
  | RoutePolicy
  | TlsPolicy
  | FallbackPolicy
  | RemotePolicy
  | FailOpenPolicy
  | WarmUpPolicy
  | ZonesPolicy
  | CallersPolicy
  | TrustPolicy;

export interface PolicyRecord<Kind extends Policy = Policy> extends ServiceName {
  readonly policy: Kind;
  readonly identity: string;
  readonly reason: string;
  /** Unix ms by the clock of the leader. */
  readonly timeMs: number;
  readonly revision: number;
}

export type PolicyCommand =
  /** An empty policy removes the present one. */
  | ({ readonly kind: 'set'; readonly policy: Policy } & ServiceName)
  /** Drops an empty route, once no instance has its mark any more. */
  | ({ readonly kind: 'forget-route' } & ServiceName)
  /** Like `set`, but only if the present policy has this revision; 0: if there is none. */
  | ({ readonly kind: 'set-if'; readonly policy: Policy; readonly revision: number } & ServiceName);

export interface PolicyResult {
  /** The service had a policy of this kind before. For `set-if`: the expected one, so the change was made. */
  readonly existed: boolean;
}

export const policyTableName = 'policies';
/** The kinds that `SetPolicy` and `ListPolicies` cover. */
export const policyKinds = [
  'route',
  'tls',
  'fallback',
  'fail-open',
  'warm-up',
  'zones',
] as const satisfies readonly Policy['kind'][];
export const policyTableLimits = {
  sharesMax: 8,
  tlsNamesMax: 4,
  clustersMax: 4,
  serversMax: 9,
  callersMax: 500,
  rootsMax: 4,
} as const;
export const trustName: ServiceName = { namespace: '', service: '' };
/** Wildcard service name: its fallback or fail-open policy applies to every service in the namespace without its own. */
export const allServices = '*';

/** The stored form of a plain route has no place for a guard. */
type StoredForm =
  | Exclude<Policy, RoutePolicy>
  | Omit<RoutePolicy, 'guard'>
  | (GuardedRoute & { readonly kind: 'guarded-route' })
  | (GuardedRoute & { readonly kind: 'measured-route'; readonly baseline: Baseline })
  | (GuardedRoute & { readonly kind: 'checked-route'; readonly baselines: readonly Baseline[] });
type GuardedRoute = Omit<RoutePolicy, 'guard' | 'kind'> & { readonly guard: Omit<Guard, 'baseline' | 'needsCheck'> };

const sharesShape = listOf(fields<VersionShare>({ version: text, percent: varint }), policyTableLimits.sharesMax);
const guardShape = fields<GuardedRoute['guard']>({
  version: text,
  reporters: listOf(text, guardLimits.reportersMax),
  steps: listOf(varint, guardLimits.stepsMax),
  stepTimeMs: varint,
  minCalls: varint,
  state: word(guardStates, 'state of a guard'),
  former: sharesShape,
  startTimeMs: varint,
  evidence: text,
});
const baselineShape = fields<Baseline>({
  versions: listOf(text, guardLimits.versionsMax),
  calls: fields({
    calls: varint,
    errors: varint,
    clientErrors: varint,
    latency: fields({ first: varint, counts: listOf(varint, latencyBuckets) }),
    reasons: fields({
      noInstance: varint,
      noConnection: varint,
      tls: varint,
      timeout: varint,
      serverError: varint,
      denied: varint,
      throttled: varint,
      rejected: varint,
      abandoned: varint,
      retried: varint,
    }),
  }),
});
const storedShape = variant<StoredForm>('policy', {
  route: fields({ shares: sharesShape, reviewAfterMs: varint }),
  tls: fields({ trust: text, certificate: text, names: listOf(text, policyTableLimits.tlsNamesMax) }),
  fallback: fields({ clusters: listOf(text, policyTableLimits.clustersMax), atLeast: varint }),
  remote: fields({ servers: listOf(text, policyTableLimits.serversMax), ca: text, gateway: text }),
  'fail-open': fields({ mode: varint }),
  'warm-up': fields({ durationMs: varint }),
  zones: fields({ mode: varint }),
  'guarded-route': fields({ shares: sharesShape, reviewAfterMs: varint, guard: guardShape }),
  callers: fields({
    mode: word(callerModes, 'mode of a rule'),
    identity: text,
    callers: listOf(text, policyTableLimits.callersMax),
    serverName: text,
    clusterId: text,
  }),
  trust: fields({ roots: listOf(text, policyTableLimits.rootsMax), domain: text, lifetimeMs: varint, clusterId: text }),
  'measured-route': fields({
    shares: sharesShape,
    reviewAfterMs: varint,
    guard: guardShape,
    baseline: baselineShape,
  }),
  'checked-route': fields({
    shares: sharesShape,
    reviewAfterMs: varint,
    guard: guardShape,
    baselines: listOf(baselineShape, 1),
  }),
});
const policyShape: Shape<Policy> = {
  write: (to, policy) => {
    if (policy.kind !== 'route' || policy.guard === undefined) return storedShape.write(to, policy);
    const [route, { baseline, needsCheck }] = [{ ...policy, guard: policy.guard }, policy.guard];
    if (needsCheck)
      return storedShape.write(to, { ...route, baselines: baseline ? [baseline] : [], kind: 'checked-route' });
    storedShape.write(
      to,
      baseline ? { ...route, baseline, kind: 'measured-route' } : { ...route, kind: 'guarded-route' },
    );
  },
  read: (reader) => {
    const stored = storedShape.read(reader);
    if (!('guard' in stored)) return stored;
    const { guard, kind, reviewAfterMs, shares } = stored;
    const baseline =
      kind === 'measured-route' ? stored.baseline : kind === 'checked-route' ? stored.baselines[0] : undefined;
    return {
      kind: 'route',
      shares,
      reviewAfterMs,
      guard: { ...(baseline && { baseline }), ...guard, needsCheck: kind === 'checked-route' },
    };
  },
};
const commandShape = variant<PolicyCommand>('change of a policy', {
  set: fields({ namespace: text, service: text, policy: policyShape }),
  'forget-route': fields({ namespace: text, service: text }),
  'set-if': fields({ namespace: text, service: text, policy: policyShape, revision: varint }),
});
const resultShape = fields<PolicyResult>({ existed: flag });
type StoredPolicy = Omit<PolicyRecord, 'namespace' | 'service' | 'revision'>;
const recordShape = fields<StoredPolicy>({ policy: policyShape, identity: text, reason: text, timeMs: varint });
const writer = new WireWriter();
/** Its records are empty. Their revision is that of the last change of a policy that relays must confirm. */
const confirmScope = 'confirm';

/** The scope of a record is its kind. The changes of the table are the history of the policies. */
export const policyTable: Table<PolicyCommand, PolicyResult> = {
  name: policyTableName,
  commands: commandShape,
  results: resultShape,
  isFollowed: (scope) => scope !== confirmScope,
  changesMax: 1_000,
  changeBytesMax: () => 4 * 1024 * 1024,
  onlyRemoves: (command) => command.kind === 'forget-route' || isEmptyPolicy(command.policy),
  apply: (turn, command) => {
    if (command.kind === 'forget-route') return { existed: forgetRoute(turn, command) };
    if (command.kind === 'set') return { existed: set(turn, command, command.policy) };
    const isExpected = (policyOf(turn, command.policy.kind, command)?.revision ?? 0) === command.revision;
    if (isExpected) set(turn, command, command.policy);
    return { existed: isExpected };
  },
};

export function encodePolicyCommand(command: PolicyCommand): Uint8Array {
  return encoded(commandShape, command);
}

export function decodePolicyResult(result: Uint8Array): PolicyResult {
  return decodeStrictly('result of a policy', result, (reader) => resultShape.read(reader));
}

export function isEmptyPolicy(policy: Policy): boolean {
  if (policy.kind === 'fail-open' || policy.kind === 'zones') return policy.mode === 0;
  if (policy.kind === 'warm-up') return policy.durationMs === 0;
  if (policy.kind === 'tls') return policy.trust === '';
  if (policy.kind === 'callers') return policy.identity === '';
  if (policy.kind === 'trust') return policy.roots.length === 0;
  if (policy.kind === 'route') return policy.shares.length === 0;
  return (policy.kind === 'remote' ? policy.servers : policy.clusters).length === 0;
}

/** The fallback of a service, or else that of its namespace. */
export function fallbackOf(table: TableReader, name: ServiceName): FallbackPolicy | undefined {
  if (table.count('fallback') === 0) return undefined;
  return (policyOf(table, 'fallback', name) ?? policyOf(table, 'fallback', { ...name, service: allServices }))?.policy;
}

/** The fail-open policy of a service, or else that of its namespace, or else the default. */
export function failOpenOf(table: TableReader, { namespace, service }: ServiceName): FailOpen {
  if (table.count('fail-open') === 0) return defaultFailOpen;
  const own = policyOf(table, 'fail-open', { namespace, service });
  const record = own ?? policyOf(table, 'fail-open', { namespace, service: allServices });
  const mode = record && failOpenModes[record.policy.mode - 1];
  return mode === undefined ? defaultFailOpen : { mode, isExplicit: own !== undefined };
}

export function zonesOf(table: TableReader, name: ServiceName): ZoneMode {
  return zoneModes[(table.count('zones') > 0 && policyOf(table, 'zones', name)?.policy.mode) || 0] ?? 'prefer';
}

/** The duration of a service's warm-up; 0: it has none. Hot path: runs for every registration. */
export function warmUpMsOf(table: TableReader, name: ServiceName): number {
  return (table.count('warm-up') > 0 && policyOf(table, 'warm-up', name)?.policy.durationMs) || 0;
}

export function callerRuleOf(table: TableReader, name: ServiceName): CallersPolicy | undefined {
  return table.count('callers') === 0 ? undefined : policyOf(table, 'callers', name)?.policy;
}

/** The last change that has withdrawn callers from a rule, or has added or removed a root. 0: there is no policy. */
export function revisionToConfirm(table: TableReader, kind: 'callers' | 'trust', name: ServiceName): number {
  // Of a policy from a lower feature level, only the last change is known.
  return (table.get(confirmScope, idOf(name)) ?? table.get(kind, idOf(name)))?.modifyRevision ?? 0;
}

/** The policies that change routing answers without changing an instance. */
const answerKinds = ['fail-open', 'warm-up', 'zones', 'callers'] as const satisfies readonly Policy['kind'][];

/** None of `answerKinds` has changed after this revision. It never decreases. */
export function answerPoliciesChangedAt(table: TableHistory): number {
  let revision = 0;
  for (const kind of answerKinds) if (table.changedAt(kind) > revision) revision = table.changedAt(kind);
  return revision || table.floor;
}

type OfKind<Kind> = PolicyRecord<Extract<Policy, { readonly kind: Kind }>>;

/** The policy of a service that is in force. */
export function policyOf<Kind extends Policy['kind']>(
  table: TableReader,
  kind: Kind,
  name: ServiceName,
): OfKind<Kind> | undefined {
  const found = table.get(kind, idOf(name));
  const record = found && recordOf(found.id, found.value, found.modifyRevision);
  return record === undefined || isEmptyPolicy(record.policy) ? undefined : (record as OfKind<Kind>);
}

/** Yields policies ordered by service. Removed routes appear as empty until their marks are gone. */
export function* policiesOf<Kind extends Policy['kind']>(table: TableReader, kind: Kind): Generator<OfKind<Kind>> {
  for (const { id, modifyRevision, value } of table.records(kind)) {
    yield recordOf(id, value, modifyRevision) as OfKind<Kind>;
  }
}

/** The retained policy changes of a service, newest first. Removals appear as empty policies. */
export function policyHistory(table: TableHistory, name: ServiceName): PolicyRecord[] {
  const id = idOf(name);
  const ofKind = (kind: Policy['kind']): PolicyRecord[] => {
    const changes = [...table.changes(kind, table.floor, Number.MAX_SAFE_INTEGER)].filter((each) => each.id === id);
    const records = changes.flatMap(({ after, revision }) => (after ? [recordOf(id, after, revision)] : []));
    // A policy may be older than the history, as after a restore. Once it is replaced, its revision is unknown.
    const [first] = changes;
    const oldest = first ? first.before && recordOf(id, first.before, 0) : policyOf(table, kind, name);
    return oldest === undefined || isEmptyPolicy(oldest.policy) ? records : [oldest, ...records];
  };
  const placeOf = ({ revision }: PolicyRecord): number => (revision > table.floor ? revision : 0);
  return policyKinds.flatMap(ofKind).sort((a, b) => placeOf(b) - placeOf(a) || b.timeMs - a.timeMs);
}

/** The changes of all policies after a revision, oldest first. Removals appear as empty policies. */
export function* policyChanges(table: TableHistory, since: number): Generator<PolicyRecord> {
  for (const { after, id, revision } of table.changes(undefined, since, Infinity))
    if (after !== undefined) yield recordOf(id, after, revision);
}

/** The route that the change of this revision has replaced, while the history has that change. */
export function routeBefore(table: TableHistory, name: ServiceName, revision: number): RoutePolicy | undefined {
  const [change] = revision > table.floor ? table.changes('route', revision - 1, revision) : [];
  const policy = change?.id === idOf(name) && change.before ? recordOf(change.id, change.before, 0).policy : undefined;
  return policy?.kind === 'route' ? policy : undefined;
}

/** The instance's share of its service's route, as rollcall.v1.RouteMark. Undefined without a route. */
export function routeMarkFor(table: TableReader, name: ServiceName, spec: Uint8Array): Uint8Array | undefined {
  return routeMarkIn(sharesOf(table, name), spec);
}

/** Of a service's route; undefined: it has none. Hot path: runs for every registration. */
export function sharesOf(table: TableReader, name: ServiceName): readonly VersionShare[] | undefined {
  return table.count('route') === 0 ? undefined : policyOf(table, 'route', name)?.policy.shares;
}

export function routeMarkIn(shares: readonly VersionShare[] | undefined, spec: Uint8Array): Uint8Array | undefined {
  if (shares === undefined) return undefined;
  const { version } = versionAndZoneOf(spec);
  const own = shares.find((share) => share.version === version);
  const rest = shares.reduce((left, { percent }) => (percent < left ? left - percent : 0), 100);
  return writer
    .uint(1, own?.percent ?? rest)
    .bool(2, own !== undefined)
    .finish();
}

function set(turn: TableTurn, name: ServiceName, policy: Policy): boolean {
  const before = policyOf(turn, policy.kind, name)?.policy;
  const existed = before !== undefined;
  const isRemoval = isEmptyPolicy(policy);
  if (isRemoval && !existed) return false;
  const { actor: identity, reason } = turn.author;
  // A removal is also written as a put, so that the history records its author.
  turn.put(policy.kind, idOf(name), encoded(recordShape, { policy, identity, reason, timeMs: turn.wallMs }), '');
  if (isRemoval && policy.kind !== 'route') turn.remove(policy.kind, idOf(name), '');
  if ((policy.kind === 'callers' || policy.kind === 'trust') && turn.allows('run-records')) {
    const isMarked = turn.get(confirmScope, idOf(name)) !== undefined;
    if (!isRemoval && (!isMarked || needsConfirmation(before, policy)))
      turn.put(confirmScope, idOf(name), new Uint8Array(0), '');
    if (isRemoval && isMarked) turn.remove(confirmScope, idOf(name), '');
  }
  return existed;
}

/** Part of the format. Relays ignore a restored policy, so the change that confirms it is new to them as a whole. */
function needsConfirmation(before: Policy | undefined, after: CallersPolicy | TrustPolicy): boolean {
  const lacksSome = (list: readonly string[], items: readonly string[]): boolean =>
    new Set([...list, ...items]).size > new Set(list).size;
  if (before?.kind === 'callers' && after.kind === 'callers' && before.clusterId === after.clusterId)
    return before.mode !== after.mode || lacksSome(after.callers, before.callers);
  if (before?.kind === 'trust' && after.kind === 'trust' && before.clusterId === after.clusterId)
    return lacksSome(after.roots, before.roots) || lacksSome(before.roots, after.roots);
  return true;
}

function forgetRoute(turn: TableTurn, name: ServiceName): boolean {
  const isEmpty = turn.get('route', idOf(name)) !== undefined && policyOf(turn, 'route', name) === undefined;
  if (isEmpty) turn.remove('route', idOf(name), '');
  return isEmpty;
}

function idOf({ namespace, service }: ServiceName): string {
  return `${namespace}/${service}`;
}

function recordOf(id: string, value: Uint8Array, revision: number): PolicyRecord {
  const [namespace = '', service = ''] = id.split('/', 2);
  const stored = decodeStrictly('record of a policy', value, (reader) => recordShape.read(reader));
  return { namespace, service, ...stored, revision };
}
