// A request at its limits may become a longer command, and a command that cannot be encoded ends the member. So each
// method that writes gets the largest request that it accepts, from a caller with the longest name.
import { describe, expect, it } from 'vitest';
import { AccessApi } from '../../../src/registry/api/access/access-api.ts';
import { Admission } from '../../../src/registry/api/admission.ts';
import { appliedLimits } from '../../../src/domain/applied.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { ReplicaClusterApi } from '../../../src/registry/api/cluster/cluster-api.ts';
import { LocksApi } from '../../../src/registry/api/locks/locks-api.ts';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { parseSession } from '../../../src/registry/api/sessions/parse-session.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { toOperations } from '../../../src/registry/api/sessions/session-operations.ts';
import { ServiceView } from '../../../src/registry/routing/service-view.ts';
import { TrafficApi } from '../../../src/registry/api/traffic/traffic-api.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { must } from '../../../src/base/assert.ts';
import type { RollcallError } from '../../../src/domain/errors.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { GrpcServer } from '../../../src/frontends/grpc/grpc-server.ts';
import { ownServices } from '../../../src/frontends/grpc/router.ts';
import { encodeMembership } from '../../../src/core/raft/system-entries.ts';
import { encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { frameBytesMax } from '../../../src/core/storage/log/frame.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { RecordingObserver } from '../../kit/doubles/grpc-harness.ts';
import { noSessions } from '../../kit/doubles/replica-double.ts';
import { localCallers, loneCluster } from '../../kit/doubles/traffic-double.ts';
import { plainEndpoint } from '../../kit/support/api/requests.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const { v1 } = rollcall;
const { configValueBytesMax, requestBytesMax, specBytesMax } = apiLimits;
const longest = 'x'.repeat(256);
const caller = { actor: `cert:${longest}`.slice(0, 256), origin: longest, address: () => '10.0.0.1' };
const place = { namespace: 'n'.repeat(128), service: 's'.repeat(128) };
const keyOf = (i: number) => ({ ...place, id: `${i}`.padEnd(256, 'i') });
const key = keyOf(0);
const cause = { reason: longest, requestId: 'r'.repeat(64) };
const number = Number.MAX_SAFE_INTEGER;

/** An instance of this many bytes, most of them in a field that this version does not know. */
function specOf(i: number, bytes: number, endpoint: rollcall.v1.IEndpoint = plainEndpoint): Buffer {
  const known = v1.InstanceSpec.encode({ ...keyOf(i), endpoints: [endpoint] }).finish();
  return Buffer.concat([known, filler(bytes - known.length)]);
}

/** An unknown field of this many bytes. */
function filler(bytes: number): Uint8Array {
  const headBytes = bytes < 131 ? 3 : bytes < 16_388 ? 4 : 5;
  const filled = new WireWriter().bytesPresent(100, new Uint8Array(bytes - headBytes)).finish();
  expect(filled.length).toBe(bytes);
  return filled;
}

function register(endpoint: rollcall.v1.IEndpoint, bytes: number): Uint8Array {
  const rest = v1.RegisterRequest.encode({ ttlMs: 86_400_000, requestId: cause.requestId }).finish();
  return Buffer.concat([new WireWriter().bytesPresent(1, specOf(0, bytes, endpoint)).finish(), rest]);
}

/** 1,000 instances with the longest names, in a message that is filled up to its limit. */
function thousand(item: (spec: Uint8Array) => Uint8Array, rest: Uint8Array): Uint8Array {
  const each = Math.floor((requestBytesMax - rest.length) / 1_000);
  const items = Array.from({ length: 1_000 }, (_, i) => {
    const headBytes = item(new Uint8Array(each - 20)).length - (each - 20);
    return item(specOf(i, each - headBytes));
  });
  const bytes = Buffer.concat([...items, rest]);
  expect(bytes.length).toBeGreaterThan(requestBytesMax - 1_000);
  expect(bytes.length).toBeLessThanOrEqual(requestBytesMax);
  return bytes;
}

function batch(): Uint8Array {
  const rest = v1.BatchRegisterRequest.encode({ ttlMs: 86_400_000, requestId: cause.requestId }).finish();
  const item = (spec: Uint8Array): Uint8Array =>
    new WireWriter().beginMessage(1).bytesPresent(1, spec).boolPresent(2, true).endMessage().finish();
  return thousand(item, rest);
}

function txn(field: 'then' | 'otherwise'): Uint8Array {
  const put = (name: string, bytes: number): rollcall.v1.ConfigOperation.$Properties => ({
    key: name,
    value: new Uint8Array(bytes),
  });
  const request = (last: number): Uint8Array =>
    v1.TxnConfigRequest.encode({ [field]: [put('a', configValueBytesMax), put('b', last)] }).finish();
  const bytes = request(configValueBytesMax - (request(configValueBytesMax).length - requestBytesMax));
  expect(bytes.length).toBe(requestBytesMax);
  return bytes;
}

/** Rules without a namespace, which the member adds, and one that fills the remaining space. */
function role(): Uint8Array {
  const rules = Array.from({ length: 99 }, (_, i) => ({ verbs: [1, 2, 3, 4, 5], service: `s${i}*` }));
  const request = (last: number): Uint8Array =>
    v1.PutRoleRequest.encode({
      role: { name: 'r'.repeat(64), rules: [...rules, { verbs: [1], key: `n/${'k'.repeat(last)}` }] },
    }).finish();
  const bytes = request(2 * requestBytesMax - request(requestBytesMax).length);
  expect(bytes.length).toBe(requestBytesMax);
  return bytes;
}

const configKey = { namespace: place.namespace, key: 'k'.repeat(2_048) };
const lock = { namespace: place.namespace, name: 'l'.repeat(512), leaseId: number };
const selector = { version: '\u{ffff}'.repeat(42) };

/** Keyed by method, optionally followed by a space and a variant name. */
const requests: Readonly<Record<string, Uint8Array>> = {
  Register: register(plainEndpoint, specBytesMax),
  'Register without an address': register({ ...plainEndpoint, address: '' }, specBytesMax - 12),
  BatchRegister: batch(),
  Update: Buffer.concat([
    new WireWriter().bytesPresent(1, specOf(0, specBytesMax)).finish(),
    v1.UpdateRequest.encode({ incarnation: number, ifModifyRevision: number, requestId: cause.requestId }).finish(),
  ]),
  SetStatus: v1.SetStatusRequest.encode({ key, status: 4, incarnation: number, requestId: cause.requestId }).finish(),
  Deregister: v1.DeregisterRequest.encode({ key, incarnation: number, ...cause }).finish(),
  GrantLease: v1.GrantLeaseRequest.encode({ ttlMs: 86_400_000, requestId: cause.requestId }).finish(),
  RevokeLease: v1.RevokeLeaseRequest.encode({ leaseId: number, ...cause }).finish(),
  Drain: v1.DrainRequest.encode({ ...place, selector, reason: longest, ttlMs: 31_536_000_000, force: true }).finish(),
  Undrain: v1.UndrainRequest.encode({ ...place, selector, reason: longest }).finish(),
  ConfigPut: v1.PutConfigRequest.encode({
    ...configKey,
    ...cause,
    value: new Uint8Array(configValueBytesMax),
    flags: number,
    ifVersion: number,
  }).finish(),
  ConfigDelete: v1.DeleteConfigRequest.encode({ ...configKey, ...cause, ifVersion: number }).finish(),
  'ConfigTxn then': txn('then'),
  'ConfigTxn otherwise': txn('otherwise'),
  ConfigRollback: v1.RollbackConfigRequest.encode({ ...configKey, ...cause, toVersion: number }).finish(),
  SetApplied: v1.SetAppliedRequest.encode({
    source: `${place.namespace}/${'s'.repeat(64)}`,
    records: Array.from({ length: appliedLimits.objectsMax }, (_, i) => {
      return { kind: 'setting', namespace: place.namespace, name: `${i}`.padEnd(2_048, 'k'), digest: 'd'.repeat(64) };
    }),
  }).finish(),
  Lock: v1.LockRequest.encode({ ...lock, reason: longest, waitMs: 0 }).finish(),
  Unlock: v1.UnlockRequest.encode(lock).finish(),
  PutRole: role(),
  DeleteRole: v1.DeleteRoleRequest.encode({ name: 'r'.repeat(64) }).finish(),
  CreateToken: v1.CreateTokenRequest.encode({ name: 't'.repeat(64), sha256: 'a'.repeat(64) }).finish(),
  RevokeToken: v1.RevokeTokenRequest.encode({ name: 't'.repeat(64) }).finish(),
  SetEnforcement: v1.SetEnforcementRequest.encode({ enforcement: 2 }).finish(),
  RemoveMember: v1.RemoveMemberRequest.encode({ memberId: 'c', reason: longest }).finish(),
};

/** All unary methods on one member, with a real state. */
function setUp() {
  const config = new ConfigDouble();
  const { replica } = config;
  replica.driver.raiseLevel(10);
  const { clock, hub } = replica;
  const access = new Access({
    permissions,
    state: () => replica.state,
    administrators: [caller.actor],
    wallMs: () => clock.wallMs(),
    onRejected: () => undefined,
    onChanged: () => undefined,
  });
  const admission = new Admission();
  const random = new SeededRandom(1);
  const fatal: unknown[] = [];
  const parts = { replica, hub, admission, clock, random, access };
  const { calls } = new GrpcServer({
    services: (context) =>
      ownServices(context, {
        registry: new ReplicatedRegistryApi({ ...parts, sessions: noSessions }),
        traffic: new TrafficApi({
          ...parts,
          view: new ServiceView({ replica }),
          clusters: loneCluster(replica, access),
          callers: localCallers(replica, access),
          checks: { checksOf: () => [] },
          reports: { report: async () => ({ ttlMs: 1 }) },
          quotas: new Quotas(),
        }),
        cluster: new ReplicaClusterApi({
          ...parts,
          version: '1',
          peerAddress: 'a:1',
          clientAddress: 'a:2',
          sessionStreams: () => 0,
        }),
        config: config.api,
        locks: new LocksApi({ ...parts, quotas: new Quotas() }),
        access: new AccessApi({ replica, access, wallMs: () => clock.wallMs() }),
      }),
    access,
    clock,
    observer: new RecordingObserver(),
    onError: (error) => fatal.push(error),
    quotas: new Quotas(),
  });
  return { calls, fatal, replica };
}

describe('the largest request', () => {
  const refused: Readonly<Record<string, string>> = {
    'ConfigTxn then': 'then',
    'ConfigTxn otherwise': 'then',
    PutRole: 'role',
  };

  it.each(Object.entries(requests))(
    'of %s becomes a command, or is rejected with a field error',
    async (title, bytes) => {
      const { calls, fatal, replica } = setUp();
      const [method = ''] = title.split(' ');
      const outcome = await calls.run(method, bytes, caller, { on: () => undefined }).then(
        () => undefined,
        (error: unknown) => error as RollcallError,
      );
      expect(fatal).toEqual([]);
      const field = refused[title];
      if (field !== undefined) {
        expect(outcome).toMatchObject({ reason: 'INVALID_FIELD', field });
        expect(outcome?.message).toMatch(/at most 1048576 are allowed; split it into several requests$/);
        return;
      }
      const [membershipCause] = replica.admin.causes;
      if (membershipCause !== undefined) {
        const voter = { id: 'a', directoryId: '0'.repeat(32), peerAddress: 'a:1' };
        const membership = { voters: [voter], outgoing: [], learners: [], learnersNext: [], removedIds: [] };
        expect(encodeMembership(membership, membershipCause).length).toBeGreaterThan(3 * 256);
        return;
      }
      const command = must(replica.commands[0], 'a command');
      expect(encodeCommand(command).length).toBeLessThan(frameBytesMax / 2);
    },
  );

  it('of a session becomes a command', () => {
    const operation = (spec: Uint8Array): Uint8Array =>
      new WireWriter().beginMessage(2).beginMessage(1).bytesPresent(1, spec).endMessage().endMessage().finish();
    const written = thousand(operation, v1.SessionWrite.encode({ sequence: number }).finish());
    const parsed = parseSession(new WireWriter().bytesPresent(2, written).finish());
    if (parsed.kind !== 'write') throw new Error(parsed.kind);
    const body = { kind: 'write-session', sessionId: number, attachment: number, sequence: number } as const;
    const command = { ...caller, ...cause, body: { ...body, operations: toOperations(parsed.operations) } };
    expect(encodeCommand(command).length).toBeLessThan(frameBytesMax / 2);
  });
});
