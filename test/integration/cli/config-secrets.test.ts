import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { planSteps, writeKeys } from '../../../src/cli/config/config-import.ts';
import { startRelease } from '../../../src/cli/config/config-release-command.ts';
import { checkSecret } from '../../../src/cli/config/secret-warnings.ts';
import type { CliContext } from '../../../src/cli/context.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import { startRegistry, type TestRegistry } from '../../../src/testkit/index.ts';
import { type CliResult, cliWith } from '../../kit/fixtures/run-cli.ts';

const value = Buffer.from('imported');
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
  const keys = [
    { key: 'absent', value },
    { key: 'plain', value },
    { key: 'revealed', value, secret: false },
  ];
  await client.config.put('plain', 'old');
  await client.config.put('revealed', 'old', { secret: true });
  const steps = await planSteps(client, 'default', keys);

  for (const key of ['absent', 'plain']) await client.config.put(key, 'hunter2', { secret: true });
  expect(await writeKeys(client, 'default', steps, new Map(), undefined)).toBeUndefined();

  expect((await client.config.list()).entries).toMatchObject([
    { key: 'absent', text: 'imported', secret: true },
    { key: 'plain', text: 'imported', secret: true },
    { key: 'revealed', text: 'imported', secret: false },
  ]);
});

it('imports the release of a secret key as a secret, unless the file says otherwise or nothing changes', async () => {
  for (const key of ['stored', 'explicit', 'same', 'revealed']) await client.config.put(key, 'old', { secret: true });
  await client.config.put('same/.next', value, { secret: false });
  const steps = await planSteps(client, 'default', [
    { key: 'stored/.next', value },
    { key: 'new/.next', value },
    { key: 'new', value, secret: true },
    { key: 'explicit/.next', value, secret: false },
    { key: 'same/.next', value },
    { key: 'revealed', value, secret: false },
    { key: 'revealed/.next', value },
    { key: 'plain/.next', value },
  ]);
  const secrets = steps.filter(({ after }) => after.secret).map(({ after }) => after.put);
  expect(secrets).toEqual(['stored/.next', 'new/.next', 'new']);
  await writeKeys(
    client,
    'default',
    steps.filter(({ outcome }) => outcome !== 'unchanged'),
    new Map(),
    undefined,
  );
  const stored = (await client.config.list()).entries.filter(({ key, secret }) => secret && key.endsWith('/.next'));
  expect(stored.map(({ key }) => key)).toEqual(['new/.next', 'stored/.next']);
});

it.each([1, 100])('imports a release as a secret beside %i whose keys the user may not read', async (count) => {
  await client.config.put('web/token', 'old', { secret: true });
  const denied = new ClientError('PERMISSION_DENIED', 'PERMISSION_DENIED', 'no right to read');
  const [get, list] = [client.config.get.bind(client.config), client.config.list.bind(client.config)];
  vi.spyOn(client.config, 'get').mockImplementation((key, options) =>
    /^web\/\d+$/.test(key) ? Promise.reject(denied) : get(key, options),
  );
  // The first list is that of the releases themselves.
  vi.spyOn(client.config, 'list').mockImplementationOnce(list).mockRejectedValue(denied);
  const keys = [...Array(count).keys(), 'token'].map((name) => ({ key: `web/${name}/.next`, value }));
  const steps = await planSteps(client, 'default', keys);
  expect(steps.filter(({ after }) => after.secret).map(({ after }) => after.put)).toEqual(['web/token/.next']);
});

it('hides a release whose key became secret between the read and the write', async () => {
  await client.config.put('token', 'old');
  const put = client.config.put.bind(client.config);
  vi.spyOn(client.config, 'put').mockImplementationOnce(async (...written) => {
    await put('token', 'old', { secret: true });
    return put(...written);
  });
  await startRelease(client, 'default', 'token', value, { share: 5, schema: true });
  expect((await client.config.get('token/.next')).entry).toMatchObject({ text: 'imported', flags: 5, secret: true });
});

const config = (stdin: string, ...words: string[]): Promise<CliResult> =>
  cliWith(stdin, 'config', ...words, '--server', registry.address);

it('keeps the release of a secret key secret if the library or `config set` writes it', async () => {
  for (const key of ['a', 'b']) await client.config.put(key, 'old', { secret: true });
  await client.config.put('a/.next', 'new', { flags: 5 });
  await config('', 'set', 'b/.next', 'new');
  for (const key of ['a', 'b']) {
    await config('', 'promote', key);
    expect((await client.config.get(key)).entry).toMatchObject({ text: 'new', secret: true });
  }
});

it('keeps a secret if standard input is empty, and warns of any other empty secret', async () => {
  await client.config.put('pw', 'old', { secret: true });
  for (const line of ['set pw - --secret', 'set pw --file -', 'release pw - --share 10']) {
    const { exitCode, stderr } = await config('', ...line.split(' '));
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('give "" as the value')]);
  }
  expect((await client.config.list()).entries).toMatchObject([{ key: 'pw', text: 'old' }]);
  for (const result of [
    await config('pw: ""', 'import', '-', '--dry-run'),
    await config('', 'release', 'pw', '', '--share', '10'),
    await config('', 'set', 'pw', ''),
    await config('', 'set', 'new', '-', '--secret'),
  ])
    expect(result).toMatchObject({ exitCode: 0, stderr: expect.stringMatching(/warning: .* secret \w+ is empty/) });
});

it('keeps a secret from an empty standard input if the command may not read it', async () => {
  const get = () => Promise.reject(new ClientError('PERMISSION_DENIED', 'PERMISSION_DENIED', 'no right to read'));
  const writer = { config: { get } } as unknown as RollcallClient;
  const write = { value: Buffer.alloc(0), secret: true, isPiped: true };
  await expect(checkSecret(writer, { namespace: 'default' } as CliContext, 'pw', write)).rejects.toThrow(
    'keeps its value',
  );
});

it('hides the earlier versions of a key that becomes secret, and its releases', async () => {
  await client.config.put('a', 'hunter1');
  await config('', 'release', 'a', 'hunter2', '--share', '10');
  await config('', 'promote', 'a');
  const results = [await config('a: hunter3', 'import', '-', '--secret')];
  for (const line of ['history a', 'history a/.next', 'history a --output json', 'diff a --from 1 --to 2'])
    results.push(await config('', ...line.split(' ')));
  for (const { exitCode, stderr, stdout } of results)
    expect([exitCode, stdout + stderr]).toEqual([0, expect.not.stringContaining('hunter')]);
  expect((await config('', 'history', 'a', '--reveal')).stdout).toContain('hunter1');
});
