import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { isLoopback } from '../../../base/net/loopback.ts';
import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import type { Status, StoredCheck } from './consul-fields.ts';
import {
  type CheckedEndpoint,
  type NativeCheck,
  timeoutMsDefault,
  type Translated,
  translatedCheck,
  within,
} from './native-check.ts';

/** A client's check definition, with the native check that members run for it. */
export interface DefinedCheck {
  readonly written: StoredCheck;
  /** Undefined: only the owner changes its status. */
  readonly native: NativeCheck | undefined;
  /** The definition sets a status. */
  readonly hasStatus?: boolean;
}

export interface CheckedService extends CheckedEndpoint {
  readonly id: string;
  readonly name: string;
  readonly node: string;
  /** The cluster's feature level allows a state for each check. */
  readonly isSeparate: boolean;
  /** The node's agent runs the check. Needs `isSeparate`. */
  readonly agentRuns: boolean;
}

/** Consul registrations never expire, and many clients never deregister dead instances. */
export const removeAfterMsDefault = 72 * 3_600_000;
export const probeIntervalMsMax = 24 * 3_600_000;
const useAgent = 'use `rollcall agent`';
const statuses: readonly string[] = ['passing', 'warning', 'critical'] satisfies readonly Status[];

const monitorTexts = ['HTTP', 'Method', 'Body', 'TLSServerName', 'TCP', 'UDP', 'GRPC', 'H2PING', 'OSService'];
const monitorFlags = ['TLSSkipVerify', 'DisableRedirects', 'TCPUseTLS', 'GRPCUseTLS', 'H2PingUseTLS'];
const monitorDurations = ['Interval', 'Timeout', 'DeregisterCriticalServiceAfter'];
const credentials = /(?<=^\w+:\/\/)[^/?#]*@/;

/** @throws BadRequest for an invalid status. */
export function checkedStatus(text: string): Status {
  if (!statuses.includes(text)) {
    throw new BadRequest(
      `Invalid check status: '${text}'. Status for checks must be 'passing', 'warning' or 'critical'`,
    );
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
  const translated = translatedCheck(fields, service);
  const { type } = translated;
  const native = service.agentRuns ? undefined : translated.native;
  const status = fields.text('Status') === '' ? undefined : checkedStatus(fields.text('Status'));
  const isProbed = native !== undefined && type !== 'ttl';
  const alias = fields.text('AliasService');
  // The checks of a node count for its services anyway.
  const initial = status ?? (service.agentRuns && type === 'alias' && alias === '' ? 'passing' : 'critical');
  const written: StoredCheck = {
    id: fields.text('CheckID') || fields.text('ID') || idByDefault || name,
    name,
    ...(fields.text('Notes') === '' ? {} : { notes: fields.text('Notes') }),
    type,
    ...(alias === '' ? {} : { alias }),
    ...(isProbed ? {} : { status: initial, output: fields.text('Output') || undefined }),
    ...(isProbed || (service.agentRuns && fields.has('Interval'))
      ? { interval: durationText(fields, 'Interval') }
      : {}),
    ...(fields.has('Timeout') ? { timeout: durationText(fields, 'Timeout') } : {}),
  };
  if (service.agentRuns && type !== 'alias') {
    const pending = initial === 'critical' || undefined;
    return { native, written: { ...written, byAgent: true, pending }, hasStatus: status !== undefined };
  }
  // In Consul, a new check is critical until it passes, unless its definition sets a status.
  const pending = (isProbed && status !== 'passing') || undefined;
  const removeAfterMs = removeAfterMsOf(fields);
  const limitation = limitationsOf(fields, translated, service).join('\n') || undefined;
  const added = service.isSeparate
    ? { pending, removeAfterMs, limitation, ...exactSettings(fields, translated), ...monitorDefinition(fields) }
    : { output: written.output ?? limitation };
  return {
    native: native && {
      ...native,
      ...(pending && { awaitsPass: true }),
      removeAfterMs: removeAfterMs ?? removeAfterMsDefault,
    },
    written: { ...written, ...added },
  };
}

function removeAfterMsOf(fields: Fields): number | undefined {
  const ms = fields.durationMs('DeregisterCriticalServiceAfter');
  return ms ? within(apiLimits.checkRemoveAfterMsMin, ms, apiLimits.checkRemoveAfterMsMax) : undefined;
}

/** The settings that exceed the native check. */
function exactSettings(fields: Fields, { authority, native, type }: Translated): Partial<StoredCheck> {
  const beyond = (nativeMs: number | null | undefined, ms = 0): number | undefined =>
    nativeMs && ms > nativeMs ? within(1, ms, Number.MAX_SAFE_INTEGER) : undefined;
  if (type === 'ttl') return { intervalMs: beyond(native?.intervalMs, fields.durationMs('TTL')) };
  if (!native?.timeoutMs) return {};
  return {
    intervalMs: beyond(native.intervalMs, fields.durationMs('Interval')),
    timeoutMs: beyond(native.timeoutMs, fields.durationMs('Timeout') || timeoutMsDefault),
    authority,
    noRedirects: fields.has('DisableRedirects') || undefined,
  };
}

/** Describes each part of a definition that members accept, but do not honour. */
function limitationsOf(
  fields: Fields,
  { native, otherHost, type }: Translated,
  service: CheckedService,
): readonly string[] {
  if (type === 'alias') {
    const isOwnNode = ['', service.node].includes(fields.text('AliasNode'));
    return isOwnNode ? [] : [`AliasNode is ignored: the check follows the node ${service.node}`];
  }
  if (type === '') return [];
  if (native === undefined) return [`Members run no ${type} checks; ${useAgent}, or report by check/pass`];
  const ms = (field: string): number => fields.durationMs(field) ?? 0;
  if (type === 'ttl') return ms('TTL') < apiLimits.checkIntervalMsMin ? ['TTL is raised to 1s'] : [];
  const isLocal = (host: string): boolean => host === 'localhost' || isLoopback(host);
  const isElsewhere = otherHost && !(isLocal(otherHost) && isLocal(service.address));
  const { checkCountMax, checkTimeoutMsMax, checkTimeoutMsMin } = apiLimits;
  return [
    isElsewhere && `Members connect to ${service.address} instead of ${otherHost}; if they differ, ${useAgent}`,
    ms('Interval') > probeIntervalMsMax && 'Interval is lowered to 24h',
    ms('Timeout') > checkTimeoutMsMax && `Timeout is lowered to ${checkTimeoutMsMax / 1_000}s`,
    ms('Timeout') > 0 && ms('Timeout') < checkTimeoutMsMin && `Timeout is raised to ${checkTimeoutMsMin}ms`,
    native.tls &&
      !fields.has('TLSSkipVerify') &&
      `Members do not verify the certificate; set TLSSkipVerify, or ${useAgent}`,
    ...['SuccessBeforePassing', 'FailuresBeforeCritical'].map(
      (field) => fields.whole(field) > checkCountMax && `${field} is lowered to ${checkCountMax}`,
    ),
    ...['FailuresBeforeWarning', 'TCPUseTLS'].map((field) => fields.has(field) && `Members ignore ${field}`),
  ].flatMap((text) => text || []);
}

/** Reads the `Definition` of a catalog check, which an external monitor such as consul-esm runs. */
function monitorDefinition(check: Fields): Pick<StoredCheck, 'definition' | 'limitation'> {
  const fields = check.part('Definition');
  if (fields === undefined) return {};
  const entries = [
    ...monitorTexts.map(
      (name) => [name, name === 'HTTP' ? fields.text(name).replace(credentials, '') : fields.text(name)] as const,
    ),
    ...monitorFlags.map((name) => [name, fields.flag(name) || ''] as const),
    ...monitorDurations.map((name) => [name, fields.durationMs(name) ? durationText(fields, name) : ''] as const),
  ].filter(([, value]) => value !== '');
  const hasSecrets = fields.entries('Header').length > 0 || credentials.test(fields.text('HTTP'));
  return {
    ...(entries.length > 0 && { definition: Object.fromEntries<string | true>(entries) }),
    ...(hasSecrets && {
      limitation: 'Headers and credentials in Definition are dropped, since every reader would see them',
    }),
  };
}

/** A duration as the client wrote it. Go's clients may send nanoseconds instead. */
function durationText(fields: Fields, name: string): string {
  try {
    return fields.text(name);
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    return `${(fields.durationMs(name) ?? 0) / 1_000}s`;
  }
}
