import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { PassThrough, Writable } from 'node:stream';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { NewFile } from '../../../src/base/new-file.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { runCli } from '../../../src/cli/program.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Captured, type TestIo, testIo } from '../../kit/fixtures/run-cli.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
const backup = scratch.file('cluster.rollcall');
const namespace = 'snapshots';
const leased = `not restored: 1 leased instance of ${namespace}/web\n`;

const cli = (...args: readonly string[]) => cluster.cli(args);
const saveWith = (file: string, io: TestIo) =>
  runCli(['--server', cluster.servers, 'snapshot', 'save', file], testIo(io));
const snapshot = (...args: readonly string[]) => cli('snapshot', ...args);
const endpoint = { name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 };
const persistent = { persistent: true } as const;
const check = { kind: 'ttl', intervalMs: 3_600_000 } as const;
const more = { check, moreChecks: [check], consul: '{"Tags":null}' };

async function told(...args: readonly string[]): Promise<string> {
  const { exitCode, stderr, stdout } = await snapshot(...args);
  expect([args.join(' '), exitCode, stderr]).toEqual([args.join(' '), exitCodes.ok, stderr]);
  return stdout + stderr;
}

/** Expects a failure, and returns its `error:` and `next:` lines. */
async function refused(exitCode: number, ...args: readonly string[]): Promise<string> {
  const ended = await snapshot(...args);
  expect([ended.exitCode, ended.stdout]).toEqual([exitCode, '']);
  expect(ended.stderr).toMatch(/^error: .+\nnext: .+\n$/);
  return ended.stderr;
}

beforeAll(async () => {
  for (const id of ['a', 'b', 'c']) {
    const instance = { namespace, service: 'db', id, endpoints: [endpoint], metadata: { role: id }, ...more };
    await client.register({ instance, lifetime: persistent });
  }
  const instance = { namespace, service: 'web', id: 'w', endpoints: [endpoint] };
  await client.register({ instance, lifetime: { ttlMs: 600_000 } });
  for (const key of ['web/a', 'web/b', 'db/a']) await client.config.put(key, `old ${key}`, { namespace });
  await client.config.put('web/secret', 'hunter2', { namespace, secret: true });
  await told('save', backup);
});

describe('rollcall snapshot save', () => {
  it('writes an owner-only file, and leaves no temporary file', () => {
    expect(statSync(backup).mode & 0o777).toBe(0o600);
    expect(readdirSync(scratch.path).filter((name) => name.includes('.part'))).toEqual([]);
  });

  it('overwrites only regular files, and only with --force', async () => {
    const file = scratch.write('other', 'precious');
    expect(await refused(exitCodes.usage, 'save', file)).toMatch(/other exists\nnext: .*--force/);
    expect(readFileSync(file, 'utf8')).toBe('precious');
    expect(await told('save', file, '--force')).toMatch(/^saved .+ to .+other: revision \d+ of cluster [0-9a-f]+\n$/);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    mkdirSync(scratch.file('folder'));
    expect(await refused(exitCodes.usage, 'save', scratch.file('folder'), '--force')).toContain('folder is not a file');
    symlinkSync('/dev/null', scratch.file('null'));
    expect(await refused(exitCodes.usage, 'save', scratch.file('null'), '--force')).toContain('null is not a file');
    expect(await refused(exitCodes.usage, 'save', scratch.file('absent/x'))).toContain('does not exist');
  });

  it('reports which member a stale backup came from', async () => {
    expect(await told('save', scratch.file('stale'), '--stale')).toMatch(
      /^note: this is the state of member .+\nsaved /,
    );
  });

  it('suggests freeing space if the target disk is full', async () => {
    const file = scratch.file('full');
    vi.spyOn(NewFile.prototype, 'write').mockRejectedValueOnce(
      Object.assign(new Error('full'), { code: 'ENOSPC', path: file }),
    );
    expect(await refused(exitCodes.usage, 'save', file)).toContain('the disk is full\nnext: free space there');
    expect(readdirSync(scratch.path).filter((name) => name.startsWith('full'))).toEqual([]);
  });

  it('leaves no file if no member responds, or on Ctrl-C', async () => {
    const file = scratch.file('none');
    await refused(exitCodes.unavailable, '--server', '127.0.0.1:1', 'save', file);
    const signal = AbortSignal.abort();
    expect(await saveWith(file, { signal })).toBe(exitCodes.other);
    expect(readdirSync(scratch.path).filter((name) => name.startsWith('none'))).toEqual([]);
  });

  it('writes to standard output, but not to a terminal', async () => {
    const stdout = new PassThrough({ highWaterMark: 2 ** 26 });
    expect(await saveWith('-', { stdout })).toBe(exitCodes.ok);
    const file = scratch.write('piped', stdout.read(stdout.readableLength) as Buffer);
    expect(await told('verify', file)).toContain('piped is intact: revision');
    const terminal = Object.assign(new Captured(), { isTTY: true });
    expect(await saveWith('-', { stdout: terminal })).toBe(exitCodes.usage);
    expect(terminal.text).toBe('');
  });

  it('fails if the reader of standard output has gone', async () => {
    const stdout = new Writable({ write: (_bytes, _encoding, done) => done(new Error('write EPIPE')) });
    stdout.on('error', () => undefined);
    const stderr = new Captured();
    expect(await saveWith('-', { stdout, stderr })).toBe(exitCodes.other);
    expect(stderr.text).toContain('the backup is incomplete');
  });

  it('shows a progress line on a terminal, and erases it', async () => {
    const stderr = Object.assign(new Captured(), { isTTY: true });
    expect(await saveWith(scratch.file('shown'), { stderr })).toBe(exitCodes.ok);
    const [, ...shown] = stderr.text.split('\r\u001b[K');
    expect(shown.pop()).toMatch(/^saved /);
    expect(shown.join('\n')).toMatch(/^[\d.]+ [KM]?i?B(?: of about [\d.]+ [KM]?i?B)?$/m);
  });
});

describe('rollcall snapshot inspect and verify', () => {
  it('show the origin and contents of a backup offline', async () => {
    const { clusterId } = await client.status();
    const text = await told('--server', '127.0.0.1:1', 'inspect', backup);
    expect(text).toMatch(new RegExp(`^cluster +${clusterId}$`, 'm'));
    expect(text).toMatch(/^instances +\d+, of which \d+ are persistent$/m);
    const { counts } = JSON.parse(await told('inspect', backup, '--json')) as { counts: Record<string, number> };
    expect(counts).toMatchObject({ persistentInstances: 3, instances: 4, keys: 4, services: 2 });
  });

  it('report corruption with its offset', async () => {
    const good = readFileSync(backup);
    const verify = async (bytes: Uint8Array): Promise<string> => {
      return refused(exitCodes.usage, 'verify', scratch.write('bad', bytes));
    };
    expect(await verify(good.subarray(0, -1))).toMatch(/bad, byte \d+: ends after \d+ records .+\nnext: copy the file/);
    expect(await verify(good.subarray(0, 5))).toContain('byte 5: ends within its head');
    expect(await verify(Buffer.alloc(0))).toContain('byte 0: ends within its head');
    expect(await verify(Buffer.from('services: []\n'))).toMatch(
      /byte 0: is not a backup of Rollcall\nnext: name a file/,
    );
    expect(await verify(Buffer.concat([good, Buffer.from('x')]))).toContain('has extra data after its trailer');
    for (const at of [12, Math.floor(good.length / 2), good.length - 10]) {
      const flipped = Buffer.from(good);
      flipped[at] = (flipped[at] ?? 0) ^ 1;
      expect(await verify(flipped)).toMatch(/bad, byte \d+: /);
    }
    expect(await refused(exitCodes.usage, 'verify', scratch.file('gone'))).toContain('gone does not exist');
    expect(await refused(exitCodes.usage, 'inspect', scratch.path)).toContain('is a directory');
  });

  it('read standard input', async () => {
    const { exitCode, stderr } = await cluster.cli('snapshot verify -', 'text');
    expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('standard input, byte 0: is not')]);
  });
});

describe('rollcall snapshot restore', () => {
  it('requires a target before reading the backup', async () => {
    expect(await refused(exitCodes.usage, 'restore', scratch.file('gone'))).toMatch(/next: choose --into-running/);
    expect(await refused(exitCodes.usage, 'restore', '-', '--into-running')).toContain('save it to a file first');
    const gone = ['restore', scratch.file('gone')];
    expect(await refused(exitCodes.usage, ...gone, '--config', 'a.yaml', '--keys', 'web/')).toContain(
      '--keys has no effect with --config',
    );
    expect(await refused(exitCodes.usage, ...gone, '--into-running', '--revoke-tokens')).toContain(
      '--revoke-tokens has no effect with --into-running',
    );
  });

  it('previews and restores missing and changed records, leaving others untouched', async () => {
    const restore = ['--namespace', namespace, 'snapshot', 'restore', backup, '--into-running'];
    const leftOut = `${leased}note: --into-running never restores sessions, locks, drains, routes, other clusters, access rules, tokens or history\n`;
    expect((await cli(...restore)).stderr).toBe(`0 added, 0 changed, 7 unchanged\n${leftOut}`);
    await client.config.delete('web/a', { namespace });
    await client.config.put('web/b', 'new', { namespace });
    await client.config.put('web/c', 'later', { namespace });
    await client.deregister({ namespace, service: 'db', id: 'a' });
    const changed = { namespace, service: 'db', id: 'b', endpoints: [{ ...endpoint, port: 81 }] };
    await client.register({ instance: changed, lifetime: persistent });
    const running = { ...changed, id: 'c' };
    const { leaseId } = await client.register({ instance: running, lifetime: { ttlMs: 600_000 } });
    const lines = [
      `+ instance ${namespace}/db/a`,
      `~ instance ${namespace}/db/b`,
      `! instance ${namespace}/db/c  left: a running process has registered it`,
      `+ key ${namespace}/web/a`,
      `~ key ${namespace}/web/b`,
    ];
    const kept = `1 instance left to the processes that have registered them\n${leftOut}`;
    const wouldDo = await cli(...restore, '--dry-run');
    expect(wouldDo.stdout.trimEnd().split('\n')).toEqual(lines);
    expect(wouldDo.stderr).toBe(`2 would be added, 2 would be changed, 2 unchanged\n${kept}`);
    expect((await client.config.get('web/a', { namespace })).entry).toBeUndefined();
    const done = await cli(...restore);
    expect([done.exitCode, done.stdout]).toEqual([exitCodes.ok, wouldDo.stdout]);
    expect(done.stderr).toBe(`2 added, 2 changed, 2 unchanged\n${kept}`);
    const { entries } = await client.config.list({ namespace });
    expect(entries.map(({ key, secret, text }) => [key, text, secret])).toEqual([
      ['db/a', 'old db/a', false],
      ['web/a', 'old web/a', false],
      ['web/b', 'old web/b', false],
      ['web/c', 'later', false],
      ['web/secret', 'hunter2', true],
    ]);
    expect(entries[1]?.reason).toMatch(/^restored from the backup of revision \d+$/);
    const { instances } = await client.discover({ namespace, service: 'db' });
    expect(instances[0]).toMatchObject(more);
    expect(instances.map(({ endpoints, id, leaseId: lease }) => [id, endpoints[0]?.port, lease])).toEqual([
      ['a', 80, 0],
      ['b', 80, 0],
      ['c', 81, leaseId],
    ]);
  });

  it('keeps a key and its release secret that were plain in the backup', async () => {
    const own = { namespace: 'snapshot-secrets' };
    for (const key of ['a', 'a/.next']) await client.config.put(key, 'old', own);
    await told('save', scratch.file('plain'));
    await client.config.txn({ then: [{ put: 'a', value: 'new', secret: true }, { delete: 'a/.next' }], ...own });
    await cli('--namespace', own.namespace, 'snapshot', 'restore', scratch.file('plain'), '--into-running');
    const restored = { text: 'old', secret: true };
    expect((await client.config.list(own)).entries).toMatchObject([restored, restored]);
  });

  it('restores only the selected records', async () => {
    const of = async (...flags: readonly string[]): Promise<string> =>
      (await cli('--namespace', namespace, 'snapshot', 'restore', backup, '--into-running', '--dry-run', ...flags))
        .stderr;
    expect(await of('--keys', 'web/')).toBe('0 would be added, 0 would be changed, 3 unchanged\n');
    expect(await of('--services', 'd')).toMatch(/^0 would be added, 0 would be changed, 2 unchanged\n/);
    expect(await of('--services', 'web', '--keys', 'db/')).toBe(
      `0 would be added, 0 would be changed, 1 unchanged\n${leased}`,
    );
  });

  it('keeps to the namespace of the context, and says if nothing matches', async () => {
    vi.stubEnv('XDG_CONFIG_HOME', scratch.path);
    cleanUp(() => vi.unstubAllEnvs());
    await cli('login', 'other', '--no-token', '--namespace', 'other');
    const restore = `--context other snapshot restore ${backup} --into-running --dry-run --keys web/`.split(' ');
    expect(await cli(...restore)).toMatchObject({
      exitCode: exitCodes.notFound,
      stderr: expect.stringMatching(/only other,.* 0 unchanged.*nothing in the backup matches/s) as string,
    });
    expect((await cli(...restore, '--namespace', namespace)).stderr).toMatch(/^0 .* 3 unchanged\n$/);
  });

  it('reports a rejected record, and restores the rest', async () => {
    for (const id of ['a', 'b']) await client.deregister({ namespace, service: 'db', id });
    // A process takes an id just after the command has seen that it is free.
    const taken = { namespace, service: 'db', id: 'b', endpoints: [endpoint] };
    const asking = vi.spyOn(RollcallClient.prototype, 'discover');
    asking.mockImplementationOnce(async function (this: RollcallClient, asked) {
      // The second call is the real one.
      const found = await this.discover(asked);
      await client.register({ instance: taken, lifetime: { ttlMs: 600_000 } });
      return found;
    });
    const args = ['--namespace', namespace, 'snapshot', 'restore', backup, '--into-running', '--services', 'db'];
    const { exitCode, stderr, stdout } = await cli(...args);
    expect([exitCode, stdout]).toEqual([
      exitCodes.conflict,
      expect.stringMatching(
        /^\+ instance snapshots\/db\/a\n! instance snapshots\/db\/b {2}refused: .*\n! .*db\/c {2}left/,
      ),
    ]);
    expect(stderr).toContain('1 added, 0 changed, 0 unchanged\n');
    expect(stderr).toContain('error: the cluster rejected 1 record\nnext: ');
    const { instances } = await client.discover({ namespace, service: 'db' });
    expect(instances.map(({ id, leaseId }) => [id, leaseId === 0])).toEqual([
      ['a', true],
      ['b', false],
      ['c', false],
    ]);
  });

  it('writes nothing from a corrupt backup', async () => {
    const bytes = readFileSync(backup);
    scratch.write('cut', bytes.subarray(0, -1));
    await client.config.delete('web/a', { namespace });
    await refused(exitCodes.usage, 'restore', scratch.file('cut'), '--into-running');
    expect((await client.config.get('web/a', { namespace })).entry).toBeUndefined();
  });
});
