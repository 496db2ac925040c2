// Protobuf maps are unordered, and Go clients randomize the order, so equal requests can have different bytes.
import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { checkSpec } from '../../../src/registry/api/registry/parse-spec.ts';
import { parseBatchRegister, parseRegister, parseUpdate } from '../../../src/registry/api/registry/parse-writes.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { noSessions, ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { plainSpec, registerBytes, specBytes } from '../../kit/support/api/requests.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

const { v1 } = rollcall;
const caller = { actor: 'anonymous', origin: '127.0.0.1:9' };
const first = { zone: 'a', build: '71', ünï: '', Zone: 'long enough to move what stands behind it' };
const again = Object.fromEntries(Object.entries(first).toReversed());

function apiOfDouble(): ReplicatedRegistryApi {
  const replica = new ReplicaDouble();
  return new ReplicatedRegistryApi({
    replica,
    hub: replica.hub,
    admission: new Admission(),
    sessions: noSessions,
    access: permissiveAccess(),
  });
}

describe('metadata in another order', () => {
  it('gives the same bytes, with every other field at its place', () => {
    const unknown = Buffer.from([0x7a, 2, 1, 2]);
    const sent = [first, again].map((metadata) => Buffer.concat([unknown, specBytes({ metadata }), unknown]));
    const [one, other] = sent.map((bytes) => Buffer.from(checkSpec(bytes).bytes));
    expect(sent[0]?.equals(sent[1] as Buffer)).toBe(false);
    expect(other?.toString('hex')).toBe(one?.toString('hex'));
    expect(one?.subarray(0, 4)).toEqual(unknown);
    expect(one?.subarray(-4)).toEqual(unknown);
    expect(v1.InstanceSpec.decode(one as Buffer).metadata).toEqual(first);
    expect(one?.length).toBe(sent[0]?.length);
  });

  it('is the same request: a retry returns the first result', async () => {
    const api = apiOfDouble();
    const register = (metadata: Record<string, string>) =>
      api.register(parseRegister(registerBytes({ metadata }, { ttlMs: 10_000, requestId: 'r1' })), caller);
    expect(await register(again)).toEqual(await register(first));
  });

  it('is the same content: an update changes nothing, and a batch keeps it', async () => {
    const api = apiOfDouble();
    const persistent = parseRegister(registerBytes({ metadata: first }, { persistent: true }));
    const { incarnation } = await api.register(persistent, caller);
    const instance = { ...plainSpec, metadata: again };
    const update = parseUpdate(v1.UpdateRequest.encode({ instance, incarnation }).finish());
    expect(await api.update(update, caller)).toMatchObject({ changed: false, header: { revision: 1 } });
    const items = [{ instance, keepEqual: true }];
    const batch = parseBatchRegister(v1.BatchRegisterRequest.encode({ items, persistent: true }).finish());
    expect((await api.batchRegister(batch, caller)).results).toEqual([{ status: 'kept', incarnation }]);
  });
});
