// Input that older members cannot handle: service names with "_", which would halt them, and port 0.
import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import {
  parseResolve,
  parseDrain,
  parseExplain,
  parseUndrain,
} from '../../../src/registry/api/traffic/parse-traffic.ts';
import { parseDiscover, parseListServices } from '../../../src/registry/api/registry/parse-reads.ts';
import { checkSpec } from '../../../src/registry/api/registry/parse-spec.ts';
import { parseSession } from '../../../src/registry/api/sessions/parse-session.ts';
import {
  parseBatchRegister,
  parseDeregister,
  parseRegister,
  parseSetStatus,
  parseUpdate,
} from '../../../src/registry/api/registry/parse-writes.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { SessionHub } from '../../../src/registry/api/sessions/session-hub.ts';
import type { SessionResponse } from '../../../src/registry/api/types.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { noSessions } from '../../kit/doubles/replica-double.ts';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';
import { plainEndpoint, plainSpec, specBytes } from '../../kit/support/api/requests.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const { v1 } = rollcall;
const service = 'billing_api';
const instance = { ...plainSpec, service };
const key = { namespace: 'shop', service, id: 'cart-1' };

interface Double extends TrafficDouble {
  readonly registry: ReplicatedRegistryApi;
}

function doubleAt(level: number): Double {
  const double = new TrafficDouble({ level });
  const { replica } = double;
  const registry = new ReplicatedRegistryApi({
    replica,
    hub: replica.hub,
    admission: new Admission(),
    sessions: noSessions,
    access: permissiveAccess(),
  });
  return Object.assign(double, { registry });
}

/** Sends one write over a new session, and returns the stream's response or error. */
function writeOf(
  { replica }: TrafficDouble,
  operation: rollcall.v1.SessionOperation.$Properties,
): Promise<SessionResponse> {
  const hub = new SessionHub({
    replica,
    clock: replica.clock,
    random: new SeededRandom(1),
    onFatal: (error) => {
      throw error;
    },
    access: permissiveAccess(),
    quotas: new Quotas(),
  });
  const operations = [{ register: { instance: plainSpec } }, operation];
  const command = parseSession(v1.SessionRequest.encode({ write: { sequence: 1, operations } }).finish());
  if (command.kind !== 'write') throw new Error(`parsed as ${command.kind}`);
  return new Promise((resolve, reject) => {
    const open = { sessionId: 0, ttlMs: 5_000, requestId: '', attachment: 0, clusterId: '' };
    const sink = {
      send: (response: SessionResponse) => {
        if (response.kind === 'written') resolve(response);
      },
      end: (error: RollcallError | undefined) => reject(error ?? new Error('the session was closed')),
    };
    hub.open(open, sink, caller).receive(command);
  });
}

const writes: readonly [what: string, field: string, write: (double: Double) => Promise<unknown>][] = [
  [
    'Register',
    'instance.service',
    ({ registry }) =>
      registry.register(parseRegister(v1.RegisterRequest.encode({ instance, ttlMs: 5_000 }).finish()), caller),
  ],
  [
    'Register of what a member completes',
    'instance.service',
    ({ registry }) => {
      const bytes = v1.RegisterRequest.encode({ instance: { ...instance, id: '' }, ttlMs: 5_000 }).finish();
      return registry.register(parseRegister(bytes, '10.0.0.1'), caller);
    },
  ],
  [
    'BatchRegister',
    'items[1].instance.service',
    ({ registry }) => {
      const items = [{ instance: plainSpec }, { instance }];
      return registry.batchRegister(
        parseBatchRegister(v1.BatchRegisterRequest.encode({ items, persistent: true }).finish()),
        caller,
      );
    },
  ],
  [
    'Update',
    'instance.service',
    ({ registry }) =>
      registry.update(parseUpdate(v1.UpdateRequest.encode({ instance, incarnation: 1 }).finish()), caller),
  ],
  [
    'SetStatus',
    'key.service',
    ({ registry }) =>
      registry.setStatus(parseSetStatus(v1.SetStatusRequest.encode({ key, status: 3 }).finish()), caller),
  ],
  [
    'Deregister',
    'key.service',
    ({ registry }) => registry.deregister(parseDeregister(v1.DeregisterRequest.encode({ key }).finish()), caller),
  ],
  [
    'a registration of a session',
    'write.operations[1].register.instance.service',
    (double) => writeOf(double, { register: { instance } }),
  ],
  [
    'an update of a session',
    'write.operations[1].update.instance.service',
    (double) => writeOf(double, { update: { instance, incarnation: 1 } }),
  ],
  [
    'a deregistration of a session',
    'write.operations[1].deregister.key.service',
    (double) => writeOf(double, { deregister: { key } }),
  ],
  [
    'Drain',
    'service',
    ({ api }) =>
      api.drain(parseDrain(v1.DrainRequest.encode({ service, selector: { all: true }, force: true }).finish()), caller),
  ],
  [
    'Undrain',
    'service',
    ({ api }) =>
      api.undrain(parseUndrain(v1.UndrainRequest.encode({ service, selector: { all: true } }).finish()), caller),
  ],
];

/** The proposed commands, except those that open sessions. */
function named({ replica }: TrafficDouble): string[] {
  return replica.commands.map(({ body }) => JSON.stringify(body)).filter((body) => body.includes(service));
}

describe.each(writes)('%s', (what, field, write) => {
  it('rejects a service with "_" while a member runs an older version, and proposes nothing', async () => {
    const double = doubleAt(7);
    await expect(write(double)).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      field,
      message:
        `${field}: has "_", which needs feature level 8, but the cluster is at 7; ` +
        'upgrade all members, then it rises by itself',
    });
    expect(named(double)).toEqual([]);
  });

  it('accepts such a service once the feature level has risen', async () => {
    const double = doubleAt(8);
    const refused = await write(double).then(
      () => '',
      (error: unknown) => (error instanceof RollcallError ? error.reason : String(error)),
    );
    expect(refused).toBe(what === 'Update' || what === 'SetStatus' ? 'UNKNOWN_INSTANCE' : '');
    expect(named(double)).not.toEqual([]);
  });
});

it('a service with "_" can be read by name or prefix at any feature level', async () => {
  const { api, registry } = doubleAt(7);
  const found = await registry.discover(parseDiscover(v1.DiscoverRequest.encode({ service }).finish()), caller);
  expect(found).toMatchObject({ known: false, views: [] });
  const listed = parseListServices(v1.ListServicesRequest.encode({ prefix: 'billing_' }).finish());
  expect(await registry.listServices(listed, caller)).toMatchObject({ services: [] });
  const resolved = await api.resolve(parseResolve(v1.ResolveRequest.encode({ service }).finish()), caller);
  expect(resolved.endpoints).toEqual([]);
  const explained = await api.explain(parseExplain(v1.ExplainRequest.encode({ service }).finish()), caller);
  expect(explained.instances).toEqual([]);
});

describe('an instance without a port', () => {
  const spec = checkSpec(specBytes({ endpoints: [{ ...plainEndpoint, port: 0 }] }), 'instance', { isPortless: true });
  const lifetime = { kind: 'persistent' } as const;
  const conditions = { ifAbsent: false, ifIncarnation: 0 };
  const register = ({ registry }: Double): Promise<unknown> =>
    registry.register({ spec, lifetime, ...conditions, requestId: '' }, caller);

  it('is rejected while a member runs an older version, which would call port 0', async () => {
    const double = doubleAt(7);
    const field = 'endpoints[0].port';
    await expect(register(double)).rejects.toMatchObject({
      field: `instance.${field}`,
      message: expect.stringContaining('is 0, which needs feature level 8, but the cluster is at 7') as string,
    });
    const items = [{ spec, ...conditions, keepEqual: true }];
    const batch = double.registry.batchRegister({ items, lifetime, requestId: '' }, caller);
    await expect(batch).rejects.toMatchObject({ field: `items[0].instance.${field}` });
    expect(double.replica.commands).toEqual([]);
  });

  it('is registered once the level has risen', async () => {
    await expect(register(doubleAt(8))).resolves.toMatchObject({ incarnation: 1 });
  });
});
