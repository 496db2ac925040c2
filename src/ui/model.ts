// Converts API responses for display.
import type { Choosable } from '../base/instances/callable-set.ts';
import { originOf } from '../base/instances/copy-marks.ts';
import { sourceFields } from '../base/instances/registration-source.ts';
import { formatAge } from '../base/text/duration.ts';
import { drainText } from '../format/callable-text.ts';
import { quoteIfNeeded } from '../format/shell-quote.ts';
import { failureText } from '../client/traffic/failure-text.ts';
import type { FallbackReport } from '../client/traffic/remote-types.ts';
import type { CheckFailure, Drain, DrainSelector } from '../client/traffic/traffic-types.ts';

export interface ServiceCount {
  readonly namespace: string;
  readonly service: string;
  readonly registered: number;
  readonly callable: number;
  readonly degraded: boolean;
}

interface DrainJson {
  readonly selector?: {
    readonly id?: string;
    readonly version?: string;
    readonly zone?: string;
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
    readonly id?: string;
    readonly endpoints?: readonly EndpointJson[];
    readonly version?: string;
    readonly weight?: number;
    readonly tags?: readonly string[];
    readonly metadata?: Readonly<Record<string, string>>;
    readonly locality?: { readonly zone?: string; readonly region?: string };
    readonly status?: string;
    readonly consul?: string;
    readonly check?: { readonly kind?: string };
  };
  readonly meta?: {
    readonly incarnation?: string;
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
}

export interface Instance {
  readonly id: string;
  readonly address: string;
  readonly version: string;
  readonly zone: string;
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
  readonly key: { readonly id: string };
  readonly instance?: InstanceJson;
  readonly cause?: string;
  readonly reason?: string;
  readonly timeMs?: string;
  readonly identity?: string;
  readonly origin?: string;
}

export interface ReportJson {
  readonly instance: InstanceJson;
  readonly lease?: { readonly ttlMs: string; readonly ageMs: string };
  readonly checks: readonly { member: string; ageMs: string; failure: string; refused: string }[];
}

export interface ExplainJson {
  readonly known: boolean;
  readonly degraded: boolean;
  readonly drains: readonly DrainJson[];
  readonly fallback?: FallbackReport | null;
  readonly instances: readonly ReportJson[];
}

/** `CHECK_FAILURE_TIMEOUT` as `timeout`; '' if unspecified. */
function wordOf(value: string | undefined, prefix: string): string {
  const word = (value ?? '').replace(prefix, '').toLowerCase();
  return word === 'unspecified' ? '' : word;
}

export function instanceOf(json: InstanceJson): Instance {
  const { spec = {}, condition = {} } = json;
  const { endpoints = [], id = '', locality, metadata = {}, tags = [], version = '' } = spec;
  const address = endpoints[0] === undefined ? '' : addressOf(endpoints[0]);
  const zone = locality?.zone ?? '';
  const isUp = ['', 'up'].includes(wordOf(spec.status, 'INSTANCE_STATUS_'));
  const isCallable = isUp && condition.drain === undefined && wordOf(condition.failure, 'CHECK_FAILURE_') === '';
  const pairs = Object.entries(metadata).map((pair) => pair.join('='));
  const words = [id, address, version, zone, ...tags, ...pairs].join(' ').toLowerCase();
  const order = id.replace(/\d+/g, (digits) => digits.padStart(20, '0'));
  return { id, address, version, zone, isCallable, json, words, order };
}

/** Extracts the fields that determine an instance's share of traffic. */
export function choosableOf({ id, json, version, zone }: Instance): Choosable {
  const { condition = {}, meta = {}, route, spec = {} } = json;
  const failure = Number(wordOf(condition.failure, 'CHECK_FAILURE_') !== '');
  const isUp = ['', 'up'].includes(wordOf(spec.status, 'INSTANCE_STATUS_'));
  const mark = route && { percent: route.percent ?? 0, named: route.named ?? false };
  const drained = !isUp || condition.drain !== undefined;
  const { consul = '', endpoints: [{ address = '', port = 0 } = {}] = [], metadata = {}, weight = 100 } = spec;
  const source = sourceFields({
    consul,
    weight,
    isCopy: originOf(metadata) !== undefined,
    leaseId: Number(meta.leaseId ?? 0),
  });
  const incarnation = Number(meta.incarnation ?? 0);
  return { id, version, zone, address, port, incarnation, status: 0, failure, drained, route: mark, ...source };
}

export function addressOf({ address = '', port = 0 }: EndpointJson): string {
  // Some services have registered no port.
  return `${address.includes(':') ? `[${address}]` : address}${port === 0 ? '' : `:${port}`}`;
}

export function selectorOf({ selector = {} }: DrainJson): DrainSelector {
  const { id = '', version = '', zone = '' } = selector;
  if (id !== '') return { id };
  if (version !== '') return { version };
  return zone === '' ? { all: true } : { zone };
}

export function drainOf(json: DrainJson): Drain {
  const { expiresMs = '0', identity = '', reason = '', timeMs = '0' } = json;
  return { selector: selectorOf(json), reason, identity, timeMs: Number(timeMs), expiresMs: Number(expiresMs) };
}

/** Returns the reasons why an instance is not callable; empty if it is. */
export function reasonsOf({ condition = {}, spec = {} }: InstanceJson, nowMs: number): string[] {
  const status = wordOf(spec.status, 'INSTANCE_STATUS_');
  const failure = wordOf(condition.failure, 'CHECK_FAILURE_');
  const since = formatAge(Math.max(0, nowMs - Number(condition.failingSinceMs ?? 0)));
  return [
    ...(['', 'up'].includes(status) ? [] : [`says that it is ${status}`]),
    ...(condition.drain === undefined ? [] : [drainText(drainOf(condition.drain), nowMs)]),
    ...(failure === '' ? [] : [`check fails for ${since}: ${failureOf(failure)}`]),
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
export function changeText({ cause, instance, kind, reason = '' }: ChangeJson): string {
  const what = wordOf(kind, 'CHANGE_KIND_');
  if (what === 'removed') return textOf(wordOf(cause, 'REMOVAL_CAUSE_').replace('_', ' ') || what, reason);
  const { condition = {}, spec = {} } = instance ?? {};
  const status = wordOf(spec.status, 'INSTANCE_STATUS_') || 'up';
  const failure = wordOf(condition.failure, 'CHECK_FAILURE_');
  const state = [
    ...(status === 'up' ? [] : [`says that it is ${status}`]),
    ...(condition.drain === undefined ? [] : ['drained']),
    ...(failure === '' ? [] : [`check fails, ${failureOf(failure)}`]),
  ];
  if (what === 'updated' && state.length === 0) return textOf('can be called', reason);
  return textOf(...(what === 'updated' ? state : [what, ...state]), reason);
}

function textOf(...parts: readonly string[]): string {
  return parts.filter((each) => each !== '').join(': ');
}

/** Returns a service's severity level; 0 is healthy. */
export function severityOf({ callable, registered }: ServiceCount): number {
  if (registered === 0) return 2;
  if (callable === 0) return 3;
  return callable < registered ? 1 : 0;
}

export function countText({ callable, registered }: ServiceCount): string {
  if (registered === 0) return 'no instance is registered';
  if (registered === 1 && callable === 1) return 'its only instance can be called';
  return callable === registered ? `all ${registered} can be called` : `${callable} of ${registered} can be called`;
}

/** Builds the equivalent CLI command, quoted for a shell. */
export function commandOf(words: readonly string[], namespace: string): string {
  const all = ['rollcall', ...words, ...(namespace === 'default' ? [] : ['--namespace', namespace])];
  return all.map(quoteIfNeeded).join(' ');
}

export function selectorWords(selector: DrainSelector): readonly string[] {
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
  readonly secret?: boolean;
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
    const text = new TextDecoder('utf-8', { fatal: true }).decode(bytesOf(entry));
    return text.includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}
