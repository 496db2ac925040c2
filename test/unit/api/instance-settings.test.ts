import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import { isSettingKey, valuesFor } from '../../../src/domain/settings/releases.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { ConfigBatch } from '../../../src/registry/api/config/config-types.ts';
import { parseTxnConfig } from '../../../src/registry/api/config/parse-config.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { caller } from '../../kit/doubles/traffic-double.ts';

const query = { prefix: 'web/', instance: 'web-1' };

/** The messages of the first batch of a new stream. */
async function firstBatch(config: ConfigDouble, resumeRevision: number = 0): Promise<ConfigBatch[]> {
  const parts: ConfigBatch[] = [];
  for await (const part of config.watch({ ...query, resumeRevision })) {
    parts.push(part);
    if (!part.more) break;
  }
  return parts;
}

function applied(parts: readonly ConfigBatch[], values = new Map<string, string>()): Map<string, string> {
  for (const { key, value, isDeleted } of parts.flatMap(({ entries }) => entries)) {
    if (isDeleted) values.delete(key);
    else values.set(key, Buffer.from(value).toString());
  }
  return values;
}

it('applies a release only to included instances, and hides special keys', async () => {
  const config = new ConfigDouble();
  for (const key of ['web/a', 'web/b', 'web/.schema']) await config.put(key, 'old');
  for (const key of ['web/a/.next', 'web/.next']) await config.put(key, 'new', { flags: 100 });
  const parts = await firstBatch(config);
  expect(Object.fromEntries(applied(parts))).toEqual({ 'web/a': 'new', 'web/b': 'old' });
  await config.put('web/b/.next', 'new', { flags: 0 });
  expect(await firstBatch(config, parts[0]?.toRevision)).toMatchObject([{ kind: 'progress' }]);
  expect(() => config.watch({ instance: 'a/b' })).toThrow('instance');
});

it('sends a plain release as secret while its key is', async () => {
  const config = new ConfigDouble();
  await config.put('web/a/.next', 'new', { flags: 100 });
  for (const secret of [true, false]) {
    const revision = config.replica.state.position.revision;
    await config.put('web/a', 'old', { secret });
    for (const parts of [await firstBatch(config), await firstBatch(config, revision)]) {
      expect(parts).toMatchObject([{ entries: [{ key: 'web/a', isSecret: secret }] }]);
      expect(applied(parts).get('web/a')).toBe('new');
    }
  }
});

it('agrees with the library after random changes and resumes', async () => {
  const config = new ConfigDouble();
  const random = new SeededRandom(1);
  const keys = ['a', 'a/.next', 'a-b', 'a-b/.next', '.schema', '.schema/.next', '.next'];
  const stored = new Map<string, { key: string; flags: number; text: string }>();
  const values = new Map<string, string>();
  let revision = 0;
  for (let step = 0; step < 400; step++) {
    const key = `web/${keys[random.below('key', keys.length)]}`;
    const flags = random.below('share', 101);
    if (random.below('delete', 3) === 0) {
      stored.delete(key);
      await config.delete(key);
    } else {
      stored.set(key, { key, flags, text: `${step}` });
      await config.put(key, `${step}`, { flags });
    }
    if (random.below('read', 3) > 0) continue;
    const parts = await firstBatch(config, revision);
    revision = parts[0]?.toRevision ?? 0;
    const expected = [...valuesFor(stored.values(), query.instance)].filter(([name]) =>
      isSettingKey(name, query.prefix),
    );
    expect(applied(parts, values)).toEqual(new Map(expected.map(([name, { text }]) => [name, text])));
    expect(applied(await firstBatch(config))).toEqual(values);
  }
});

it('splits the large values that aborted releases uncover, and resets a watch that is further behind', async () => {
  const config = new ConfigDouble();
  const keys = ['web/a', 'web/b', 'web/c'];
  for (const key of keys) {
    await config.put(key, new Uint8Array(512 * 1024));
    await config.put(`${key}/.next`, 'small', { flags: 100 });
  }
  const resumeRevision = config.replica.state.position.revision;
  const then = keys.map((key) => ({ key: `${key}/.next`, delete: true }));
  await config.api.txn(parseTxnConfig(rollcall.v1.TxnConfigRequest.encode({ then }).finish()), caller);
  expect(await firstBatch(config, resumeRevision)).toMatchObject(
    keys.map((key) => ({ kind: 'delta', entries: [{ key }] })),
  );
  await config.put('web/d');
  const watch = config.watch({ ...query, resumeRevision });
  expect((await watch.next()).value?.kind).toBe('reset');
  await watch.return();
});
