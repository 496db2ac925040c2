import { must } from '../../../base/assert.ts';
import { invalidField } from '../../../domain/errors.ts';
import { isHeaderName, isHeaderValue, isMethod, isOwnHeader, isVisible } from '../../health/request-text.ts';
import { notAnAddress, targetProblem } from '../../../daemon/net/targets.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkAddress,
  checkBytesMax,
  checkHostName,
  checkPresent,
  checkRange,
  quoted,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import type { tables } from '../decoding/request-tables.ts';
import { joinPath } from '../decoding/strict-decoder.ts';

type SpecValues = Decoded<typeof tables.InstanceSpec>['values'];
type CheckValues = Exclude<SpecValues['check'], undefined>['values'];

/** By the numbers of rollcall.v1.CheckKind. */
const kinds = [undefined, 'TCP', 'HTTP', 'GRPC', 'TTL', 'HOST'] as const;
type Kind = Exclude<(typeof kinds)[number], undefined>;

const probedKinds: readonly Kind[] = ['TCP', 'HTTP', 'GRPC', 'HOST'];
/** The kinds of check that use a field; the others must leave it out. */
const kindsOfField = {
  endpoint: probedKinds,
  path: ['HTTP'],
  grpc_service: ['GRPC'],
  tls: ['HTTP', 'GRPC'],
  timeout_ms: probedKinds,
  rise: probedKinds,
  fall: probedKinds,
  host: ['HTTP', 'GRPC'],
  method: ['HTTP'],
  headers: ['HTTP'],
  body: ['HTTP'],
  port: probedKinds,
  tls_name: ['HTTP', 'GRPC'],
  awaits_pass: probedKinds,
} as const satisfies Partial<Record<keyof CheckValues, readonly Kind[]>>;

/** Validates the health checks of a spec with valid endpoints. Throws RollcallError INVALID_FIELD. */
export function checkHealthChecks({ check, endpoints, more_checks: others }: SpecValues, path: string): void {
  if (check !== undefined) checkOne(check.values, endpoints, path, 'check');
  // Requiring a first check makes it cheap to find out whether an instance has any.
  else if (others.length > 0) throw invalidField(joinPath(path, 'check'), 'is missing, but more_checks is set');
  for (const [i, { values }] of others.entries()) checkOne(values, endpoints, path, `more_checks[${i}]`);
}

/** @param path The path of the spec; `name` is the check's field in it. */
function checkOne(values: CheckValues, endpoints: SpecValues['endpoints'], path: string, name: string): void {
  const checkPath = joinPath(path, name);
  const at = (field: keyof CheckValues): string => joinPath(checkPath, field);
  const kind = kinds[values.kind];
  if (kind === undefined) throw invalidField(at('kind'), 'is missing, must be TCP, HTTP, GRPC, TTL or HOST');
  for (const [field, fitting] of Object.entries(kindsOfField) as [keyof typeof kindsOfField, readonly Kind[]][]) {
    const value = values[field];
    const isSet = typeof value === 'object' ? value.length > 0 : Boolean(value);
    if (isSet && !fitting.includes(kind)) {
      throw invalidField(at(field), `is set, but the kind ${kind} does not use it; leave it out`);
    }
  }
  const names = endpoints.map((endpoint) => endpoint.values.name);
  if (values.endpoint !== '' && !names.includes(values.endpoint)) {
    const known = names.map((one) => quoted(one)).join(', ');
    throw invalidField(
      at('endpoint'),
      `is ${quoted(values.endpoint)}, must be one of ${known}, or empty for the first`,
    );
  }
  checkRange(at('port'), values.port, 0, apiLimits.portMax);
  if (kind !== 'TTL') {
    const target = targetOf(endpoints, values);
    // A host check works with any port.
    if (target.port === 0 && kind !== 'HOST') {
      throw invalidField(at('port'), 'is 0, and the endpoint has no port; set the port to check');
    }
    checkTarget(target, path);
  }
  checkRequest(values, at);
  if (values.host !== '') checkAddress(at('host'), values.host);
  if (values.tls_name !== '') {
    if (!values.tls) throw invalidField(at('tls_name'), 'is set, but tls is not; set tls or leave it out');
    checkHostName(at('tls_name'), values.tls_name);
  }
  checkBytesMax(at('grpc_service'), values.grpc_service, apiLimits.checkGrpcServiceBytesMax);
  checkTimes(values, checkPath);
  const { checkRemoveAfterMsMax, checkRemoveAfterMsMin } = apiLimits;
  if (values.remove_after_ms !== 0) {
    checkRange(at('remove_after_ms'), values.remove_after_ms, checkRemoveAfterMsMin, checkRemoveAfterMsMax);
  }
  for (const field of ['rise', 'fall'] as const) checkRange(at(field), values[field], 0, apiLimits.checkCountMax);
}

interface Target {
  /** The index of its endpoint. */
  readonly place: number;
  readonly address: string;
  readonly port: number;
}

function targetOf(endpoints: SpecValues['endpoints'], { endpoint: name, port }: CheckValues): Target {
  const place = name === '' ? 0 : endpoints.findIndex(({ values }) => values.name === name);
  const endpoint = must(endpoints[place], 'endpoint to check').values;
  return { place, address: endpoint.address, port: port || endpoint.port };
}

/** Rejects addresses that no member ever probes. Other restrictions depend on configuration or on DNS. */
function checkTarget({ address, place, port }: Target, path: string): void {
  const rules = { listening: [], allowsLoopback: true, networks: [] };
  const problem = targetProblem(address, port, rules);
  if (problem === undefined || problem === notAnAddress) return;
  const field = joinPath(path, `endpoints[${place}].address`);
  throw invalidField(field, `is ${quoted(address)} (${problem}), which members do not check; leave out the check`);
}

/** Validates the parts of the HTTP request, so that none can inject a line break. */
function checkRequest({ body, headers, method, path }: CheckValues, at: (field: keyof CheckValues) => string): void {
  const { checkBodyBytesMax, checkHeadersBytesMax, checkMethodBytesMax } = apiLimits;
  checkPath(at('path'), path);
  checkBytesMax(at('method'), method, checkMethodBytesMax);
  if (!isMethod(method)) {
    throw invalidField(at('method'), `is ${quoted(method)}, must consist of letters, such as GET`);
  }
  checkBytesMax(at('body'), body, checkBodyBytesMax);
  for (const [i, { values }] of headers.entries()) checkHeader(values, `${at('headers')}[${i}]`);
  const bytes = headers.reduce((sum, { values }) => sum + values.name.length + values.value.length, 0);
  if (bytes > checkHeadersBytesMax) {
    throw invalidField(
      at('headers'),
      `names and values have ${bytes} bytes, at most ${checkHeadersBytesMax} are allowed`,
    );
  }
}

/** An invalid name may be a whole header, so it is as secret as a value. */
function checkHeader({ name, value }: CheckValues['headers'][number]['values'], path: string): void {
  const namePath = joinPath(path, 'name');
  checkPresent(namePath, name);
  checkBytesMax(namePath, name, apiLimits.checkHeaderNameBytesMax);
  if (isOwnHeader(name)) {
    const instead = name.toLowerCase() === 'host' ? 'use the field host of the check' : 'leave it out';
    throw invalidField(namePath, `is ${quoted(name)}, which members set themselves; ${instead}`);
  }
  if (!isHeaderName(name)) {
    throw invalidField(namePath, 'must be only the name of an HTTP header, such as X-Token');
  }
  const valuePath = joinPath(path, 'value');
  checkBytesMax(valuePath, value, apiLimits.checkHeaderValueBytesMax);
  if (!isHeaderValue(value)) {
    throw invalidField(valuePath, 'must consist of printable ASCII characters and spaces, without a line break');
  }
}

/** The path becomes part of a request line. */
function checkPath(field: string, path: string): void {
  checkBytesMax(field, path, apiLimits.checkPathBytesMax);
  if (path === '' || (path.startsWith('/') && isVisible(path))) return;
  throw invalidField(field, `is ${quoted(path)}, must be "/" and printable ASCII characters without spaces`);
}

function checkTimes({ interval_ms: intervalMs, timeout_ms: timeoutMs }: CheckValues, path: string): void {
  const { checkIntervalMsMin, checkIntervalMsMax, checkTimeoutMsMin, checkTimeoutMsMax } = apiLimits;
  if (intervalMs !== 0) checkRange(joinPath(path, 'interval_ms'), intervalMs, checkIntervalMsMin, checkIntervalMsMax);
  if (timeoutMs === 0) return;
  const timeoutPath = joinPath(path, 'timeout_ms');
  checkRange(timeoutPath, timeoutMs, checkTimeoutMsMin, checkTimeoutMsMax);
  const effectiveMs = intervalMs || apiLimits.checkIntervalMsDefault;
  if (timeoutMs <= effectiveMs) return;
  throw invalidField(timeoutPath, `is ${timeoutMs}, must be at most the interval of ${effectiveMs}`);
}
