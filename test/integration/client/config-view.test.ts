import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { transform } from 'esbuild';
import { expect, it, vi } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const cluster = await startCluster();
const client = cluster.client();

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

it('skips listeners that are added or removed during a notification', async () => {
  const view = await client.config.view({ prefix: 'again/', parse });
  const [added, removed] = [vi.fn<() => void>(), vi.fn<() => void>()];
  view.onChange(() => {
    view.onChange(added);
    remove();
  });
  const remove = view.onChange(removed);
  await client.config.put('again/retries', '2');
  await until(() => view.get().retries === 2, 'the new value');
  expect([added.mock.calls, removed.mock.calls]).toEqual([[], []]);
});

it('follows values that are kept in private fields', async () => {
  class Secret {
    readonly #text: string;
    constructor(text = '') {
      this.#text = text;
    }
    reveal() {
      return this.#text;
    }
  }
  const view = await client.config.view({ prefix: 'private/', parse: ({ key }) => ({ keys: [new Secret(key)] }) });
  const seen: unknown[] = [];
  view.onChange(({ keys }) => seen.push(keys[0]?.reveal()));
  await client.config.put('private/key', 'a');
  await until(() => seen.includes('a'), 'the first value');
  await client.config.put('private/key', 'a', { flags: 1 });
  await client.config.put('private/key', 'b');
  await until(() => seen.includes('b'), 'the second value');
  expect(seen).toEqual(['a', 'b']);
});

const rules: Record<string, object> = { a: { to: 'a' }, b: { to: 'b' } };

it.each<[string, (names: string[]) => unknown]>([
  ['object', (names) => Object.fromEntries(names.map((name) => [name, true]))],
  ['map', (names) => new Map(names.map((name) => [name, true]))],
  ['set', (names) => new Set(names.map((name) => ({ name })))],
  ['shared', (names) => new Set(names.map((name) => rules[name]))],
  ['patterns', (names) => new Set(names.map((name) => new RegExp(name)))],
])('follows a change of order alone: %s', async (kind, collect) => {
  const prefix = `order-${kind}/`;
  const view = await client.config.view({
    prefix,
    parse: ({ names = 'a,b', rule }) => {
      const value = { rules, rule: rule ? { to: rule } : rules['a'], routes: [collect(names.split(','))] };
      return Object.assign(value, { cycle: value });
    },
  });
  const seen: string[] = [];
  view.onChange(({ routes }) => seen.push(inspect(routes[0])));
  await client.config.put(`${prefix}rule`, 'a');
  await client.config.put(`${prefix}names`, 'b,a');
  await until(() => seen.length > 0, 'the new order');
  expect(seen).toEqual([inspect(collect(['b', 'a']))]);
});

it('gives the parser the keys in the same order as after a restart', async () => {
  const view = await client.config.view({ prefix: 'sorted/', parse: Object.keys });
  for (const key of ['b', 'a']) await client.config.put(`sorted/${key}`, '');
  await until(() => view.get().length === 2, 'both keys');
  expect(view.get()).toEqual(['a', 'b']);
});

const withThrowingGetter = () => Object.defineProperty({}, 'url', { enumerable: true, get: () => new URL('') });

it.each([
  ['new', undefined],
  ['shared', withThrowingGetter()],
])('follows a value with a %s part whose getter throws', async (name, shared) => {
  const view = await client.config.view({
    prefix: `getter-${name}/`,
    parse: ({ count }) => ({ count, part: shared ?? withThrowingGetter() }),
  });
  const listener = vi.fn<() => void>();
  view.onChange(listener);
  await client.config.put(`getter-${name}/other`, '1');
  await until(() => listener.mock.calls.length > 0, 'the first change');
  await client.config.put(`getter-${name}/count`, '2');
  await expect.poll(() => view.get().count).toBe('2');
});

it('warns of an invalid value without onFailed, and does not quote it', async () => {
  const warnings: string[] = [];
  const own = cluster.client({ onWarning: (message) => warnings.push(message) });
  await own.config.view({ prefix: 'invalid/', parse });
  await own.config.put('invalid/retries', 'many');
  await until(() => warnings.length > 0, 'the warning');
  expect(warnings).toEqual([
    'keeping the last settings under "invalid/": parse or onDenied threw; pass onFailed to see why',
  ]);
});

it('follows a private field that was compiled for an old target', async () => {
  const source = `
    class Login { host = 'a'; #key; constructor(key) { this.#key = key; } reveal() { return this.#key; } }
    ({ key }) => new Login(key)`;
  const { code } = await transform(source, { target: 'es2021' });
  const view = await client.config.view<{ reveal(): string }>({ prefix: 'compiled/', parse: runInNewContext(code) });
  await client.config.put('compiled/key', 'b');
  await expect.poll(() => view.get().reveal()).toBe('b');
});
