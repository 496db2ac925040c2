import { afterAll, beforeAll, expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry, type TestRegistry } from '../../../src/testkit/index.ts';
import { until } from '../../kit/doubles/fake-member.ts';

let registry: TestRegistry;
let client: RollcallClient;

beforeAll(async () => {
  registry = await startRegistry();
  client = new RollcallClient({ servers: registry.address });
});

afterAll(async () => {
  client.close();
  await registry.stop();
});

interface Settings {
  readonly retries: number;
}

function parse({ retries = '1' }: Readonly<Record<string, string>>): Settings {
  const number = Number(retries);
  if (Number.isNaN(number)) throw new RangeError(`retries is "${retries}"`);
  return { retries: number };
}

it('has the parsed values of a prefix, and follows their changes', async () => {
  await client.config.put('a/retries', '3');
  const view = await client.config.view({ prefix: 'a/', parse });
  expect(view.get()).toEqual({ retries: 3 });
  const seen: unknown[] = [];
  const stop = view.onChange((present, before) => seen.push([present, before]));
  await client.config.put('a/other', 'x');
  await client.config.put('b/retries', '9');
  await client.config.put('a/retries', '4');
  await until(() => view.get().retries === 4, 'the new value');
  await client.config.delete('a/retries');
  await until(() => view.get().retries === 1, 'the default');
  // Listeners see only changes to the parsed result.
  expect(seen).toEqual([
    [{ retries: 4 }, { retries: 3 }],
    [{ retries: 1 }, { retries: 4 }],
  ]);
  stop();
  view.close();
  await client.config.put('a/retries', '5');
  expect([seen.length, view.get(), view.ageMs >= 0]).toEqual([2, { retries: 1 }, true]);
});

it("uses a key's next value if a gradual release includes the instance", async () => {
  await client.config.put('d/retries', '3');
  await client.config.put('d/retries/.next', '7', { flags: 10 });
  const [named, unnamed] = await Promise.all([
    client.config.view({ prefix: 'd/', parse, instance: 'web-1' }),
    client.config.view({ prefix: 'd/', parse }),
  ]);
  expect([named.get(), unnamed.get()]).toEqual([{ retries: 3 }, { retries: 3 }]);
  await client.config.put('d/retries/.next', '7', { flags: 100 });
  await until(() => named.get().retries === 7, 'the next value');
  expect(unnamed.get()).toEqual({ retries: 3 });
  named.close();
  unnamed.close();
});

it('keeps the last valid values, and fails to open without any', async () => {
  await client.config.put('c/retries', 'many');
  await expect(client.config.view({ prefix: 'c/', parse })).rejects.toThrow('retries is "many"');
  await client.config.put('c/retries', '2');
  const failures: Error[] = [];
  const view = await client.config.view({ prefix: 'c/', parse, onFailed: (error) => failures.push(error) });
  await client.config.put('c/retries', 'few');
  await until(() => failures.length > 0, 'the failure');
  expect([view.get(), failures[0]?.message]).toEqual([{ retries: 2 }, 'retries is "few"']);
  await client.config.put('c/retries', '7');
  await until(() => view.get().retries === 7, 'the next good value');
  view.close();
});

it('rejects if aborted before the initial values', async () => {
  await expect(client.config.view({ parse, signal: AbortSignal.abort() })).rejects.toMatchObject({ reason: 'CLOSED' });
});
