import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { devDocument, type RollcallProcess, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { cli, cliWith } from '../../kit/fixtures/run-cli.ts';

const scratch = new Scratch();
const file = scratch.file('consul.token');
const uuid = randomUUID();
let dev: RollcallProcess;
let web: string;

beforeAll(async () => {
  const started = await startDev();
  dev = started.process;
  vi.stubEnv('ROLLCALL_SERVER', started.address);
  ({ web } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { web: string });
  for (const service of ['web', 'db']) {
    await cli('register', service, '--endpoint', 'main=http://10.0.0.7:80', '--id', 'a', '--persistent');
  }
});

afterAll(async () => {
  vi.unstubAllEnvs();
  await dev.kill();
  scratch.remove();
});

/** The services that a Consul client sees, or the HTTP status of the rejection. */
async function seen(headers: Readonly<Record<string, string>>): Promise<unknown> {
  const response = await fetch(`http://${web}/v1/catalog/services`, { headers });
  return response.ok ? Object.keys((await response.json()) as object) : response.status;
}

// The members themselves are the service `consul`.
const visible = ['consul', 'web'];

describe('an imported token', () => {
  it('works like a generated token until it is revoked', async () => {
    writeFileSync(file, `${uuid}\n`);
    const created = await cli('token', 'create', 'web', '--days', '0', '--file', file);
    expect([created.exitCode, created.stdout]).toEqual([exitCodes.ok, '']);
    expect(created.stderr).toContain('token:web is valid until: never.');
    expect(created.stderr).not.toContain(uuid);
    await cli('role', 'set', 'web', '--allow', 'read=web', '--for', 'token:web');
    await cli('role', 'enforce', 'on');
    expect(await seen({ 'x-consul-token': uuid })).toEqual(visible);
    expect(await seen({ authorization: `Bearer ${uuid}` })).toEqual(visible);
    expect((await cli('whoami', '--token-file', file)).stdout).toContain('token:web');
    expect(await seen({ 'x-consul-token': randomUUID() })).toBe(403);
    const renewed = await cli('token', 'renew', 'web');
    expect(await seen({ 'x-consul-token': renewed.stdout.trim() })).toEqual(visible);
    expect((await cli('token', 'list')).stdout.match(/^web /gm)).toHaveLength(2);
    expect((await cli('token', 'revoke', 'web')).exitCode).toBe(exitCodes.ok);
    expect(await seen({ 'x-consul-token': uuid })).toBe(403);
  });

  it('is read from standard input for `-`, and omitted from the JSON output', async () => {
    const { stdout } = await cliWith(randomUUID(), 'token', 'create', 'piped', '--file', '-', '--output', 'json');
    expect(JSON.parse(stdout)).toMatchObject({ schema: 'rollcall.token.v1', name: 'piped', token: null });
  });

  it('cannot be imported twice, under any name', async () => {
    const text = randomUUID();
    expect((await cliWith(text, 'token', 'create', 'first', '--file', '-')).exitCode).toBe(exitCodes.ok);
    for (const name of ['first', 'second']) {
      const again = await cliWith(text, 'token', 'create', name, '--file', '-');
      expect([again.exitCode, again.stderr]).toEqual([
        exitCodes.conflict,
        expect.stringContaining('this token already exists, as token:first'),
      ]);
    }
  });

  it.each([
    ['', 'has 0 characters'],
    ['x'.repeat(31), 'has 31 characters'],
    ['x'.repeat(1_025), 'has 1025 characters'],
    [`${randomUUID()} ${randomUUID()}`, 'contains a space'],
    [`${randomUUID()}\n${randomUUID()}\n`, 'a line break'],
    [`\u00e4${randomUUID()}`, 'another invalid character'],
    ['x'.repeat(20_000), 'more than 16 KiB'],
  ])('is rejected if it is weak or malformed: %j', async (text, problem) => {
    const { exitCode, stderr } = await cliWith(text, 'token', 'create', 'bad', '--file', '-');
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining(problem)]);
    expect((await cli('token', 'list')).stdout).not.toMatch(/^bad /m);
  });
});

it('a dry run warns a token that may only read, and succeeds', async () => {
  const [backup, reader] = [scratch.file('backup'), scratch.file('reader')];
  await cli('config', 'set', 'k', 'old');
  await cli('snapshot', 'save', backup);
  await cli('config', 'set', 'k', 'new');
  writeFileSync(reader, (await cli('token', 'create', 'reader')).stdout);
  await cli('role', 'set', 'reader', '--allow', 'read=*', '--allow', 'read=key:*', '--for', 'token:reader');
  await cli('role', 'enforce', 'on');
  const preview = ['snapshot', 'restore', backup, '--into-running', '--dry-run'];
  expect((await cli(...preview)).stderr).not.toContain('would fail');
  expect(await cli(...preview, '--token-file', reader)).toMatchObject({
    exitCode: exitCodes.ok,
    stderr: expect.stringMatching(/the real run would fail: .*configure=key:default\/k/) as string,
  });
  writeFileSync(scratch.file('sync.yaml'), 'registries: { old: { kind: etcd, url: "http://127.0.0.1:1" } }');
  const removal = ['sync', 'remove', 'old', '--config', scratch.file('sync.yaml'), '--dry-run'];
  expect((await cli(...removal, '--token-file', reader)).stderr).toContain('configure=lock:rollcall-sync/old');
});
