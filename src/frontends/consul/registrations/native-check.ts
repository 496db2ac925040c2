import { quoted } from '../../../domain/limits/field-checks.ts';
import { isIP } from 'node:net';
import { unescape as percentDecoded } from 'node:querystring';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { isOwnHeader, isVisible } from '../../../registry/health/request-text.ts';
import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';

export type NativeCheck = rollcall.v1.HealthCheck.$Properties;

export interface CheckedEndpoint {
  readonly address: string;
  readonly port: number;
}

/** The native form of a check definition. Members always connect to the instance's address. */
export interface Translated {
  /** Empty if the definition selects none. */
  readonly type: string;
  /** Undefined for a type that members do not run. */
  readonly native?: NativeCheck;
  /** The host that the definition names, unless it is the instance's address. */
  readonly otherHost?: string;
  /** The Host header of the definition. */
  readonly authority?: string | undefined;
}

const { CheckKind } = rollcall.v1;
/** Consul's default. */
export const timeoutMsDefault = 10_000;
/** Check types that members do not run, by the field that selects each. */
const otherKinds = {
  DockerContainerID: 'docker',
  Script: 'script',
  Args: 'script',
  ScriptArgs: 'script',
  UDP: 'udp',
  H2PING: 'h2ping',
  OSService: 'os_service',
} as const;

/** @throws BadRequest */
export function translatedCheck(fields: Fields, endpoint: CheckedEndpoint): Translated {
  const ttlMs = fields.durationMs('TTL') ?? 0;
  if (ttlMs > 0) return { type: 'ttl', native: { kind: CheckKind.CHECK_KIND_TTL, intervalMs: withinInterval(ttlMs) } };
  if (fields.text('HTTP') !== '') return httpCheck(fields, endpoint);
  if (fields.text('GRPC') !== '') {
    const [target = '', ...names] = fields.text('GRPC').split('/');
    const { otherHost, port } = targetOf(target, endpoint, 'GRPC');
    const request = { host: isIP(otherHost) === 6 ? '' : otherHost, port, grpcService: names.join('/') };
    const tls = tlsOf(fields, fields.flag('GRPCUseTLS'));
    return {
      type: 'grpc',
      otherHost,
      native: { kind: CheckKind.CHECK_KIND_GRPC, ...times(fields), ...request, ...tls },
    };
  }
  if (fields.text('TCP') !== '') {
    const { otherHost, port } = targetOf(fields.text('TCP'), endpoint, 'TCP');
    return { type: 'tcp', otherHost, native: { kind: CheckKind.CHECK_KIND_TCP, ...times(fields), port } };
  }
  if (fields.has('AliasService')) return { type: 'alias' };
  if (fields.has('AliasNode')) return { type: 'alias', native: { kind: CheckKind.CHECK_KIND_HOST } };
  return { type: Object.entries(otherKinds).find(([field]) => fields.has(field))?.[1] ?? '' };
}

function httpCheck(fields: Fields, endpoint: CheckedEndpoint): Translated {
  const text = fields.text('HTTP');
  // Go reads `http://:8080` as this machine.
  const url = URL.parse(text.replace(/^(https?:\/\/)(?=:\d+(?:[/?]|$))/, '$1[::]'));
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new BadRequest(`Invalid check: HTTP is ${quoted(text)}, must be a URL of http or https`);
  }
  const tls = url.protocol === 'https:';
  const { otherHost, port } = targetOf(`${url.hostname}:${url.port || (tls ? 443 : 80)}`, endpoint, 'HTTP');
  const headers = headersOf(fields, url);
  const authority = headers.find(({ name }) => name.toLowerCase() === 'host')?.value || undefined;
  if (!isVisible(authority ?? ''))
    throw new BadRequest('Invalid check: Header.Host must be a host with an optional port');
  const native = {
    kind: CheckKind.CHECK_KIND_HTTP,
    ...times(fields),
    path: `${url.pathname}${url.search}`,
    host: authority === undefined ? otherHost : otherHostOf(authority.replace(/:\d+$/, ''), endpoint),
    port,
    method: fields.text('Method'),
    headers: headers.filter(({ name }) => !isOwnHeader(name)),
    body: fields.text('Body'),
    ...tlsOf(fields, tls),
  };
  return { type: 'http', native, otherHost, authority };
}

/** Credentials in the URL become a header, which only those who may register the service can read. */
function headersOf(fields: Fields, { password, username }: URL): readonly { name: string; value: string }[] {
  const headers = fields.entries('Header').flatMap(([name, values]) => {
    if (!Array.isArray(values) || values.some((value) => typeof value === 'object' && value !== null)) {
      throw new BadRequest(`Request decode failed: Header.${name} must be a list of strings`);
    }
    return values.map((value) => ({ name, value: String(value) }));
  });
  if (username + password === '' || headers.some(({ name }) => name.toLowerCase() === 'authorization')) return headers;
  const credentials = Buffer.from(percentDecoded(`${username}:${password}`)).toString('base64');
  return [...headers, { name: 'Authorization', value: `Basic ${credentials}` }];
}

function targetOf(target: string, endpoint: CheckedEndpoint, field: string): { otherHost: string; port: number } {
  const [, host = '', port = ''] = /^(.*):(\d{1,5})$/.exec(target) ?? [];
  if (port === '') throw new BadRequest(`Invalid check: ${field} is ${quoted(target)}, must be host:port`);
  return { otherHost: otherHostOf(host, endpoint), port: Number(port) === endpoint.port ? 0 : Number(port) };
}

/** Empty for the instance's address, and for a wildcard, which programs copy from their listener. */
function otherHostOf(host: string, { address }: CheckedEndpoint): string {
  const name = host.replace(/^\[(.*)\]$/, '$1');
  return [address.toLowerCase(), '0.0.0.0', '::'].includes(name.toLowerCase()) ? '' : name;
}

function tlsOf(fields: Fields, tls: boolean): Pick<NativeCheck, 'tls' | 'tlsName'> {
  return tls ? { tls, tlsName: fields.text('TLSServerName') } : {};
}

function times(fields: Fields): Pick<NativeCheck, 'intervalMs' | 'timeoutMs' | 'rise' | 'fall'> {
  const interval = fields.durationMs('Interval');
  if (interval === undefined || interval === 0) throw new BadRequest('Invalid check: Interval must be > 0');
  const intervalMs = withinInterval(interval);
  const timeoutMs = fields.durationMs('Timeout') || timeoutMsDefault;
  return {
    intervalMs,
    timeoutMs: within(apiLimits.checkTimeoutMsMin, timeoutMs, Math.min(apiLimits.checkTimeoutMsMax, intervalMs)),
    rise: within(0, fields.whole('SuccessBeforePassing'), apiLimits.checkCountMax),
    fall: within(0, fields.whole('FailuresBeforeCritical'), apiLimits.checkCountMax),
  };
}

function withinInterval(ms: number): number {
  return within(apiLimits.checkIntervalMsMin, ms, apiLimits.checkIntervalMsMax);
}

export function within(min: number, value: number, max: number): number {
  return Math.ceil(Math.max(min, Math.min(value, max)));
}
