import { PassThrough } from 'node:stream';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { runCli } from '../../../src/cli/program.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { Captured, testIo } from '../../kit/fixtures/run-cli.ts';

const cluster = await startCluster();
const { scratch } = cluster;
let namespaces = 0;

beforeEach(() => void vi.stubEnv('ROLLCALL_NAMESPACE', `test-${++namespaces}`));
cleanUp(() => vi.unstubAllEnvs());

const config = (...args: readonly string[]) => cluster.cli(['config', ...args]);
const told = (...args: readonly string[]) => cluster.must(['config', ...args]);

/** The output of a command on a terminal. */
async function onTerminal(...args: readonly string[]): Promise<string> {
  const stdout = Object.assign(new Captured(), { isTTY: true });
  const stderr = new Captured();
  await runCli(['--server', cluster.servers, 'config', ...args], testIo({ stdout, stderr }));
  return stdout.text + stderr.text;
}

describe('rollcall config get', () => {
  it('prints the bytes of the value and nothing else', async () => {
    await config('set', 'web/timeout', '30s');
    expect(await config('get', 'web/timeout')).toEqual({ exitCode: exitCodes.ok, stdout: '30s', stderr: '' });
    const bytes = Buffer.from([0, 255, 10, 27, 200]);
    await told('set', 'web/bytes', '--file', scratch.write('bytes', bytes));
    const stdout = new PassThrough();
    expect(await runCli(['--server', cluster.servers, 'config', 'get', 'web/bytes'], testIo({ stdout }))).toBe(
      exitCodes.ok,
    );
    expect(stdout.read()).toEqual(bytes);
  });

  it('writes no control characters or binary data to a terminal', async () => {
    await cluster.cli('config set evil -', 'a\tb\u001b[2J\nc\n');
    expect(await onTerminal('get', 'evil')).toBe('a\tb\ufffd[2J\nc\n');
    expect(await told('list')).toContain('a\ufffdb\ufffd[2J (and 1 more)');
    await told('set', 'bytes', '--file', scratch.write('bytes', Buffer.from([0, 1])));
    expect(await onTerminal('get', 'bytes')).toMatch(
      /^error: the value of bytes is binary \(2 B\)\nnext: .+ > FILE\n$/,
    );
  });

  it('exits with 3 if there is no such key', async () => {
    const { exitCode, stdout } = await config('get', 'absent');
    expect([exitCode, stdout]).toEqual([exitCodes.notFound, '']);
  });
});

describe('a release', () => {
  const shared = async (key: string): Promise<number> => {
    const ids = Array.from({ length: 40 }, (_, i) => `web-${i}`);
    const values = await Promise.all(ids.map((id) => told('get', key, '--instance', id)));
    return values.filter((value) => value === '60s').length;
  };

  it('reaches more and more instances, and then all', async () => {
    await told('set', 'web/timeout', '30s');
    await told('release', 'web/timeout', '60s', '--share', '20%', '--reason', 'slow partner');
    const few = await shared('web/timeout');
    await told('release', 'web/timeout', '--share', '60');
    const many = await shared('web/timeout');
    expect([few > 0, few < many, many < 40]).toEqual([true, true, true]);
    expect([await told('get', 'web/timeout'), await told('list')]).toEqual([
      '30s',
      expect.stringMatching(/web\/timeout\/\.next +60s {2}\(for 60 % of the instances\)/),
    ]);
    await told('promote', 'web/timeout');
    expect(await told('history', 'web/timeout')).toContain('slow partner');
    expect([await told('get', 'web/timeout'), await told('list', '--keys')]).toEqual(['60s', 'web/timeout\n']);
    expect((await config('promote', 'web/timeout')).exitCode).toBe(exitCodes.notFound);
  });

  it('lists the instances reached, or the smallest share that reaches one', async () => {
    await told('set', 'shop/a', '1');
    expect((await config('release', 'shop/a', '2', '--share', '80')).stderr).toContain(
      'with a chance of 80 %\nto see which',
    );
    for (const id of ['store-1', 'store-2']) {
      await cluster.must(`register store --id ${id} --endpoint main=http://127.0.0.1:1 --ttl 60s`);
    }
    const release = async (share: string): Promise<string> =>
      (await config('release', 'shop/a', '--service', 'store', '--share', share)).stderr;
    expect(await release('80')).toContain(
      'the new value of shop/a goes to no instance of store yet: --share 81 reaches the first one',
    );
    expect(await release('81')).toContain('shop/a goes to 1 of 2 instances of store: store-1\n');
    await told('promote', 'shop/a');
    expect(await told('history', 'shop/a')).toContain('released to 81 % before');
  });

  it('can be aborted, and setting the key warns that it is active', async () => {
    expect((await config('release', 'web/a', '--share', '5')).stderr).toContain('no release of web/a has begun');
    await told('set', 'web/a', '1');
    await told('set', 'web/a', '2');
    await told('release', 'web/a', '3', '--share', '100');
    expect((await config('set', 'web/a', '4')).stderr).toContain(
      'a release gives 100 % of the instances another value',
    );
    const { exitCode, stderr } = await config('rollback', 'web/a');
    expect([exitCode, stderr]).toEqual([exitCodes.conflict, expect.stringContaining('rollcall config abort web/a')]);
    await told('abort', 'web/a');
    expect(await told('get', 'web/a', '--instance', 'web-1')).toBe('4');
    await told('rollback', 'web/a');
    expect(await told('get', 'web/a')).toBe('2');
    expect((await config('abort', 'web/a')).exitCode).toBe(exitCodes.notFound);
  });

  it('allows rolling back a deleted key, and the deletion warns that it is active', async () => {
    await told('set', 'web/a', '1');
    await told('release', 'web/a', '--share', '100', '--', '-2');
    expect((await config('delete', 'web/a')).stderr).toContain('a release gives 100 % of the instances another value');
    await told('rollback', 'web/a');
    expect([await told('get', 'web/a'), await told('get', 'web/a', '--instance', 'web-1')]).toEqual(['1', '-2']);
  });

  it('records each share in the history, and its .next key cannot be released', async () => {
    await told('release', 'web/a', '1', '--share', '10');
    await told('release', 'web/a', '--share', '50');
    const history = await told('history', 'web/a/.next');
    expect(history).toMatch(/1 {2}\(for 50 % of the instances\)[^]+1 {2}\(for 10 % of the instances\)/);
    for (const command of [['release', '--share', '5'], ['promote'], ['abort']]) {
      const { exitCode, stderr } = await config(...command, 'web/a/.next');
      expect([exitCode, stderr]).toEqual([exitCodes.usage, expect.stringContaining('name the key itself: web/a\n')]);
    }
  });

  it('stays secret, and is validated against the schema of its key', async () => {
    await told('set', 'web/.schema', '{"properties":{"retries":{"type":"integer"}}}');
    const { stderr } = await config('release', 'web/retries', 'many', '--share', '5');
    expect(stderr).toContain('web/retries: must be of type integer');
    await told('set', 'web/password', 'hunter2', '--secret');
    await told('release', 'web/password', 'hunter3', '--share', '5');
    expect(await told('list')).not.toContain('hunter');
    await told('promote', 'web/password');
    expect([await told('list'), await told('get', 'web/password', '--reveal')]).toEqual([
      expect.not.stringContaining('hunter'),
      'hunter3',
    ]);
  });

  it('keeps a key secret that became so meanwhile, unless it is given --no-secret', async () => {
    for (const key of ['web/a', 'web/b', 'web/c', 'web/d']) {
      await told('release', key, `new ${key}`, '--share', '5');
      await told('set', key, 'old', '--secret');
    }
    expect(await told('list')).not.toContain('new web/');
    await told('release', 'web/b', '--share', '50');
    await told('release', 'web/c', '--share', '20', '--no-secret');
    await told('release', 'web/c', '--share', '50');
    await told('release', 'web/a', '--share', '5', '--no-secret');
    await told('release', 'web/a', 'new web/a again', '--share', '5');
    for (const key of ['web/a', 'web/b', 'web/d']) await told('promote', key);
    expect((await config('promote', 'web/c')).stderr).toContain('web/c is plain now');
    expect((await told('list')).match(/new web\/./g)).toEqual(['new web/c']);
  });
});

describe('a secret', () => {
  it('is shown only with --reveal, and stays secret when it changes', async () => {
    await told('set', 'password', 'hunter2', '--secret');
    await told('set', 'password', 'hunter3');
    const watch = cluster.startCli('config watch');
    await until(() => watch.stdout().includes('password'), 'the first keys');
    watch.interrupt();
    await watch.exitCode;
    const shown = [watch.stdout()];
    for (const format of ['table', 'json']) {
      for (const command of ['get', 'list', 'history', 'diff']) {
        const key = command === 'list' ? [] : ['password'];
        const { stderr, stdout } = await config(command, ...key, '--output', format);
        shown.push(stdout, stderr);
        const revealed = await told(command, ...key, '--output', format, '--reveal');
        expect([command, revealed]).toEqual([command, expect.stringContaining('hunter3')]);
      }
    }
    expect(shown.join('')).toContain('(secret)');
    expect(shown.join('')).not.toContain('hunter');
    expect((await config('get', 'password')).exitCode).toBe(exitCodes.usage);
  });

  it('becomes visible with --no-secret', async () => {
    await told('set', 'a', '1', '--secret');
    await told('set', 'a', '1', '--no-secret');
    expect(await told('get', 'a')).toBe('1');
  });
});

describe('rollcall config set', () => {
  it('reads a value from standard input or after --, and warns of a trailing newline', async () => {
    const { stderr } = await cluster.cli('config set a -', 'x\n');
    expect(stderr).toContain('the value ends with a newline');
    expect(await told('get', 'a')).toBe('x\n');
    await told('set', 'a', '--', '--verbose');
    expect(await told('get', 'a')).toBe('--verbose');
  });

  it.each([
    ['no value', ['a'], exitCodes.usage],
    ['two values', ['a', '1', '--file', 'x'], exitCodes.usage],
    ['a key that is taken', ['taken', '2', '--if-absent'], exitCodes.conflict],
    ['another version', ['taken', '2', '--if-version', '7'], exitCodes.conflict],
    ['a key with a tab', ['a\tb', '1'], exitCodes.usage],
    ['a value that is too long', ['a', '--file', 'long'], exitCodes.usage],
  ])('rejects %s and writes nothing', async (_, args, exitCode) => {
    scratch.write('long', Buffer.alloc(512 * 1024 + 1));
    await told('set', 'taken', '1');
    const refused = await config('set', ...args.map((arg) => (arg === 'long' ? scratch.file('long') : arg)));
    expect([refused.exitCode, refused.stderr]).toEqual([exitCode, expect.stringMatching(/^error: .+\nnext: .+\n$/)]);
    expect(await told('list', '--keys')).toBe('taken\n');
    expect(await told('get', 'taken')).toBe('1');
  });
});

describe('key history', () => {
  it('rejects a rollback to an unknown version, with a hint to list versions', async () => {
    const unknown = await config('rollback', 'nix');
    expect([unknown.exitCode, unknown.stderr]).toEqual([exitCodes.notFound, expect.stringContaining('no key nix in')]);
    await told('set', 'web/a', '1');
    expect((await config('rollback', 'web/a', '--to', '9')).stderr).toMatch(
      /has no value of version 9; available versions: 1\nnext: see all versions: `rollcall config history web\/a`\n$/,
    );
  });

  it('records who, when and why, shows diffs, and supports rollback even after deletion', async () => {
    await cluster.cli('config set conf -', 'a\nb\nc\n');
    await cluster.cli('config set conf - --reason louder', 'a\nB\nc\n');
    expect(await told('history', 'conf')).toMatch(
      /^VERSION +WHEN +WHO +VALUE +WHY\n2 +\d{4}-\S+ +anonymous +a \(and 2 more\) +louder\n1 .+ -\n$/,
    );
    expect(await told('diff', 'conf')).toBe(
      '--- conf version 1\n+++ conf version 2\n@@ -1,3 +1,3 @@\n a\n-b\n+B\n c\n',
    );
    await told('rollback', 'conf');
    expect(await told('get', 'conf')).toBe('a\nb\nc\n');
    await told('delete', 'conf');
    expect((await config('delete', 'conf')).exitCode).toBe(exitCodes.notFound);
    await told('rollback', 'conf', '--to', '2');
    expect(await told('get', 'conf')).toBe('a\nB\nc\n');
    expect((await config('diff', 'conf', '--from', '99')).exitCode).toBe(exitCodes.notFound);
  });
});

describe('rollcall config watch', () => {
  it('prints the keys, and then each change with its kind', async () => {
    await told('set', 'web/a', '1');
    const watch = cluster.startCli('config watch web/');
    await until(() => watch.stdout() !== '', 'the first keys');
    await told('set', 'other', '1');
    await told('set', 'web/a', '2');
    await told('set', 'web/b', '3');
    await told('delete', 'web/a');
    await until(() => watch.stdout().includes('- web/a'), 'all changes');
    watch.interrupt();
    expect(await watch.exitCode).toBe(exitCodes.ok);
    expect(watch.stdout().replace(/, revision \d+/g, '')).toBe(
      '  web/a = 1  (version 1)\n~ web/a = 2  (version 2)\n+ web/b = 3  (version 1)\n- web/a  (version 3)\n',
    );
  });
});
