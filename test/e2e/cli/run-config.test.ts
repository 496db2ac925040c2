import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { writeSettings } from '../../../src/cli/run/run-settings.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry } from '../../../src/testkit/index.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
let services = 0;

/** A server that records the variable GREETING. */
const server = `
const { appendFileSync, readFileSync } = require('node:fs');
const note = (text) => appendFileSync(process.env.NOTES, text + ' ');
note(process.env.GREETING);
// After the test's code has installed its signal handlers.
setImmediate(() => require('node:http').createServer((_, answer) => answer.end()).listen(process.env.PORT));
`;

function run(service: string, args: readonly string[], code = server): RollcallProcess {
  return runCommand(service, args, [process.execPath, '-e', code]);
}

/** Runs the server under a shell that does not forward signals. */
function runScript(service: string, args: readonly string[], code = server): RollcallProcess {
  return runCommand(service, args, ['/bin/sh', '-c', '"$0" -e "$1"; true', process.execPath, code]);
}

function runCommand(service: string, args: readonly string[], command: readonly string[], more = {}): RollcallProcess {
  const endpoint = ['--port-env', 'PORT', '--endpoint', 'main=http://127.0.0.1:{port}', '--drain-timeout', '100ms'];
  const environment = { ...cluster.environment, NOTES: scratch.file(service), ...more };
  return new RollcallProcess(['run', service, ...endpoint, ...args, '--', ...command], environment);
}

async function becomesCallable(service: string): Promise<void> {
  const watch = client.watch({ service, filter: { callable: true } });
  for await (const _ of watch) if (watch.instances.size > 0) break;
}

function newService(): string {
  return `configured-${(services += 1)}`;
}

describe('rollcall run --with-config', () => {
  it('restarts a server that a script started, releasing its port first', async () => {
    const service = newService();
    await client.config.put(`${service}/greeting`, 'one');
    const each = runScript(service, ['--with-config', service, '--on-config-change', 'restart']);
    await each.says('rollcall: registered');
    await client.config.put(`${service}/greeting`, 'two');
    await until(() => scratch.read(service) === 'one two ', 'the second start');
    await becomesCallable(service);
    expect(each.stderr).not.toContain('EADDRINUSE');
  });

  it('starts from the cache while no member responds, but not without its secrets', async () => {
    const registry = await startRegistry();
    const cacheDirectory = scratch.file('cache');
    const own = new RollcallClient({ servers: registry.address, cacheDirectory });
    cleanUp(() => registry.stop());
    for (const service of ['plain', 'secret']) {
      await own.config.put(`${service}/greeting`, 'one', { secret: service === 'secret' });
      await own.config.view({ prefix: `${service}/`, parse: String });
    }
    own.close();
    const files = () => (existsSync(cacheDirectory) ? readdirSync(cacheDirectory) : []);
    await until(() => files().filter((name) => name.endsWith('.json')).length === 2, 'the cache files');
    registry.disconnect();
    const [, secret] = ['plain', 'secret'].map((service) => {
      const environment = { ROLLCALL_SERVER: registry.address, ROLLCALL_CACHE: cacheDirectory };
      return runCommand(service, ['--with-config', service], [process.execPath, '-e', server], environment);
    });
    await until(() => scratch.read('plain') === 'one ', 'the start from the cache');
    await secret?.says('without the secrets secret/greeting');
    registry.reconnect();
    await until(() => scratch.read('secret') !== '', 'the start with the secret');
    expect(scratch.read('secret')).toBe('one ');
  });

  it('warns of a setting that replaces PATH, and saves the cache although the command fails', async () => {
    const service = newService();
    await client.config.put(`${service}/path`, '/api');
    const cache = scratch.file(`${service}.cache`);
    const each = runCommand(service, ['--with-config', service], ['true'], { ROLLCALL_CACHE: cache });
    expect(await each.exitCode).toBe(127);
    expect(each.stderr).toMatch(new RegExp(`${service}/path replaces \\$PATH.*true cannot be started`, 's'));
    expect(readdirSync(cache)).toEqual([expect.stringMatching(/\.json$/)]);
  });

  it('signals the server that a script has started, not the script', async () => {
    const service = newService();
    await client.config.put(`${service}/greeting`, 'one');
    const files = ['--config-files', scratch.file(service + '.d'), '--on-config-change', 'SIGHUP'];
    const each = runScript(
      service,
      ['--with-config', service, ...files],
      `${server} process.on('SIGHUP', () => note('hup'));`,
    );
    await each.says('rollcall: registered');
    await client.config.put(`${service}/greeting`, 'two');
    await until(() => scratch.read(service) === 'undefined hup ', 'the signal');
    expect((await client.discover({ service })).instances).toHaveLength(1);
  });

  it('sends no signal to a command that does not handle it', async (context) => {
    if (process.platform !== 'linux') context.skip('other systems do not tell');
    const service = newService();
    await client.config.put(`${service}/greeting`, 'one');
    const files = ['--config-files', scratch.file(service + '.d'), '--on-config-change', 'SIGHUP'];
    const each = run(service, ['--with-config', service, ...files]);
    await each.says('rollcall: registered');
    await client.config.put(`${service}/greeting`, 'two');
    await each.says('its settings have changed: it handles no SIGHUP');
    expect((await client.discover({ service })).instances[0]?.callable).toBe(true);
  });

  it('does not restart a command if the new settings exceed OS limits', async (context) => {
    const { stdout } = spawnSync('/bin/sh', ['-c', 'ulimit -s'], { encoding: 'utf8' });
    if (process.platform !== 'linux' || stdout !== '8192\n') context.skip('needs the usual limits of Linux: 2 MB');
    const service = newService();
    const put = async (name: string, count: number): Promise<void> => {
      const keys = Array.from({ length: count }, (_, i) => `${service}/${name}-${i}`);
      await client.config.txn({ then: keys.map((key) => ({ put: key, value: 'x'.repeat(100_000) })) });
    };
    for (const name of ['a', 'b', 'c']) await put(name, 6);
    const each = run(service, ['--with-config', service, '--on-config-change', 'restart']);
    await each.says('rollcall: registered');
    await put('d', 6);
    await each.says(/it keeps its former settings: .+ its variables and arguments are too long together/);
    expect((await client.discover({ service })).instances[0]?.callable).toBe(true);
    expect(scratch.read(service)).toBe('undefined ');
  });

  it('does not restart a command whose executable is missing', async () => {
    const service = newService();
    const program = scratch.file(`${service}.sh`);
    writeFileSync(program, '#!/bin/sh\necho started; exec sleep 1000', { mode: 0o755 });
    await client.config.put(`${service}/greeting`, 'one');
    const args = ['--no-wait', '--with-config', service, '--on-config-change', 'restart'];
    const each = runCommand(service, args, [program]);
    await each.says('rollcall: registered');
    // The shell must have opened the file.
    await each.says(/^started\n/);
    rmSync(program);
    await client.config.put(`${service}/greeting`, 'two');
    await each.says(/it keeps its former settings: .+ cannot be started: not found/);
    expect((await client.discover({ service })).instances[0]?.callable).toBe(true);
  });

  it('keeps files up to date, and signals the command when all are written', async () => {
    const service = newService();
    const directory = scratch.file('settings');
    await client.config.txn({
      then: ['greeting', 'db/url', 'old'].map((name) => ({ put: `${service}/${name}`, value: `${name} 1` })),
    });
    const code = `${server}
      const read = (name) => readFileSync(${JSON.stringify(directory)} + '/' + name, 'utf8');
      note(read('db/url'));
      process.on('SIGHUP', () => note(read('db/url') + read('greeting')));`;
    const files = ['--config-files', directory, '--on-config-change', 'SIGHUP'];
    const each = run(service, ['--with-config', `${service}/`, ...files], code);
    await each.says('rollcall: registered');
    await client.config.txn({
      then: [
        { put: `${service}/greeting`, value: 'hello' },
        { put: `${service}/db/url`, value: 'moved, ' },
        { delete: `${service}/old` },
      ],
    });
    await until(() => scratch.read(service) === 'undefined db/url 1 moved, hello ', 'the signal');
    expect([existsSync(`${directory}/old`), each.running]).toEqual([false, true]);
  });

  it('keeps the files of an earlier run until a new cluster has its settings', async () => {
    const service = newService();
    const directory = scratch.file('last-copy');
    writeSettings(directory, new Map([['old', Buffer.from('last copy')]]), 'f'.repeat(32));
    const each = run(service, ['--with-config', service, '--config-files', directory]);
    await each.says('rollcall: registered');
    expect(each.stderr).toContain('keeping the last ones');
    expect(scratch.read('last-copy/old')).toBe('last copy');
    await client.config.put(`${service}/new`, '1');
    await until(() => existsSync(`${directory}/new`), 'the new file');
    await client.config.delete(`${service}/new`);
    await until(() => readdirSync(directory).join() === '.rollcall-files.json', 'the removal of both');
  });

  it('removes files of keys that were deleted while no command ran', () => {
    const directory = scratch.file('kept');
    const settings = (...names: readonly string[]) => new Map(names.map((name) => [name, Buffer.from(name)]));
    writeSettings(directory, settings('a', 'db/url', 'x/y/z'), 'c');
    writeFileSync(`${directory}/own`, '');
    writeSettings(directory, settings('db', 'x/w'), 'c');
    const files = readdirSync(directory, { recursive: true }).map(String).sort();
    expect(files).toEqual(['.rollcall-files.json', 'db', 'own', 'x', 'x/w']);
  });

  it('rejects keys that differ only in case, if the directory ignores it', () => {
    const directory = scratch.file('case');
    const settings = (...names: readonly string[]) => new Map(names.map((name) => [name, Buffer.from(name)]));
    writeSettings(directory, settings('a', 'A'), 'c');
    // Such a directory finds the manifest under this name too.
    writeFileSync(`${directory}/.ROLLCALL-FILES.JSON`, '');
    expect(() => writeSettings(directory, settings('url', 'URL'), 'c')).toThrow(
      'the key url and URL would be one file',
    );
    expect(() => writeSettings(directory, settings('DB', 'db/url'), 'c')).toThrow(
      'needs a directory, but DB is a file',
    );
    expect(['a', 'A', 'url'].map((name) => existsSync(`${directory}/${name}`))).toEqual([true, true, false]);
  });

  it.each([
    [
      'two keys that map to the same variable',
      { 'a-b': '1', 'a/b': '1' },
      [],
      /error: the key a\/b and a-b would both be \$A_B/,
    ],
    ['a key that run sets itself', { port: '1' }, [], /error: the key port would replace \$PORT/],
    [
      'a key outside the directory',
      { '../x': '1' },
      ['--config-files', 'x'],
      /error: the key \.\.\/x is not a valid file name/,
    ],
  ])('does not start the command with %s', async (_, values, args, told) => {
    const service = newService();
    await client.config.txn({
      then: Object.entries(values).map(([name, value]) => ({ put: `${service}/${name}`, value })),
    });
    const each = run(service, ['--with-config', service, ...args]);
    expect(await each.exitCode).toBe(exitCodes.usage);
    expect([each.stderr, scratch.read(service)]).toEqual([expect.stringMatching(told), '']);
  });
});
