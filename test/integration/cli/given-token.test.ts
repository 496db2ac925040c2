import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const cli = (...args: readonly string[]) => cluster.cli(args);
for (const service of ['web', 'db']) {
  await cluster.must(`register ${service} --endpoint main=http://10.0.0.7:80 --id a --persistent`);
}

/** The services that a Consul client sees, or the HTTP status of the rejection. */
async function seen(headers: Readonly<Record<string, string>>): Promise<unknown> {
  const response = await fetch(`${cluster.webOf()}/v1/catalog/services`, { headers });
  return response.ok ? Object.keys((await response.json()) as object) : response.status;
}

// The members themselves are the service `consul`.
const visible = ['consul', 'web'];

describe('an imported token', () => {
  it('works like a generated token until it is revoked', async () => {
    const uuid = randomUUID();
    const file = scratch.write('consul.token', `${uuid}\n`);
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
    const { stdout } = await cluster.cli('token create piped --file - --output json', randomUUID());
    expect(JSON.parse(stdout)).toMatchObject({ schema: 'rollcall.token.v1', name: 'piped', token: null });
  });

  it('cannot be imported twice, under any name', async () => {
    const text = randomUUID();
    expect((await cluster.cli('token create first --file -', text)).exitCode).toBe(exitCodes.ok);
    for (const name of ['first', 'second']) {
      const again = await cluster.cli(`token create ${name} --file -`, text);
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
    const { exitCode, stderr } = await cluster.cli('token create bad --file -', text);
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining(problem)]);
    expect((await cli('token', 'list')).stdout).not.toMatch(/^bad /m);
  });
});

it('a dry run warns a token that may only read, and succeeds', async () => {
  const backup = scratch.file('backup');
  await cli('config', 'set', 'k', 'old');
  await cli('snapshot', 'save', backup);
  await cli('config', 'set', 'k', 'new');
  const reader = scratch.write('reader', await cluster.must('token create reader'));
  await cli('role', 'set', 'reader', '--allow', 'read=*', '--allow', 'read=key:*', '--for', 'token:reader');
  await cli('role', 'enforce', 'on');
  const preview = ['snapshot', 'restore', backup, '--into-running', '--dry-run'];
  expect((await cli(...preview)).stderr).not.toContain('would fail');
  expect(await cli(...preview, '--token-file', reader)).toMatchObject({
    exitCode: exitCodes.ok,
    stderr: expect.stringMatching(/the real run would fail: .*configure=key:default\/k/) as string,
  });
  const file = scratch.write('sync.yaml', 'registries: { old: { kind: etcd, url: "http://127.0.0.1:1" } }');
  const removal = ['sync', 'remove', 'old', '--config', file, '--dry-run'];
  expect((await cli(...removal, '--token-file', reader)).stderr).toContain('configure=lock:rollcall-sync/old');
});
