import { isIPv6 } from 'node:net';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import { rollcall } from '../../../gen/rollcall.js';
import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import type { Status, StoredCheck } from './consul-fields.ts';

export type NativeCheck = rollcall.v1.HealthCheck.$Properties;

/** A client's check definition, with the native check that members run for it. */
export interface DefinedCheck {
  readonly written: StoredCheck;
  /** Undefined: only the owner changes its status. */
  readonly native: NativeCheck | undefined;
}

export interface CheckedService {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly port: number;
}

const { CheckKind } = rollcall.v1;
/** Consul's default. */
const timeoutMsDefault = 10_000;
/** Consul registrations never expire, and many clients never deregister dead instances. */
export const removeAfterMsDefault = 72 * 3_600_000;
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
const instead = 'use HTTP, TCP, GRPC or TTL, or report by check/pass';
const statuses: readonly string[] = ['passing', 'warning', 'critical'] satisfies readonly Status[];

/** @throws BadRequest for an invalid status. */
export function checkedStatus(text: string): Status {
  if (!statuses.includes(text)) {
    throw new BadRequest(`Invalid check status ${JSON.stringify(text)}: use "passing", "warning" or "critical"`);
  }
  return text as Status;
}

/**
 * Reads the definition of a check.
 *
 * @param idByDefault Used if the client names none.
 * @throws BadRequest
 */
export function definedCheck(fields: Fields, service: CheckedService, idByDefault: string): DefinedCheck {
  const name = fields.text('Name') || `Service '${service.name}' check`;
  const id = fields.text('CheckID') || fields.text('ID') || idByDefault || name;
  const [type, native] = nativeOf(fields, service);
  const given = fields.text('Status');
  const status = given === '' ? undefined : checkedStatus(given);
  const removeAfterMs = fields.durationMs('DeregisterCriticalServiceAfter') || removeAfterMsDefault;
  const isProbed = native !== undefined && type !== 'ttl';
  const alias = fields.text('AliasService');
  const isOther = native === undefined && type !== '' && type !== 'alias';
  const unrun = isOther && status === undefined ? `Rollcall runs no checks of the kind ${type}; ${instead}` : '';
  const output = fields.text('Output') || unrun;
  const { checkRemoveAfterMsMax, checkRemoveAfterMsMin } = apiLimits;
  return {
    native: native && {
      ...native,
      // In Consul, a new check is critical until it passes, unless its definition sets a status.
      ...(isProbed && status !== 'passing' ? { awaitsPass: true } : {}),
      removeAfterMs: within(checkRemoveAfterMsMin, removeAfterMs, checkRemoveAfterMsMax),
    },
    written: {
      id,
      name,
      ...(fields.text('Notes') === '' ? {} : { notes: fields.text('Notes') }),
      type,
      ...(alias === '' ? {} : { alias }),
      ...(isProbed ? {} : { status: status ?? 'critical' }),
      // External monitors register their result here. Otherwise the output explains why the check is not run.
      ...(isProbed || output === '' ? {} : { output }),
      ...(isProbed ? { interval: fields.text('Interval') } : {}),
      ...(fields.has('Timeout') ? { timeout: fields.text('Timeout') } : {}),
    },
  };
}

function nativeOf(fields: Fields, service: CheckedService): readonly [type: string, check: NativeCheck | undefined] {
  const ttlMs = fields.durationMs('TTL') ?? 0;
  if (ttlMs > 0) return ['ttl', { kind: CheckKind.CHECK_KIND_TTL, intervalMs: withinInterval(ttlMs) }];
  const http = fields.text('HTTP');
  if (http !== '') return ['http', httpCheck(fields, http, service)];
  const grpc = fields.text('GRPC');
  if (grpc !== '') {
    const [target = '', ...names] = grpc.split('/');
    const tls = fields.flag('GRPCUseTLS');
    const called = calledBy(target, service, 'GRPC');
    const grpcService = names.join('/');
    return [
      'grpc',
      { kind: CheckKind.CHECK_KIND_GRPC, ...times(fields), ...called, grpcService, ...tlsOf(fields, tls) },
    ];
  }
  const tcp = fields.text('TCP');
  if (tcp !== '') {
    const { port } = calledBy(tcp, service, 'TCP');
    return ['tcp', { kind: CheckKind.CHECK_KIND_TCP, ...times(fields), port }];
  }
  if (fields.has('AliasService')) return ['alias', undefined];
  // Only the service's own node is supported.
  if (fields.has('AliasNode')) return ['alias', { kind: CheckKind.CHECK_KIND_HOST }];
  const [, other = ''] = Object.entries(otherKinds).find(([field]) => fields.has(field)) ?? [];
  return [other, undefined];
}

function httpCheck(fields: Fields, text: string, service: CheckedService): NativeCheck {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !/^https?:$/.test(url.protocol)) {
    throw new BadRequest(`Invalid check: HTTP is ${JSON.stringify(text)}, must be a URL of http or https`);
  }
  const tls = url.protocol === 'https:';
  const port = Number(url.port || (tls ? 443 : 80));
  const headers = fields.entries('Header').flatMap(([name, values]) => {
    if (!Array.isArray(values) || values.some((value) => typeof value === 'object' && value !== null)) {
      throw new BadRequest(`Request decode failed: Header.${name} must be a list of strings`);
    }
    return values.map((value) => ({ name, value: String(value) }));
  });
  const given = headers.find(({ name }) => name.toLowerCase() === 'host')?.value.replace(/:\d+$/, '');
  const called = given ?? url.hostname.replace(/^\[(.*)\]$/, '$1');
  return {
    kind: CheckKind.CHECK_KIND_HTTP,
    ...times(fields),
    path: `${url.pathname}${url.search}`,
    host: called === service.address ? '' : called,
    port: port === service.port ? 0 : port,
    method: fields.text('Method'),
    headers: headers.filter(({ name }) => name.toLowerCase() !== 'host'),
    body: fields.text('Body'),
    ...tlsOf(fields, tls),
  };
}

/** Members always connect to the instance's address. The check's host is only sent as the host name. */
function calledBy(target: string, { address, port }: CheckedService, field: string) {
  const [, host = '', portText = ''] = /^(.*):(\d{1,5})$/.exec(target) ?? [];
  if (portText === '') throw new BadRequest(`Invalid check: ${field} is ${JSON.stringify(target)}, must be host:port`);
  const name = host.replace(/^\[(.*)\]$/, '$1');
  return { host: name === address || isIPv6(name) ? '' : name, port: Number(portText) === port ? 0 : Number(portText) };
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

function within(min: number, value: number, max: number): number {
  return Math.ceil(Math.max(min, Math.min(value, max)));
}
