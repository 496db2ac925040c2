import { checkFailures } from '../../domain/instances/check-failures.ts';
import { rollcall } from '../../gen/rollcall.js';
import { fieldsOf } from '../calls/answers.ts';
import type { Instance, InstanceInput } from '../types.ts';
import type { CheckFailure, Drain, DrainSelector, HealthCheck, InstanceCondition } from './traffic-types.ts';

// Converts health checks, conditions and drains between wire messages and client types.

const v1 = rollcall.v1;

/** In the order of the enum rollcall.v1.CheckKind, starting at 1. */
const checkKinds: readonly HealthCheck['kind'][] = ['tcp', 'http', 'grpc', 'ttl', 'host'];

/** Undefined for a check of a kind that this version does not know. */
export function toCheck({ kind, ...check }: HealthCheck): rollcall.v1.HealthCheck.$Properties | undefined {
  if (kind === 'unrecognised') return undefined;
  const { endpoint = '', path = '', grpcService = '', host = '', tls = false, tlsName = '' } = check;
  const { method = '', headers = [], body = '' } = check;
  const { port = 0, intervalMs = 0, timeoutMs = 0, rise = 0, fall = 0 } = check;
  const { awaitsPass = false, removeAfterMs = 0 } = check;
  const number: rollcall.v1.CheckKind = checkKinds.indexOf(kind) + 1;
  const request = { path, method, headers: headers.map(({ name, value }) => ({ name, value })), body };
  const whom = { endpoint, port, grpcService, host, tls, tlsName };
  return { kind: number, ...whom, ...request, intervalMs, timeoutMs, rise, fall, awaitsPass, removeAfterMs };
}

const textFields = ['endpoint', 'path', 'method', 'body', 'grpcService', 'host', 'tlsName'] as const;
const otherFields = ['port', 'tls', 'intervalMs', 'timeoutMs', 'rise', 'fall', 'awaitsPass', 'removeAfterMs'] as const;

/** Returns only the fields that were set at registration. */
export function fromCheck({ kind, headers, ...check }: rollcall.v1.HealthCheck.$Properties): HealthCheck {
  const given = [...textFields, ...otherFields].flatMap((name) => (check[name] ? [[name, check[name]] as const] : []));
  return {
    kind: checkKinds[(kind ?? 0) - 1] ?? 'unrecognised',
    ...Object.fromEntries(given),
    ...(headers?.length
      ? { headers: headers.map(({ name, value }) => ({ name: name ?? '', value: value ?? '' })) }
      : {}),
  };
}

/** Returns optional properties to spread. Omits checks of unknown kinds and keeps the others. */
export function toChecks({ check, moreChecks = [] }: Pick<InstanceInput, 'check' | 'moreChecks'>): {
  check?: rollcall.v1.HealthCheck.$Properties;
  moreChecks?: rollcall.v1.HealthCheck.$Properties[];
} {
  const [first, ...others] = [check ?? [], moreChecks].flat().flatMap((one) => toCheck(one) ?? []);
  return { ...(first && { check: first }), ...(others.length > 0 && { moreChecks: others }) };
}

/** The inverse of `toChecks`. */
export function fromChecks({
  check,
  moreChecks,
}: Pick<rollcall.v1.InstanceSpec.$Properties, 'check' | 'moreChecks'>): Pick<Instance, 'check' | 'moreChecks'> {
  return {
    ...(check && { check: fromCheck(check) }),
    ...(moreChecks?.length && { moreChecks: moreChecks.map(fromCheck) }),
  };
}

/** Returns an optional property to spread. */
export function fromFailure(failure: rollcall.v1.CheckFailure | null | undefined): { readonly failure?: CheckFailure } {
  const number = failure ?? v1.CheckFailure.CHECK_FAILURE_UNSPECIFIED;
  return number === 0 ? {} : { failure: checkFailures[number - 1] ?? 'unrecognised' };
}

export function fromCondition(condition: rollcall.v1.InstanceCondition.$Properties): InstanceCondition {
  const { drain, failingSinceMs, failure } = condition;
  return {
    ...fromFailure(failure),
    failingSinceMs: failingSinceMs ?? 0,
    ...(drain ? { drain: fromDrain(drain) } : {}),
  };
}

export function fromDrain(drain: rollcall.v1.Drain.$Properties): Drain {
  const { allServices, exemptServices, selector: covered, ...facts } = fieldsOf(v1.Drain, drain);
  const selector = fromSelector(covered);
  const host = { ...(covered?.host && { host: covered.host }), ...(allServices && { allServices }) };
  return {
    ...(selector === undefined ? {} : { selector }),
    ...host,
    ...(exemptServices.length > 0 && { exemptServices }),
    ...facts,
  };
}

/** Unused here, but released: programs may import it. */
export function toSelector(selector: DrainSelector): rollcall.v1.DrainSelector.$Properties {
  return { ...selector };
}

function fromSelector(selector: rollcall.v1.DrainSelector.$Properties | null | undefined): DrainSelector | undefined {
  const { all, id, version, zone } = selector ?? {};
  if (id) return { id };
  if (version) return { version };
  if (zone) return { zone };
  return all === true ? { all } : undefined;
}
