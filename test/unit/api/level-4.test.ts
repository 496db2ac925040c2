// Features of level 4, which lower levels reject with a field error.
import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { parseRegister, parseSetStatus, parseUpdate } from '../../../src/registry/api/registry/parse-writes.ts';
import { ReplicatedRegistryApi } from '../../../src/registry/api/registry/registry-api.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { noSessions, ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { plainSpec, registerBytes } from '../../kit/support/api/requests.ts';
import { sentFields } from '../../kit/doubles/sent-fields.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';

const { v1 } = rollcall;
const caller = { actor: 'anonymous', origin: '127.0.0.1:9' };
const key = { namespace: 'shop', service: 'cart', id: 'cart-1' };

async function registered(featureLevel: number): Promise<{ api: ReplicatedRegistryApi; replica: ReplicaDouble }> {
  const replica = new ReplicaDouble();
  if (featureLevel > 1) replica.driver.raiseLevel(featureLevel);
  const api = new ReplicatedRegistryApi({
    replica,
    hub: replica.hub,
    admission: new Admission(),
    sessions: noSessions,
    access: permissiveAccess(),
  });
  await api.register(parseRegister(registerBytes({}, { persistent: true })), caller);
  return { api, replica };
}

const update = (version: string, ifModifyRevision: number) =>
  parseUpdate(
    v1.UpdateRequest.encode({ instance: { ...plainSpec, version }, incarnation: 1, ifModifyRevision }).finish(),
  );
const setStatus = (rest: rollcall.v1.SetStatusRequest.$Properties) =>
  parseSetStatus(v1.SetStatusRequest.encode({ key, ...rest }).finish());

function specIn({ state }: ReplicaDouble): rollcall.v1.InstanceSpec {
  const view = state.view('shop', 'cart', 'cart-1') ?? new Uint8Array();
  return v1.InstanceView.decode(view).spec as rollcall.v1.InstanceSpec;
}

describe('an update with if_modify_revision', () => {
  it('is rejected after a concurrent update, so that none is lost', async () => {
    const { api, replica } = await registered(4);
    const first = await api.update(update('1', 1), caller);
    expect(first).toMatchObject({ changed: true, header: { revision: 2 } });
    await expect(api.update(update('2', 1), caller)).rejects.toMatchObject({
      reason: 'CHANGED_MEANWHILE',
      code: 'ABORTED',
      field: 'if_modify_revision',
      message: 'shop/cart/cart-1 was changed at revision 2: read it again and retry',
    });
    expect(specIn(replica).version).toBe('1');
    expect(await api.update(update('2', first.header.revision), caller)).toMatchObject({ changed: true });
  });

  it('is rejected below level 4, where an unconditional update still works', async () => {
    const { api, replica } = await registered(3);
    await expect(api.update(update('1', 1), caller)).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      field: 'if_modify_revision',
      message:
        'if_modify_revision: needs feature level 4, but the cluster is at 3; ' +
        'upgrade all members, then it rises by itself',
    });
    expect(await api.update(update('1', 0), caller)).toMatchObject({ changed: true });
    expect(specIn(replica).version).toBe('1');
  });
});

describe('a registration with defaults filled in', () => {
  it('can be retried after the level rises, while a different request is rejected', async () => {
    const { api, replica } = await registered(3);
    const asked = new Uint8Array([1]);
    const request = { ...parseRegister(registerBytes({}, { persistent: true, requestId: 'first' })), asked };
    const first = await api.register(request, caller);
    replica.driver.raiseLevel(4);
    expect(await api.register(request, caller)).toEqual(first);
    const other = { ...parseRegister(registerBytes({}, { ttlMs: 5_000, requestId: 'first' })), asked };
    await expect(api.register(other, caller)).rejects.toMatchObject({ reason: 'REQUEST_ID_REUSED' });
  });
});

describe('SetStatus', () => {
  it('changes only the status, is idempotent, and supports fencing', async () => {
    const { api, replica } = await registered(4);
    await api.update(update('1.2.3', 0), caller);
    const before = specIn(replica);
    expect(await api.setStatus(setStatus({ status: 3 }), caller)).toMatchObject({
      changed: true,
      header: { revision: 3 },
    });
    expect(sentFields(specIn(replica))).toEqual({ ...sentFields(before), status: 3 });
    expect(await api.setStatus(setStatus({ status: 3, incarnation: 1 }), caller)).toMatchObject({ changed: false });
    const other = api.setStatus(setStatus({ status: 2, incarnation: 9 }), caller);
    await expect(other).rejects.toMatchObject({ reason: 'SUPERSEDED', field: 'incarnation' });
    const absent = api.setStatus(setStatus({ key: { ...key, id: 'x' }, status: 2 }), caller);
    await expect(absent).rejects.toMatchObject({ reason: 'UNKNOWN_INSTANCE', field: 'key.id' });
  });

  it('treats an unset status as UP', async () => {
    const { api } = await registered(4);
    expect(await api.setStatus(setStatus({ status: 2 }), caller)).toMatchObject({ changed: false });
  });

  it('is rejected below level 4 with a field error', async () => {
    const { api } = await registered(3);
    const refused = api.setStatus(setStatus({ status: 3 }), caller);
    await expect(refused).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'status' });
  });
});
