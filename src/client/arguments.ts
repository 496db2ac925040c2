import { failOpenModes } from '../domain/routing/callable-set.ts';
import { zoneModes } from '../domain/routing/zone-loads.ts';
import { policies } from '../domain/balance/balancer.ts';
import { misspelt } from '../base/text/nearest-name.ts';
import { ClientError } from './client-error.ts';
import { fieldPath } from './input-checks.ts';

// Runtime type checks for JavaScript callers. Without them, a value of the wrong type would cause a TypeError deep in
// the library, or be encoded as something else.

type Check = (field: string, value: unknown) => void;

function reject(field: string, value: unknown, allowed: string): never {
  throw ClientError.invalidField(field, `must be ${allowed}, not ${shown(value)}`);
}

function shown(value: unknown): string {
  if (typeof value === 'string') return `"${value.slice(0, 100)}"`;
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

const text: Check = (field, value) => {
  if (typeof value !== 'string') reject(field, value, 'a string');
};

/** Keeps the value out of the error message. */
const secret: Check = (field, value) => {
  if (typeof value !== 'string') throw ClientError.invalidField(field, 'must be a string');
};

/** Also accepts numeric strings, as read from environment variables; the encoder handles them. */
const whole: Check = (field, value) => {
  if (typeof value === 'number') return;
  if (typeof value === 'string' && /^\d{1,16}$/.test(value) && Number.isSafeInteger(Number(value))) return;
  reject(field, value, 'a whole number');
};

const keyFlags: Check = (field, value) => {
  if (typeof value !== 'bigint') whole(field, value);
  else if (value !== BigInt.asUintN(64, value)) reject(field, String(value), '0 to 2^64 - 1');
};

const flag: Check = (field, value) => {
  if (typeof value !== 'boolean') reject(field, value, 'true or false');
};

const callback: Check = (field, value) => {
  if (typeof value !== 'function') reject(field, value, 'a function');
};

const signal: Check = (field, value) => {
  if (!(value instanceof AbortSignal)) reject(field, value, 'an AbortSignal');
};

function oneOf(...values: readonly string[]): Check {
  return (field, value) => {
    if (!values.includes(value as string)) reject(field, value, `one of ${values.join(', ')}`);
  };
}

function listOf(check: Check): Check {
  return (field, value) => {
    if (!Array.isArray(value)) reject(field, value, 'an array');
    for (const [i, each] of value.entries()) check(`${field}[${i}]`, each);
  };
}

const texts = listOf(text);

const setOfTexts: Check = (field, value) => {
  if (!(value instanceof Set)) reject(field, value, 'a Set');
};

const textByKey: Check = (field, value) => {
  if (typeof value !== 'object' || Array.isArray(value) || value instanceof Map) {
    reject(field, value, 'a plain object of strings');
  }
  for (const [key, each] of Object.entries(value as object)) text(`${field}["${key}"]`, each);
};

const anything: Check = () => undefined;

/**
 * Rejects a misspelt option, which would be silently ignored. Other unknown names are allowed, because callers may pass
 * whole objects from this library, such as an instance or an entry.
 */
function rejectMisspelt(field: string, given: Readonly<Record<string, unknown>>, known: readonly string[]): void {
  for (const name of Object.keys(given)) {
    if (given[name] === undefined || known.includes(name)) continue;
    const meant = misspelt(name, known);
    if (meant === undefined || given[meant] !== undefined) continue;
    throw ClientError.invalidField(
      field === '' ? name : `${field}.${name}`,
      `is not an option; did you mean ${meant}?`,
    );
  }
}

/** Checks an object's fields. Unknown fields are allowed unless they look like misspellings. */
function objectOf(checks: Readonly<Record<string, Check>>, ...required: readonly string[]): Check {
  const entries = Object.entries(checks);
  const known = Object.keys(checks);
  return (field, value) => {
    if (typeof value !== 'object' || value === null) reject(field === '' ? 'options' : field, value, 'an object');
    const given = value as Readonly<Record<string, unknown>>;
    rejectMisspelt(field, given, known);
    for (const name of required) {
      if ((given[name] ?? undefined) === undefined)
        throw ClientError.invalidField(fieldPath(field, name), 'is missing');
    }
    for (const [name, check] of entries) {
      const each = given[name] ?? undefined;
      if (each !== undefined) check(fieldPath(field, name), each);
    }
  };
}

const configValue: Check = (field, value) => {
  if (typeof value !== 'string' && !(value instanceof Uint8Array)) reject(field, value, 'a string or a Uint8Array');
};

const configOperation: Check = (field, value) => {
  const { delete: deleted, put } = Object(value) as { readonly delete?: unknown; readonly put?: unknown };
  if (deleted === undefined)
    objectOf({ put: text, value: configValue, flags: keyFlags, secret: flag }, 'put', 'value')(field, value);
  else if (put === undefined) text(fieldPath(field, 'delete'), deleted);
  else reject(field, value, 'either put or delete');
};

/** Applies `check` to every value of an object. */
function byKey(check: Check, what: string): Check {
  return (field, value) => {
    if (typeof value !== 'object') reject(field, value, `a plain object of ${what}`);
    for (const [key, each] of Object.entries(value as object)) check(`${field}["${key}"]`, each);
  };
}

const configChange = { namespace: text, reason: text, signal };

const statuses = ['starting', 'up', 'draining', 'down'];
const key = { namespace: text, service: text, id: text };
const endpointFields = { name: text, protocol: text, address: text, port: whole };
const endpoint = objectOf(endpointFields, 'port');
const healthCheck = objectOf(
  {
    // As with `status` below.
    kind: oneOf('tcp', 'http', 'grpc', 'ttl', 'host', 'unrecognised'),
    endpoint: text,
    port: whole,
    path: text,
    method: text,
    headers: listOf(objectOf({ name: text, value: text }, 'name', 'value')),
    body: text,
    grpcService: text,
    host: text,
    tls: flag,
    tlsName: text,
    intervalMs: whole,
    timeoutMs: whole,
    rise: whole,
    fall: whole,
    awaitsPass: flag,
    removeAfterMs: whole,
  },
  'kind',
);
const instanceFields = {
  ...key,
  endpoints: listOf(endpoint),
  version: text,
  weight: whole,
  tags: texts,
  metadata: textByKey,
  region: text,
  zone: text,
  // A status from a newer member is omitted when the instance is sent back.
  status: oneOf(...statuses, 'unrecognised'),
  check: healthCheck,
  moreChecks: listOf(healthCheck),
  consul: text,
};
const absentEndpoints: Check = (field) => {
  throw ClientError.invalidField(field, 'a server has one endpoint; set address, port and protocol, or use a session');
};
const registration = objectOf(instanceFields, 'service', 'endpoints');
const instance = objectOf(instanceFields, 'service', 'id', 'endpoints');
const conditions = { ifAbsent: flag, ifIncarnation: whole, keepEqual: flag };

const lifetime: Check = (field, value) => {
  if (!['ttlMs', 'leaseId', 'persistent'].some((name) => name in (Object(value) as object))) {
    throw ClientError.invalidField(field, 'is empty; give ttlMs, leaseId, or persistent: true');
  }
  objectOf({
    ttlMs: whole,
    leaseId: whole,
    persistent: onlyTrue('for an instance that expires give ttlMs or leaseId'),
  })(field, value);
};

function onlyTrue(instead: string): Check {
  return (field, value) => {
    if (value !== true) reject(field, value, `true; ${instead}`);
  };
}

const condition = objectOf({ key: text, equals: text, in: texts }, 'key');
const filterFields = {
  tags: texts,
  metadata: listOf(condition),
  versionRange: text,
  zones: texts,
  regions: texts,
  statuses: listOf(oneOf(...statuses)),
  ids: texts,
  addresses: texts,
  ports: listOf(whole),
  protocols: texts,
  callable: flag,
};
const filter = objectOf({ ...filterFields, except: listOf(objectOf(filterFields)) });
const consistency = oneOf('linearizable', 'stale');
const reading = { namespace: text, consistency, minRevision: whole, pageSize: whole, prefix: text, signal };
const watching = {
  namespace: text,
  service: text,
  servicePrefix: text,
  filter,
  consistency,
  signal,
  obeysRoutes: flag,
  cluster: text,
  fallback: flag,
  progressIntervalMs: whole,
  firstBatchTimeoutMs: whole,
  onInterrupted: callback,
};
const verb = oneOf('read', 'register', 'configure', 'operate', 'admin', 'identify');
const rule = objectOf({ verbs: listOf(verb), service: text, key: text, lock: text }, 'verbs');
const selector: Check = (field, value) => {
  const all = onlyTrue('for some instances give id, version, zone or host');
  objectOf({ id: text, version: text, zone: text, host: text, all })(field, value);
  const given = Object.values(value as object).filter((each) => each !== undefined && each !== '');
  if (given.length === 1) return;
  throw ClientError.invalidField(field, 'must have exactly one of id, version, zone, host, and all: true');
};
const changing = { force: flag, reason: text, signal };

/** Argument type checks by method. Each throws ClientError INVALID_FIELD; ranges and lengths are checked later. */
export const checkArguments = {
  client: objectOf({
    servers: anything,
    preferredServers: anything,
    namespace: text,
    zone: text,
    id: text,
    startTimeoutMs: whole,
    cacheDirectory: text,
    onWarning: callback,
    clock: anything,
    random: anything,
    callTimeoutMs: whole,
    attemptTimeoutMs: whole,
    spread: flag,
    failFast: flag,
    onRetry: callback,
    connect: callback,
    tls: objectOf({ ca: text, certificate: text, key: text }),
    token: secret,
    tokenFile: text,
    identity: text,
    identityKey: secret,
    identityRoots: text,
    openTelemetry: anything,
    serviceName: text,
    reportCalls: flag,
    passOverSlow: flag,
  }),
  register: objectOf({ instance: registration, lifetime, ...conditions, signal }, 'instance', 'lifetime'),
  batchRegister: objectOf(
    {
      instances: listOf(objectOf({ ...instanceFields, ...conditions }, 'service', 'id', 'endpoints')),
      lifetime,
      signal,
    },
    'instances',
    'lifetime',
  ),
  update: objectOf({ instance, incarnation: whole, ifModifyRevision: whole, signal }, 'instance', 'incarnation'),
  setStatus: objectOf({ ...key, status: oneOf(...statuses), incarnation: whole, signal }, 'service', 'id', 'status'),
  deregister: objectOf({ ...key, incarnation: whole, reason: text, signal }, 'service', 'id'),
  grantLease: objectOf({ ttlMs: whole, signal }, 'ttlMs'),
  revokeLease: objectOf({ leaseId: whole, reason: text, signal }, 'leaseId'),
  renewLease: objectOf({ leaseId: whole, clusterId: text, signal }, 'leaseId'),
  discover: objectOf({ ...reading, service: text, filter }, 'service'),
  resolve: objectOf({
    ...reading,
    endpoint: text,
    protocol: text,
    zone: text,
    limit: whole,
    caller: text,
    filter,
    cluster: text,
  }),
  resolver: objectOf({
    namespace: text,
    endpoint: text,
    protocol: text,
    prefer: texts,
    cluster: text,
    zone: text,
    limit: whole,
    caller: text,
    filter,
    policy: oneOf(...policies),
    loadBoundPercent: whole,
    slowStartMs: whole,
    onChange: callback,
    onFailed: callback,
    signal,
  }),
  pick: objectOf({ key: text, except: setOfTexts }),
  explain: objectOf({ ...reading, id: text }),
  read: objectOf(reading),
  listConfig: objectOf({ ...reading, prefix: text, keysOnly: flag }),
  configValue,
  configValues: byKey(configValue, 'values'),
  checkConfig: objectOf({ namespace: text, signal }),
  viewConfig: objectOf(
    { namespace: text, prefix: text, instance: text, parse: callback, onDenied: callback, onFailed: callback, signal },
    'parse',
  ),
  putConfig: objectOf({
    ...configChange,
    checkSchema: flag,
    flags: whole,
    secret: flag,
    ifVersion: whole,
    ifAbsent: flag,
  }),
  deleteConfig: objectOf({ ...configChange, ifVersion: whole }),
  txnConfig: objectOf({
    ...configChange,
    checkSchema: flag,
    compare: byKey(whole, 'versions'),
    then: listOf(configOperation),
    otherwise: listOf(configOperation),
  }),
  rollbackConfig: objectOf({ ...configChange, ifVersion: whole, toVersion: whole }),
  watchConfig: objectOf({
    namespace: text,
    prefix: text,
    allowStale: flag,
    onDenied: callback,
    onInterrupted: callback,
    signal,
  }),
  lock: objectOf({ namespace: text, ttlMs: whole, waitMs: whole, reason: text, signal }),
  drain: objectOf({ namespace: text, selector, reason: text, ttlMs: whole, force: flag, signal }, 'selector'),
  setPolicy: objectOf({
    namespace: text,
    route: objectOf(
      { shares: listOf(objectOf({ version: text, percent: whole }, 'version', 'percent')), reviewAfterMs: whole },
      'shares',
    ),
    tls: objectOf({ trust: text, certificate: text, names: texts }, 'trust'),
    guard: objectOf(
      { version: text, reporters: texts, steps: listOf(whole), stepTimeMs: whole, minCalls: whole, needsCheck: flag },
      'version',
    ),
    ifRevision: whole,
    failOpen: oneOf(...failOpenModes),
    warmUpMs: whole,
    zones: oneOf(...zoneModes),
    fallback: objectOf({ clusters: texts, atLeast: whole }, 'clusters'),
    reason: text,
    signal,
  }),
  remote: objectOf({ servers: texts, ca: text, gateway: text }, 'servers'),
  setRemote: objectOf({ reason: text, signal }),
  rollout: objectOf({ namespace: text, signal }),
  listPolicies: objectOf({ ...reading, service: text, history: flag }),
  map: objectOf({ namespace: text, service: text, windowMs: whole, signal }),
  problems: objectOf({ namespace: text, service: text, signal }),
  inventory: objectOf({ consistency, signal }),
  search: objectOf({ text, host: text, zone: text, consistency, signal }),
  listWatchers: objectOf({ namespace: text, behindRevision: whole, signal }),
  reportHealth: objectOf({ ...key, failing: flag, incarnation: whole, signal }, 'service', 'id'),
  list: objectOf(reading),
  backup: objectOf({ consistency, timeoutMs: whole, signal }),
  callOptions: objectOf({ timeoutMs: whole, signal }),
  watch: objectOf({ ...watching, acks: flag, since: whole, clusterId: text, once: flag, timeoutMs: whole }),
  watchSet: objectOf({ ...watching, onChange: callback, onFailed: callback }),
  keepAlive: objectOf({ leaseIds: listOf(whole), onLost: callback, onRenewed: callback, onTrouble: callback, signal }),
  openSession: objectOf({
    ttlMs: whole,
    restore: flag,
    onState: callback,
    onLost: callback,
    onRestored: callback,
    onTrouble: callback,
    onEnded: callback,
    signal,
  }),
  sessionInstance: objectOf(
    { ...instanceFields, endpoints: listOf(objectOf(endpointFields, 'address', 'port')) },
    'service',
    'id',
    'endpoints',
  ),
  server: objectOf(
    {
      ...instanceFields,
      endpoints: absentEndpoints,
      address: text,
      port: whole,
      protocol: text,
      ttlMs: whole,
      drainTimeoutMs: whole,
      onLost: callback,
    },
    'service',
  ),
  sessionKey: objectOf(key, 'service', 'id'),
  sessionRetire: objectOf({ timeoutMs: whole, drainTimeoutMs: whole, reason: text, signal }),
  sessionCall: objectOf({ timeoutMs: whole, reason: text, signal }),
  addMember: objectOf({ ...changing, peerAddress: text, learnerOnly: flag }, 'peerAddress'),
  changeMember: objectOf({ ...changing, memberId: text, byMemberId: text }, 'memberId'),
  replaceMember: objectOf({ ...changing, memberId: text, byMemberId: text }, 'memberId', 'byMemberId'),
  transferLeadership: text,
  whoAmI: objectOf({ can: objectOf({ verb, service: text, key: text, lock: text }, 'verb'), signal }),
  role: objectOf({ name: text, rules: listOf(rule), identities: texts }, 'name', 'rules', 'identities'),
  name: text,
  createToken: objectOf({ name: text, ttlMs: whole, renew: flag, token: secret, signal }, 'name'),
  tokenId: objectOf({ id: text }, 'id'),
  enforcement: oneOf('off', 'trial', 'on'),
  history: objectOf({ ...reading, service: text, id: text, limit: whole, beforeRevision: whole, timeline: flag }),
  restoreInstances: objectOf(
    {
      removals: listOf(objectOf({ key: objectOf(key, 'service', 'id'), revision: whole }, 'key', 'revision')),
      dryRun: flag,
      reason: text,
      signal,
    },
    'removals',
  ),
  statusOf: objectOf({ timeoutMs: whole, withActivity: flag, signal }),
} as const satisfies Record<string, Check>;
