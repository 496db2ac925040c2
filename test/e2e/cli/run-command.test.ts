// Signals, exit codes and checks of real processes. Timing is tested in test/unit/cli.
import { existsSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import { describe, expect, it } from 'vitest';
import type { Instance } from '../../../src/client/types.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
let services = 0;

interface Run {
  readonly service: string;
  readonly process: RollcallProcess;
}

interface RunOptions {
  readonly args?: readonly string[];
  readonly input?: string;
}

/** A server that announces when it listens, and runs until a signal that the test's code handles. */
const listening = `
const { appendFileSync } = require('node:fs');
const note = (text) => appendFileSync(process.env.NOTES, text + ' ');
const { createServer } = require('node:http');
const server = createServer((_, answer) => answer.writeHead(health).end());
// After the test's code has installed its signal handlers.
setImmediate(() => server.listen(process.env.PORT));
let health = 200;
`;

/** A check fails only by its result, never because it is slow. */
const quickChecks = ['--check-interval', '30ms', '--check-failures', '2', '--check-timeout', '30s', '--no-drain'];

function run(code: string, { args = [], input }: RunOptions = {}): Run {
  const service = `run-${(services += 1)}`;
  const endpoint = ['--port-env', 'PORT', '--endpoint', 'main=http://127.0.0.1:{port}'];
  const command = ['--', process.execPath, '-e', code];
  return runCommand(service, [...endpoint, ...args, ...command], {}, input);
}

function runCommand(service: string, args: readonly string[], extra: NodeJS.ProcessEnv = {}, input?: string): Run {
  const environment = { ...cluster.environment, NOTES: scratch.file(service), ...extra };
  return { service, process: new RollcallProcess(['run', service, ...args], environment, input) };
}

async function instanceOf(service: string): Promise<Instance | undefined> {
  const { instances } = await client.discover({ service });
  return instances[0];
}

/** Watches a service until the predicate holds. */
async function seen(service: string, holds: (instance: Instance | undefined) => boolean): Promise<void> {
  const watch = client.watch({ service });
  for await (const _ of watch) {
    if (holds([...watch.instances.values()][0])) return;
  }
}

describe('rollcall run', () => {
  it('registers a command once it listens, deregisters it before signalling, and returns its exit code', async () => {
    const discover = `rollcall=require('node:child_process').execFileSync(process.execPath,
      [${JSON.stringify(launcher)}, 'discover', process.env.ROLLCALL_SERVICE, '--output', 'json']);`;
    const { service, process: each } = run(
      `${listening}
       const { ROLLCALL_RUN, ROLLCALL_SERVICE, ROLLCALL_ID, ROLLCALL_NAMESPACE, ROLLCALL_SERVER } = process.env;
       note(JSON.stringify({ ROLLCALL_RUN, ROLLCALL_SERVICE, ROLLCALL_ID, ROLLCALL_NAMESPACE, ROLLCALL_SERVER }));
       process.on('SIGTERM', () => { ${discover} note(JSON.parse(rollcall).instances.length); process.exit(7); });`,
      { args: ['--tag', 'blue', '--meta', 'k=v', '--version', '1.2.3', '--zone', 'z'] },
    );
    await each.says('rollcall: registered');
    const instance = await instanceOf(service);
    const port = instance?.endpoints[0]?.port;
    const id = `${hostname()}-${port}`;
    expect(instance).toMatchObject({ id, tags: ['blue'], metadata: { k: 'v' }, version: '1.2.3', zone: 'z' });
    const watch = client.watch({ service });
    await watch.next();
    each.signal('SIGTERM');
    const events = [...((await watch.next()).value?.events ?? []), ...((await watch.next()).value?.events ?? [])];
    watch.close();
    expect(events).toMatchObject([
      { kind: 'put', instance: { status: 'draining', callable: false } },
      { kind: 'delete', cause: 'deregistered', reason: 'stopped by SIGTERM' },
    ]);
    expect(await each.exitCode).toBe(7);
    expect(each.stderr).toContain(`rollcall: deregistered ${service}/${id}\n`);
    const environment = {
      ROLLCALL_RUN: '1',
      ROLLCALL_SERVICE: service,
      ROLLCALL_ID: id,
      ROLLCALL_NAMESPACE: 'default',
    };
    expect(scratch.read(service)).toBe(`${JSON.stringify({ ...environment, ...cluster.environment })} 0 `);
  });

  it('does not register a port that answered before the command started', async () => {
    const { service, process: each } = run('setInterval(() => {}, 1_000)', {
      args: ['--check', `tcp://${cluster.servers}`, '--start-timeout', '1s'],
    });
    expect(await each.exitCode).toBe(7);
    expect(each.stderr).toContain(`another process answers at ${cluster.servers}`);
    expect(await instanceOf(service)).toBeUndefined();
  });

  it('does not register a port that another program has taken since the start', async () => {
    const late = run(`console.error('port ' + process.env.PORT); setInterval(() => {}, 1_000)`);
    await late.process.says('port ');
    const [, PORT = ''] = /port (\d+)/.exec(late.process.stderr) ?? [];
    await listen(createServer(), Number(PORT));
    await late.process.says('is not ready: ');
    expect(await instanceOf(late.service)).toBeUndefined();
  });

  it('forwards other signals and stays registered', async () => {
    const signals = ['SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;
    const { service, process: each } = run(
      `${listening} for (const each of ${JSON.stringify(signals)}) process.on(each, () => note(each));`,
      { args: ['--no-drain'] },
    );
    await each.says('rollcall: registered');
    for (const [i, signal] of signals.entries()) {
      each.signal(signal);
      const all = signals.slice(0, i + 1).map((one) => `${one} `);
      await until(() => scratch.read(service) === all.join(''), `it has ${signal}`);
    }
    expect(await instanceOf(service)).toBeDefined();
    expect(each.running).toBe(true);
  });

  it('delivers Ctrl-C to the command exactly once', async () => {
    const { service, process: each } = run(
      `${listening} process.on('SIGINT', () => { note('SIGINT'); setTimeout(() => process.exit(0), 300); });`,
    );
    await each.says('rollcall: registered');
    // A terminal signals the whole foreground group.
    process.kill(-(each.process.pid ?? 0), 'SIGINT');
    expect(await each.exitCode).toBe(0);
    expect(scratch.read(service)).toBe('SIGINT ');
    expect(await instanceOf(service)).toBeUndefined();
  });

  it('delivers Ctrl-C to descendants of the command too', async () => {
    const code = `${listening} process.on('SIGINT', () => { note('SIGINT'); process.exit(0); });`;
    const args = ['--port-env', 'PORT', '--endpoint', 'main=http://127.0.0.1:{port}'];
    const script = `"${process.execPath}" -e "$CODE"; true`;
    const { service, process: each } = runCommand('script', [...args, '--no-drain', '--', 'sh', '-c', script], {
      CODE: code,
    });
    await each.says('rollcall: registered');
    each.signal('SIGINT');
    await until(() => scratch.read(service) !== '', 'the program has it');
    expect(scratch.read(service)).toBe('SIGINT ');
  });

  it('kills the command with a warning after the grace period', async () => {
    const { process: each } = run(`${listening} process.on('SIGTERM', () => {});`, {
      args: ['--no-drain', '--grace', '300ms'],
    });
    await each.says('rollcall: registered');
    each.signal('SIGTERM');
    expect(await each.exitCode).toBe(128 + 9);
    expect(each.stderr).toMatch(/\(pid \d+\) still runs 300ms after SIGTERM: killing it\n/);
  });

  it('kills the command immediately on a second signal', async () => {
    const { service, process: each } = run(`${listening} process.on('SIGTERM', () => note('SIGTERM'));`, {
      args: ['--no-drain', '--grace', '1h'],
    });
    await each.says('rollcall: registered');
    each.signal('SIGTERM');
    await until(() => scratch.read(service) !== '', 'it has the first');
    each.signal('SIGINT');
    expect(await each.exitCode).toBe(128 + 9);
    expect(each.stderr).toContain('second signal');
  });

  it.each([
    ['its exit code', 'process.exit(3)', 3],
    ['128 and its signal', "process.kill(process.pid, 'SIGKILL')", 128 + 9],
  ])('exits with %s when the command ends by itself', async (_, code, exitCode) => {
    const { service, process: each } = run(code, { args: ['--quiet', '--no-wait'] });
    expect([await each.exitCode, each.stderr, each.stdout]).toEqual([exitCode, '', '']);
    expect(await instanceOf(service)).toBeUndefined();
  });

  it('exits with 127 or 126 if the command cannot be started, as shells do', async () => {
    const file = scratch.write('no-program', 'text');
    const endpoint = ['--endpoint', 'main=http://127.0.0.1:9'];
    const absent = runCommand('absent', [...endpoint, '--', 'there-is-no-such-program']);
    const plain = runCommand('plain', [...endpoint, '--output', 'json', '--', file]);
    expect([await absent.process.exitCode, await plain.process.exitCode]).toEqual([127, 126]);
    expect(absent.process.stderr).toMatch(/^error: there-is-no-such-program cannot be started: not found\nnext: /);
    const told = JSON.parse(plain.process.stderr) as object;
    expect(told).toMatchObject({ schema: 'rollcall.error.v1', reason: 'COMMAND_NOT_STARTED', exitCode: 126 });
  });

  it('passes standard input, output and error through to the command', async () => {
    const code = "process.stdin.pipe(process.stdout); process.stderr.write('aside')";
    const { process: each } = run(code, { args: ['--quiet', '--no-wait'], input: 'as it came' });
    expect([await each.exitCode, each.stdout, each.stderr]).toEqual([0, 'as it came', 'aside']);
  });

  it('registers when the check passes, and marks the instance down while it fails', async () => {
    const { service, process: each } = run(
      `${listening} health = 503; setImmediate(note, 'runs');
       process.on('SIGUSR1', () => { health = 204; }); process.on('SIGUSR2', () => { health = 500; });`,
      { args: ['--check', 'http://127.0.0.1:{port}/', ...quickChecks] },
    );
    await until(() => scratch.read(service) !== '', 'it runs');
    expect(await instanceOf(service)).toBeUndefined();
    each.signal('SIGUSR1');
    await seen(service, (instance) => instance?.status === 'up');
    each.signal('SIGUSR2');
    await seen(service, (instance) => instance?.status === 'down');
    const { incarnation } = (await instanceOf(service)) ?? {};
    each.signal('SIGUSR1');
    await seen(service, (instance) => instance?.status === 'up');
    expect((await instanceOf(service))?.incarnation).toBe(incarnation);
    await each.says(
      /its check fails \(.+ answers 500\): the instance is down\n.*its check passes again: the instance is up\n$/s,
    );
  });

  it('runs --check-command with the environment of the service', async () => {
    const script = `test "$ROLLCALL_ID" = one && test -f '${scratch.file('healthy')}' || { echo no file; exit 3; }`;
    const args = ['--id', 'one', '--check-command', script, ...quickChecks];
    const { service, process: each } = run(`${listening} note('runs')`, { args });
    await until(() => scratch.read(service) !== '', 'it runs');
    expect(await instanceOf(service)).toBeUndefined();
    scratch.write('healthy', '');
    await seen(service, (instance) => instance?.status === 'up');
    rmSync(scratch.file('healthy'));
    await seen(service, (instance) => instance?.status === 'down');
    await each.says(/its check fails \(.+ ended with 3: no file\): the instance is down\n/s);
  });

  it('prints a hint if the command exits before it is ready', async () => {
    const failed = run('process.exit(3)', { args: ['--quiet'] });
    const forked = run('process.exit(0)', { args: ['--check', 'http://127.0.0.1:9/health'] });
    expect([await failed.process.exitCode, await forked.process.exitCode]).toEqual([3, 0]);
    expect(failed.process.stderr).toMatch(
      /^rollcall: run-\d+\/\S+ was not registered: \S+ exited with 3 before 127\.0\.0\.1:\d+ answered\n$/,
    );
    expect(forked.process.stderr).toMatch(/exited with 0 before http:\S+ answered; .+ stays in the foreground\n$/);
  });

  it('does not register a loopback address that is closed, unless a --check passes elsewhere', async () => {
    const command = ['--', process.execPath, '-e', listening.replace('.PORT)', ".PORT, '127.0.0.1')")];
    const args = ['--port-env', 'PORT', '--endpoint', 'main=http://[::1]:{port}', '--no-drain'];
    const found = runCommand('elsewhere', [...args, '--start-timeout', '2s', ...command]);
    const checked = runCommand('checked', [...args, '--check', 'http://127.0.0.1:{port}/', ...command]);
    const told = /is registered at \[::1\]:\d+, which accepts no connection from here \(.+\), although .+ does: make /;
    await checked.process.says(told);
    await checked.process.says('registered checked/');
    expect(await found.process.exitCode).toBe(7);
    expect(found.process.stderr).not.toContain('registered elsewhere/');
  });

  it('stops a command that is not ready in time', async () => {
    const { service, process: each } = run(
      "setInterval(() => {}, 1e6); process.on('SIGTERM', () => process.exit(0));",
      { args: ['--start-timeout', '300ms'] },
    );
    expect(await each.exitCode).toBe(7);
    expect(each.stderr).toMatch(/^error: .+ is not ready after 300ms: .*ECONNREFUSED.*\nnext: /);
    expect(await instanceOf(service)).toBeUndefined();
  });

  it('starts nothing after a usage error', async () => {
    const touch = `-- touch ${scratch.file('started')}`;
    const wrong = await Promise.all(
      [`80 --ttl 999ms ${touch}`, '80', `{port} ${touch}`].map((rest) =>
        cluster.cli(`run wrong --endpoint main=http://127.0.0.1:${rest}`),
      ),
    );
    expect(wrong.map(({ exitCode }) => exitCode)).toEqual([2, 2, 2]);
    const told = wrong.map(({ stderr }) => stderr);
    expect(told[0]).toMatch(/ttl: is 999ms, must be .+ to 24h\n/);
    expect(told[1]).toContain('the command to run is missing');
    expect(told[2]).toContain('--port-env');
    expect(existsSync(scratch.file('started'))).toBe(false);
  });
});
