// Configuration as programs use it: a client and a real member in this process.
import { describe, expect, it } from 'vitest';
import type { ConfigChange } from '../../../src/client/config/config-types.ts';
import { startRegistry } from '../../../src/testkit/index.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

const registry = await startRegistry();
cleanUp(() => registry.stop());
const client = newClient({ servers: registry.address });

describe('a key', () => {
  it('records the versions of its value and their authors', async () => {
    const { config } = client;
    expect(await config.put('web/timeout', '5s', { reason: 'slow disks' })).toMatchObject({
      version: 1,
      changed: true,
    });
    expect(await config.put('web/timeout', '5s')).toMatchObject({ version: 1, changed: false });
    await config.put('web/timeout', '9s');
    const { entry } = await config.get('web/timeout');
    expect(entry).toMatchObject({ text: '9s', version: 2, identity: 'anonymous', deleted: false });
    const { entries } = await config.history('web/timeout');
    expect(entries.map(({ reason, text, version }) => [version, text, reason])).toEqual([
      [2, '9s', ''],
      [1, '5s', 'slow disks'],
    ]);
  });

  it('has flags of up to 64 bits', async () => {
    const write = (flags: bigint) => client.config.txn({ then: [{ put: 'flagged', value: '', flags }] });
    await write(2n ** 64n - 1n);
    for (const flags of [-1n, 2n ** 64n]) await expect(write(flags)).rejects.toThrow('0 to 2^64 - 1');
    expect((await client.config.get('flagged')).entry).toMatchObject({
      consulFlags: '18446744073709551615',
      lock: false,
    });
  });

  it('returns its whole history, even across several pages', async () => {
    const { config } = client;
    for (const text of ['a', 'b', 'c', 'd', 'e']) await config.put('large', text.repeat(400 * 1024));
    const { entries } = await config.history('large');
    expect(entries.map(({ text, version }) => [version, text[0]])).toEqual([
      [5, 'e'],
      [4, 'd'],
      [3, 'c'],
      [2, 'b'],
      [1, 'a'],
    ]);
  });

  it('is written only if the conditions hold', async () => {
    const { config } = client;
    await config.put('conditions', 'a', { ifAbsent: true });
    await expect(config.put('conditions', 'b', { ifAbsent: true })).rejects.toMatchObject({
      reason: 'ALREADY_REGISTERED',
    });
    await expect(config.put('conditions', 'b', { ifVersion: 7 })).rejects.toMatchObject({
      reason: 'CHANGED_MEANWHILE',
      message: 'conditions is at version 1, not at version 7; read it again',
    });
    expect(await config.put('conditions', 'b', { ifVersion: 1 })).toMatchObject({ version: 2 });
  });

  it('can be restored after deletion', async () => {
    const { config } = client;
    await config.put('precious', 'gold');
    expect(await config.delete('precious')).toMatchObject({ existed: true });
    expect((await config.get('precious')).entry).toBeUndefined();
    expect(await config.delete('precious')).toMatchObject({ existed: false });
    expect(await config.rollback('precious')).toMatchObject({ version: 3 });
    expect((await config.get('precious')).entry?.text).toBe('gold');
  });

  it('rolls back to an earlier version, but not to an unknown one', async () => {
    const { config } = client;
    for (const value of ['1', '2', '3']) await config.put('steps', value);
    expect(await config.rollback('steps')).toMatchObject({ version: 4 });
    expect((await config.get('steps')).entry?.text).toBe('2');
    await config.rollback('steps', { toVersion: 1 });
    expect((await config.get('steps')).entry?.text).toBe('1');
    await expect(config.rollback('steps', { toVersion: 99 })).rejects.toThrow('available versions: 5, 4, 3, 2, 1');
  });
});

it('a transaction runs one of two branches, depending on its comparisons', async () => {
  const { config } = client;
  await config.put('a', '1');
  const swap = {
    compare: { a: 1, b: 0 },
    then: [{ put: 'b', value: '1' }, { delete: 'a' }],
    otherwise: [{ delete: 'b' }],
  };
  expect(await config.txn(swap)).toMatchObject({ succeeded: true, versions: [1, 2] });
  expect(await config.txn(swap)).toMatchObject({ succeeded: false, versions: [2] });
  const { entries } = await config.list({ prefix: 'a' });
  expect(entries).toEqual([]);
});

it('a list has all keys of a prefix in order, whatever their size is', async () => {
  const { config } = client;
  const value = Buffer.alloc(500_000, 'x');
  const keys = Array.from({ length: 12 }, (_, i) => `large/${String.fromCharCode(97 + i)}`);
  for (const key of keys) await config.put(key, value);
  const { entries } = await config.list({ prefix: 'large/' });
  expect(entries.map(({ key }) => key)).toEqual(keys);
  expect(entries.every((entry) => entry.value.length === value.length)).toBe(true);
});

it('a watch with an invalid prefix is rejected, and the member keeps serving', async () => {
  await expect(client.config.watch({ prefix: 'a\nb' }).next()).rejects.toMatchObject({ reason: 'INVALID_FIELD' });
  expect(await client.config.put('after', '1')).toMatchObject({ version: 1 });
});

it('a watch sends a snapshot, then each change, and resumes after an outage', async () => {
  const { config } = client;
  await config.put('watched/a', '1');
  const watch = config.watch({ prefix: 'watched/' });
  const next = async (): Promise<ConfigChange> => {
    const { value } = await watch.next();
    if (value === undefined) throw new Error('the watch has ended');
    return value as ConfigChange;
  };
  expect([...(await next()).entries.keys()]).toEqual(['watched/a']);
  await config.put('watched/b', '2');
  expect((await next()).changed).toMatchObject([{ key: 'watched/b', text: '2' }]);
  registry.disconnect();
  const other = newClient({ servers: registry.address });
  registry.reconnect();
  await other.config.delete('watched/a');
  const change = await next();
  expect(change.changed).toMatchObject([{ key: 'watched/a', deleted: true }]);
  expect([...change.entries.keys()]).toEqual(['watched/b']);
  await watch.return?.();
});
