import { afterEach, beforeEach, expect, it } from 'vitest';
import { readCurrentEntries, stepOf, writeKeys } from '../../../src/cli/config/config-import.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry, type TestRegistry } from '../../../src/testkit/index.ts';

let registry: TestRegistry;
let client: RollcallClient;

beforeEach(async () => {
  registry = await startRegistry();
  client = new RollcallClient({ servers: registry.address });
});
afterEach(async () => {
  client.close();
  await registry.stop();
});

it('keeps keys secret that became so between the read and the write of an import', async () => {
  const value = Buffer.from('imported');
  const keys = [
    { key: 'absent', value },
    { key: 'plain', value },
    { key: 'revealed', value, secret: false },
  ];
  await client.config.put('plain', 'old');
  await client.config.put('revealed', 'old', { secret: true });
  const present = await readCurrentEntries(client, 'default', keys);
  const steps = keys.map((key) => stepOf(key, present.get(key.key)));

  for (const key of ['absent', 'plain']) await client.config.put(key, 'hunter2', { secret: true });
  expect(await writeKeys(client, 'default', steps, new Map(), undefined)).toBeUndefined();

  expect((await client.config.list()).entries).toMatchObject([
    { key: 'absent', text: 'imported', secret: true },
    { key: 'plain', text: 'imported', secret: true },
    { key: 'revealed', text: 'imported', secret: false },
  ]);
});
