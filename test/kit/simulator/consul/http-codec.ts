import { assert, must, unreachable } from '../../../../src/base/assert.ts';
import type { HttpRequest, HttpResponse } from './memory-http.ts';
import {
  consulNamespace,
  type ConsulRequest,
  type ConsulResponse,
  type KeyStep,
  type ReadOptions,
  type Registration,
} from './types.ts';

interface KeyJson {
  readonly Key: string;
  readonly Value: string | null;
  readonly Session?: string;
  readonly ModifyIndex: number;
}

interface HealthJson {
  readonly Service: { readonly Port: number };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: Registration['status'] }[];
}

const checkPaths = { passing: 'pass', warning: 'warn', critical: 'fail' } as const;

/** The status besides 200 that reports the state, and not an error. */
const negativeStatuses: Partial<Record<ConsulRequest['kind'], number>> = {
  get: 404,
  list: 404,
  deregister: 404,
  'update-check': 404,
  txn: 409,
};

/** @param target The folder or service. */
export function encodeRequest(target: string, request: ConsulRequest): HttpRequest {
  switch (request.kind) {
    case 'write': {
      const { step } = request;
      const path = `kv/${target}/${step.key}`;
      return 'value' in step
        ? http('PUT', path, conditionOf(step), step.value)
        : http('DELETE', path, conditionOf(step));
    }
    case 'txn': {
      const operations = request.steps.map((step) => ({ KV: operationOf(target, step) }));
      return http('PUT', 'txn', [], operations);
    }
    case 'get':
      return http('GET', `kv/${target}/${request.key}`, queryOf(request));
    case 'list':
      return http('GET', `kv/${target}/`, ['recurse', ...queryOf(request)]);
    case 'delete-tree':
      return http('DELETE', `kv/${target}/`, ['recurse']);
    case 'create-session':
      return http('PUT', 'session/create', [], {
        Behavior: request.behavior,
        TTL: `${request.ttlMs}ms`,
        LockDelay: '0s',
      });
    case 'destroy-session':
      return http('PUT', `session/destroy/${request.session}`);
    case 'get-session':
      return http('GET', `session/info/${request.session}`);
    case 'register': {
      const service = { Name: target, Port: request.port, Check: { TTL: '1h', Status: request.status } };
      return http('PUT', 'agent/service/register', [], service);
    }
    case 'deregister':
      return http('PUT', `agent/service/deregister/${target}`);
    case 'update-check':
      return http('PUT', `agent/check/${checkPaths[request.status]}/service:${target}`);
    case 'health':
      return http('GET', `health/service/${target}`, [`passing=${request.onlyPassing}`, ...queryOf(request)]);
    default:
      return unreachable(request);
  }
}

/** Returns undefined for a server error. Throws if no valid request may get this response. */
export function decodeResponse({ kind }: ConsulRequest, response: HttpResponse): ConsulResponse | undefined {
  const { body, headers, status } = response;
  if (body.includes('invalid session')) return { result: 'invalid-session' };
  if (status === 500 || status === 429) return undefined;
  assert(status === 200 || status === negativeStatuses[kind], () => `${kind} got status ${status}: ${body}`);
  const index = Number(headers['X-Consul-Index']);
  const json: unknown = status === 200 && body !== '' ? JSON.parse(body) : [];
  if (kind === 'get' || kind === 'list') return { result: 'ok', index, keys: keysOf(json as KeyJson[]) };
  if (status !== 200 || json === false) return { result: 'rejected' };
  if (kind === 'health') return { result: 'ok', index, registrations: (json as HealthJson[]).map(registrationOf) };
  if (kind === 'create-session') return { result: 'ok', session: (json as { ID: string }).ID };
  if (kind === 'get-session') return { result: (json as unknown[]).length > 0 ? 'ok' : 'rejected' };
  if (kind !== 'txn') return { result: 'ok' };
  return { result: 'ok', keys: keysOf((json as { Results: { KV: KeyJson }[] }).Results.map(({ KV }) => KV)) };
}

function http(method: string, path: string, query: readonly string[] = [], body?: unknown): HttpRequest {
  const url = `/v1/${path}?${[`ns=${consulNamespace}`, ...query].join('&')}`;
  return { method, url, body: body === undefined ? '' : JSON.stringify(body) };
}

function conditionOf(step: KeyStep): readonly string[] {
  if ('expected' in step) return [`cas=${step.expected?.index ?? 0}`];
  return 'session' in step ? [`${step.verb === 'lock' ? 'acquire' : 'release'}=${step.session}`] : [];
}

function queryOf({ blocking, mode }: ReadOptions): readonly string[] {
  const query = mode === 'default' ? [] : [mode];
  return blocking === undefined ? query : [...query, `index=${blocking.index}`, `wait=${blocking.waitMs}ms`];
}

function operationOf(folder: string, step: KeyStep): object {
  return {
    Verb: step.verb,
    Key: `${folder}/${step.key}`,
    Value: 'value' in step ? btoa(`${step.value}`) : null,
    Index: 'expected' in step ? (step.expected?.index ?? 0) : 0,
    Session: 'session' in step ? step.session : '',
  };
}

/** In a transaction, only reads of existing keys have a value. */
function keysOf(rows: readonly KeyJson[]): NonNullable<ConsulResponse['keys']> {
  return Object.fromEntries(
    rows.flatMap(({ Key: path, ModifyIndex: index, Session: session = '', Value: value }) => {
      if (value === null) return [];
      return [[path.slice(path.indexOf('/') + 1), { value: Number(atob(value)), session, index }] as const];
    }),
  );
}

function registrationOf({ Checks: checks, Service: service }: HealthJson): Registration {
  const check = checks.find(({ CheckID: id }) => id.startsWith('service:'));
  return { port: service.Port, status: must(check, 'the TTL check').Status };
}
