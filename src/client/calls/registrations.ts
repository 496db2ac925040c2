import { checkArguments } from '../arguments.ts';
import { fromBatchRegistered, fromHeader, fromRegistered } from '../convert.ts';
import { toBatchItem, toKey, toLifetime, toSpec, toStatus } from '../convert.ts';
import type * as types from '../types.ts';
import type { RepeatableWrites } from './repeatable-writes.ts';

// The rollcall.v1.Registry methods that modify instances.

export async function registerInstance(
  writes: RepeatableWrites,
  options: types.RegistrationOptions,
): Promise<types.Registered> {
  checkArguments.register('', options);
  const { ifAbsent = false, ifIncarnation = 0 } = options;
  const instance = toSpec(options.instance);
  const request = { instance, ...toLifetime(options.lifetime), ifAbsent, ifIncarnation };
  const response = await writes.send('register', request, options);
  const { incarnation, leaseId, ttlMs, replaced } = response;
  const { id, endpoints } = fromRegistered(response.instance ?? instance);
  return { header: fromHeader(response.header), id, endpoints, incarnation, leaseId, ttlMs, replaced };
}

export async function registerBatch(
  writes: RepeatableWrites,
  options: types.BatchRegisterOptions,
): Promise<types.BatchRegistered> {
  checkArguments.batchRegister('', options);
  const request = { items: options.instances.map(toBatchItem), ...toLifetime(options.lifetime) };
  return fromBatchRegistered(await writes.send('batchRegister', request, options));
}

export async function updateInstance(writes: RepeatableWrites, options: types.UpdateOptions): Promise<types.Updated> {
  checkArguments.update('', options);
  const { ifModifyRevision = 0, incarnation, instance } = options;
  const request = { instance: toSpec(instance), incarnation, ifModifyRevision };
  const { changed, header } = await writes.send('update', request, options);
  return { header: fromHeader(header), changed };
}

export async function setInstanceStatus(
  writes: RepeatableWrites,
  options: types.SetStatusOptions,
): Promise<types.Updated> {
  checkArguments.setStatus('', options);
  const request = { key: toKey(options), status: toStatus(options.status), incarnation: options.incarnation ?? 0 };
  const { changed, header } = await writes.send('setStatus', request, options);
  return { header: fromHeader(header), changed };
}

export async function deregisterInstance(
  writes: RepeatableWrites,
  options: types.DeregisterOptions,
): Promise<types.Deregistered> {
  checkArguments.deregister('', options);
  const { incarnation = 0, reason = '' } = options;
  const { existed, header } = await writes.send('deregister', { key: toKey(options), incarnation, reason }, options);
  return { header: fromHeader(header), existed };
}
