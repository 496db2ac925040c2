// Converts API responses for display.
import { type Choosable, sinceRestore } from '../../domain/routing/callable-set.ts';
import { originOf } from '../../domain/instances/copy-marks.ts';
import type { HealthCounts, ServiceDetails } from '../../domain/instances/health-counts.ts';
import { downReasonKey, hostKey, hostName } from '../../domain/instances/host.ts';
import { sourceFields, statusCause } from '../../domain/instances/registration-source.ts';
import { formatAge } from '../../base/text/duration.ts';
import { drainText } from '../../format/callable-text.ts';
import { aspectText } from '../../format/change-text.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { failureText } from '../../client/traffic/failure-text.ts';
import type { FallbackReport } from '../../client/traffic/remote-types.ts';
import type { CheckFailure, Drain, DrainScope } from '../../client/traffic/traffic-types.ts';
import { checksReason } from '../../domain/released-texts.ts';

export interface Names {
  readonly namespace: string;
  readonly service: string;
}

export interface ServiceCount extends Names, HealthCounts, ServiceDetails {
  readonly degraded: boolean;
}

export interface HostJson extends HealthCounts {
  readonly host: string;
  readonly zone: string;
  readonly services: number;
  readonly missing?: number;
  readonly drain?: DrainJson | null;
}

export interface HostsJson {
  readonly hosts: readonly HostJson[];
  readonly total: number;
  readonly zones: readonly (HealthCounts & {
    readonly zone: string;
    readonly hosts: number;
    readonly drain?: DrainJson | null;
  })[];
}

export interface SearchJson {
  readonly services: readonly (Names & {
    readonly instances: number;
    readonly missing?: number;
    readonly otherCallable: number;
  })[];
  readonly instances: readonly InstanceJson[];
  readonly canDrainHost?: boolean;
  readonly canDrainZone?: boolean;
}

export interface CheckJson {
  readonly kind?: string;
  readonly endpoint?: string;
  readonly method?: string;
  readonly path?: string;
  readonly grpcService?: string;
  readonly tls?: boolean;
  readonly port?: number;
  readonly intervalMs?: number;
  readonly timeoutMs?: number;
}

export interface DrainJson {
  readonly allServices?: boolean;
  readonly exemptServices?: readonly string[];
  readonly selector?: {
    readonly id?: string;
    readonly version?: string;
    readonly zone?: string;
    readonly host?: string;
    readonly all?: boolean;
  };
  readonly reason?: string;
  readonly identity?: string;
  readonly timeMs?: string;
  readonly expiresMs?: string;
}

export interface EndpointJson {
  readonly name?: string;
  readonly protocol?: string;
  readonly address?: string;
  readonly port?: number;
}

/** `rollcall.v1.InstanceView`. Streams omit empty fields. */
export interface InstanceJson {
  readonly spec?: {
    readonly namespace?: string;
    readonly service?: string;
    readonly id?: string;
    readonly endpoints?: readonly EndpointJson[];
    readonly version?: string;
    readonly weight?: number;
    readonly tags?: readonly string[];
    readonly metadata?: Readonly<Record<string, string>>;
    readonly locality?: { readonly zone?: string; readonly region?: string };
    readonly status?: string;
    readonly consul?: string;
    readonly check?: CheckJson;
    readonly moreChecks?: readonly CheckJson[];
  };
  readonly meta?: {
    readonly incarnation?: string;
    readonly createRevision?: string;
    readonly createTimeMs?: string;
    readonly modifyTimeMs?: string;
    readonly leaseId?: string;
  };
  readonly condition?: {
    readonly failure?: string;
    readonly failingSinceMs?: string;
    readonly drain?: DrainJson;
  };
  readonly elsewhere?: { readonly stale?: boolean };
  readonly route?: { readonly percent?: number; readonly named?: boolean };
  readonly warmUp?: { readonly percent?: number };
}

export interface Instance extends Names {
  readonly id: string;
  readonly address: string;
  readonly version: string;
  readonly zone: string;
  readonly host: string;
  readonly state: 'drained' | 'failing' | 'healthy' | 'starting' | 'stopping';
  readonly isCallable: boolean;
  readonly json: InstanceJson;
  /** The text that the filter searches. */
  readonly words: string;
  /** Puts `web-2` before `web-10`. */
  readonly order: string;
}

export interface ChangeJson {
  readonly revision: string;
  readonly kind: string;
  readonly key: Names & { readonly id: string };
  readonly removedInstance?: InstanceJson;
  readonly instance?: InstanceJson;
  readonly cause?: string;
  readonly reason?: string;
  readonly timeMs?: string;
  readonly identity?: string;
  readonly origin?: string;
  readonly aspect?: string;
}

/** A change of a policy or a setting. */
interface ServiceChangeJson
  extends Names,
    Readonly<Record<'detail' | 'identity' | 'key' | 'kind' | 'reason' | 'revision' | 'timeMs', string>> {
  readonly removed: boolean;
}

export interface ChangesJson {
  readonly changes: readonly ChangeJson[];
  readonly serviceChanges: readonly ServiceChangeJson[];
}

export type TimelineEntry = ChangeJson | ServiceChangeJson;

/** The latest first. */
export function timelineOf(pages: readonly ChangesJson[]): TimelineEntry[] {
  return pages
    .flatMap(({ changes, serviceChanges }) => [...changes, ...serviceChanges])
    .sort((a, b) => Number(b.revision) - Number(a.revision));
}

export interface ReportJson {
  readonly instance: InstanceJson;
  readonly lease?: { readonly ttlMs: string; readonly ageMs: string };
  readonly checks: readonly { member: string; ageMs: string; failure: string; refused: string; httpStatus: number }[];
}

export interface ExplainJson {
  readonly known: boolean;
  readonly degraded: boolean;
  readonly drains: readonly DrainJson[];
  readonly expiry?: { readonly expired: number; readonly missing: number } | null;
  readonly fallback?: FallbackReport | null;
  readonly instances: readonly ReportJson[];
}

/** `CHECK_FAILURE_TIMEOUT` as `timeout`; '' if unspecified. */
export function wordOf(value: string | undefined, prefix: string): string {
  const word = (value ?? '').replace(prefix, '').toLowerCase();
  return word === 'unspecified' ? '' : word;
}

export function instanceOf(json: InstanceJson): Instance {
  const { spec = {} } = json;
  const { endpoints = [], id = '', locality, metadata = {}, tags = [], version = '' } = spec;
  const address = endpoints[0] === undefined ? '' : addressOf(endpoints[0]);
  const zone = locality?.zone ?? '';
  const host = hostName(endpoints[0]?.address ?? '', metadata[hostKey]);
  const state = stateOf(json);
  const pairs = Object.entries(metadata).map((pair) => pair.join('='));
  const words = [id, address, version, zone, ...tags, ...pairs].join(' ').toLowerCase();
  const order = id.replace(/\d+/g, (digits) => digits.padStart(20, '0'));
  const names = { namespace: spec.namespace || 'default', service: spec.service ?? '' };
  return { id, address, host, version, zone, state, isCallable: state === 'healthy', json, words, order, ...names };
}

/** A drain wins over a failure, as in the members' counts. */
function stateOf({ condition = {}, spec = {} }: InstanceJson): Instance['state'] {
  const status = wordOf(spec.status, 'INSTANCE_STATUS_') || 'up';
  if (condition.drain !== undefined) return 'drained';
  const failure = wordOf(condition.failure, 'CHECK_FAILURE_');
  if (status === 'down' || !['', 'pending'].includes(failure)) return 'failing';
  if (status === 'up') return failure === '' ? 'healthy' : 'starting';
  return status === 'starting' ? status : 'stopping';
}

/** Extracts the fields that determine an instance's share of traffic. */
export function choosableOf({ id, json, version, zone }: Instance, restoredAt: number | undefined): Choosable {
  const { condition = {}, meta = {}, route, spec = {} } = json;
  const failure = Number(wordOf(condition.failure, 'CHECK_FAILURE_') !== '');
  const isUp = ['', 'up'].includes(wordOf(spec.status, 'INSTANCE_STATUS_'));
  const mark = route && { percent: route.percent ?? 0, named: route.named ?? false };
  const drained = !isUp || condition.drain !== undefined;
  const { consul = '', endpoints: [{ address = '', port = 0 } = {}] = [], metadata = {}, weight = 100 } = spec;
  const [incarnation, leaseId] = [Number(meta.incarnation ?? 0), Number(meta.leaseId ?? 0)];
  const source = {
    ...sourceFields({ consul, weight, isCopy: originOf(metadata) !== undefined, leaseId }),
    sinceRestore: sinceRestore({ createRevision: Number(meta.createRevision ?? 0), incarnation, leaseId }, restoredAt),
  };
  return { id, version, zone, address, port, incarnation, status: 0, failure, drained, route: mark, ...source };
}

export function addressOf({ address = '', port = 0 }: EndpointJson): string {
  // Some services have registered no port.
  return `${address.includes(':') ? `[${address}]` : address}${port === 0 ? '' : `:${port}`}`;
}

export function selectorOf({ selector = {} }: DrainJson): DrainScope {
  const { host = '', id = '', version = '', zone = '' } = selector;
  if (host !== '') return { host };
  if (id !== '') return { id };
  if (version !== '') return { version };
  return zone === '' ? { all: true } : { zone };
}

export function drainOf(json: DrainJson): Drain {
  const { exemptServices = [], expiresMs = '0', identity = '', reason = '', timeMs = '0' } = json;
  return { reason, identity, timeMs: Number(timeMs), expiresMs: Number(expiresMs), exemptServices };
}

/** Returns the reasons why an instance is not callable; empty if it is. */
export function reasonsOf({ condition = {}, spec = {} }: InstanceJson, nowMs: number): string[] {
  const status = wordOf(spec.status, 'INSTANCE_STATUS_');
  const failure = wordOf(condition.failure, 'CHECK_FAILURE_');
  const since = formatAge(Math.max(0, nowMs - Number(condition.failingSinceMs ?? 0)));
  const reported = textOf(`reports that it is ${status}`, spec.metadata?.[downReasonKey] ?? '');
  return [
    ...(['', 'up'].includes(status) ? [] : [statusCause(status, spec.consul) ?? reported]),
    ...(condition.drain === undefined ? [] : [drainText(drainOf(condition.drain), nowMs)]),
    ...(failure === ''
      ? []
      : [failure === 'pending' ? failureOf(failure) : `check fails for ${since}: ${failureOf(failure)}`]),
  ];
}

/** Describes a check's failure; undefined if it passes. */
export function checkFailureText(failure: string): string | undefined {
  const word = wordOf(failure, 'CHECK_FAILURE_');
  return word === '' ? undefined : failureOf(word);
}

function failureOf(word: string): string {
  return failureText(word as CheckFailure) ?? failureText('unrecognised');
}

/** Describes a change, such as `lease expired`. */
export function changeText({ aspect, cause, instance, kind, reason: given = '' }: ChangeJson): string {
  // The members' own reason only repeats the change.
  const reason = given === checksReason ? '' : given;
  const what = wordOf(kind, 'CHANGE_KIND_');
  if (what === 'removed') return textOf(wordOf(cause, 'REMOVAL_CAUSE_').replace('_', ' ') || what, reason);
  const { condition = {}, spec = {} } = instance ?? {};
  const status = wordOf(spec.status, 'INSTANCE_STATUS_') || 'up';
  const failure = wordOf(condition.failure, 'CHECK_FAILURE_');
  const state = [
    ...(status === 'up' ? [] : [`reports that it is ${status}`]),
    ...(condition.drain === undefined ? [] : ['drained']),
    ...(failure === '' ? [] : [failure === 'pending' ? failureOf(failure) : `check fails: ${failureOf(failure)}`]),
  ];
  const planned = aspectText(aspect, condition.drain !== undefined);
  if (planned !== undefined) return textOf(planned, ...state, reason);
  if (what === 'updated' && state.length === 0) return textOf('healthy', reason);
  return textOf(...(what === 'updated' ? state : [what, ...state]), reason);
}

function textOf(...parts: readonly string[]): string {
  return parts.filter((each) => each !== '').join(': ');
}

export function nameOf({ namespace, service }: Names): string {
  return namespace === 'default' ? service : `${namespace}/${service}`;
}

export function targetOf({ namespace, service }: Names): string {
  return `${namespace}/${service}`;
}

export function countsOf(instances: readonly Instance[]): HealthCounts {
  const count = (state: Instance['state']): number => instances.filter((each) => each.state === state).length;
  return {
    registered: instances.length,
    callable: count('healthy'),
    failing: count('failing'),
    drained: count('drained'),
  };
}

/** Builds the equivalent CLI command, quoted for a shell. */
export function commandOf(words: readonly string[], namespace: string = 'default'): string {
  const scope = namespace === 'default' ? [] : ['--namespace', namespace];
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const all = ['rollcall', ...words.toSpliced(end, 0, ...scope)];
  return all.map(quoteIfNeeded).join(' ');
}

export function selectorWords(selector: DrainScope): readonly string[] {
  const [[name, value] = ['', '']] = Object.entries(selector) as [string, string | true][];
  return value === true ? [`--${name}`] : [`--${name}`, value];
}

/** `rollcall.v1.ConfigEntry`. Streams omit empty fields. */
export interface ConfigJson {
  readonly key: string;
  /** Base64. */
  readonly value?: string;
  readonly flags?: string;
  readonly version: string;
  readonly modifyRevision?: string;
  readonly secret?: boolean;
  /** The user may not see the value. */
  readonly withheld?: boolean;
  readonly deleted?: boolean;
  readonly identity?: string;
  readonly timeMs: string;
  readonly reason?: string;
}

export function base64Of(text: string): string {
  return btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''));
}

export function bytesOf({ value = '' }: ConfigJson): Uint8Array {
  return Uint8Array.from(atob(value), (character) => character.charCodeAt(0));
}

/** Returns undefined for a binary value. */
export function valueOf(entry: ConfigJson): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytesOf(entry));
    return text.includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}
