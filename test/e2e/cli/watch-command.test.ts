import { connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();

const watch = (...args: readonly string[]) => new RollcallProcess(['watch', ...args], cluster.environment);

async function register(service: string, id: string, tags: readonly string[] = []): Promise<number> {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  const { header } = await client.register({
    instance: { service, id, endpoints, tags },
    lifetime: { persistent: true },
  });
  return header.revision;
}

/** A program that appends its input to a file, one line per run, and then runs `more`. */
function taking(name: string, more = ''): string[] {
  const file = JSON.stringify(scratch.file(name));
  const code = `const { appendFileSync, existsSync, readFileSync } = require('node:fs');
    appendFileSync(${file}, readFileSync(0)); ${more}`;
  return ['--', process.execPath, '-e', code];
}

interface Told {
  readonly revision: number;
  readonly service: string;
  readonly instances: readonly { readonly id: string }[];
}

function told(name: string): Told[] {
  // Text after the last newline is still being written.
  const lines = scratch.read(name).split('\n').slice(0, -1);
  return lines.map((line) => jsonDocuments['rollcall.present.v1'].parse(JSON.parse(line)));
}

const ids = ({ instances }: Told): string[] => instances.map(({ id }) => id);

describe('rollcall watch -- CMD', () => {
  it('runs CMD with the current instances at the start and after each change, until stopped', async () => {
    await register('plain', 'a');
    const each = watch('plain', ...taking('plain'));
    await until(() => told('plain').length === 1, 'the first run');
    const revision = await register('plain', 'b');
    await until(() => told('plain').length === 2, 'the second run');
    await client.deregister({ service: 'plain', id: 'a' });
    await until(() => told('plain').length === 3, 'the third run');
    expect(told('plain').map(ids)).toEqual([['a'], ['a', 'b'], ['b']]);
    expect(told('plain')[1]?.revision).toBe(revision);
    each.signal('SIGINT');
    expect([await each.exitCode, each.stdout, each.stderr]).toEqual([0, '', '']);
  });

  it('coalesces changes during a run, and never overlaps runs', async () => {
    const gate = JSON.stringify(scratch.file('gate'));
    const more = `const wait = () => existsSync(${gate}) || setTimeout(wait, 10); wait();`;
    watch('busy', ...taking('busy', more));
    await until(() => told('busy').length === 1, 'the first run');
    for (let i = 0; i < 20; i += 1) await register('busy', `i${i}`);
    expect(told('busy')).toHaveLength(1);
    scratch.write('gate', '');
    await until(() => told('busy').at(-1)?.instances.length === 20, 'all of them');
    expect(told('busy').length).toBeLessThanOrEqual(3);
  });

  it('runs CMD only for instances that match the filter', async () => {
    await register('tagged', 'a', ['blue']);
    await register('tagged', 'b');
    watch('tagged', '--tag', 'blue', ...taking('tagged'));
    await until(() => told('tagged').length === 1, 'the first run');
    await register('tagged', 'c', ['blue']);
    await until(() => told('tagged').length === 2, 'the second run');
    await register('tagged', 'a');
    await until(() => told('tagged').length === 3, 'the third run');
    expect(told('tagged').map(ids)).toEqual([['a'], ['a', 'c'], ['c']]);
  });

  it('reports a failure and continues', async () => {
    const each = watch('failing', ...taking('failing', 'process.exit(3)'));
    await each.says('exited with 3; waiting for the next change\n');
    await register('failing', 'a');
    await until(() => told('failing').length === 2, 'the second run');
    expect(each.running).toBe(true);
  });

  it('acknowledges only the changes for which CMD has succeeded', async () => {
    // Each run waits for a file that names its exit code.
    const more = `const gate = ${JSON.stringify(scratch.file('code-'))} + told.instances.length;
      setInterval(() => [0, 1].forEach((code) => existsSync(gate + '-' + code) && process.exit(code)), 10);`;
    const last = `readFileSync(${JSON.stringify(scratch.file('acked'))}, 'utf8').trim().split('\\n').at(-1)`;
    const finish = (run: number, code: number) => scratch.write(`code-${run}-${code}`, '');
    const acknowledged = async () => (await client.listWatchers('acked')).watchers[0]?.acknowledgedRevision;
    const first = await register('acked', 'a');
    const each = watch('acked', '--obeys-routes', ...taking('acked', `const told = JSON.parse(${last}); ${more}`));
    await until(() => told('acked').length === 1, 'the first run');
    const second = await register('acked', 'b');
    expect((await client.listWatchers('acked')).watchers).toMatchObject([
      { acknowledgedRevision: 0, obeysRoutes: true },
    ]);
    finish(1, 0);
    await expect.poll(acknowledged).toBeGreaterThanOrEqual(first);
    finish(2, 1);
    await each.says('exited with 1');
    expect(await acknowledged()).toBeLessThan(second);
    finish(3, 0);
    const third = await register('acked', 'c');
    await expect.poll(acknowledged).toBeGreaterThanOrEqual(third);
  });

  it('acknowledges nothing by reconnecting after CMD has failed', async () => {
    const sockets: Socket[] = [];
    const proxy = createServer((socket) => {
      sockets.push(socket);
      pipeline(socket, connect(cluster.member().client, '127.0.0.1'), socket, () => undefined);
    });
    const server = `127.0.0.1:${await listen(proxy)}`;
    const revision = await register('reconnected', 'a');
    const each = watch('reconnected', '--server', server, ...taking('reconnected', 'process.exit(1)'));
    await each.says('exited with 1');
    for (const socket of sockets) socket.destroy();
    await until(() => told('reconnected').length === 2, 'the run after the reconnection');
    const { watchers } = await client.listWatchers('reconnected', { behindRevision: revision });
    expect(watchers).toMatchObject([{ acknowledgedRevision: 0 }]);
  });

  it('exits with the code of CMD, given --exit-on-error or --once', async () => {
    const failing = watch('once', '--exit-on-error', ...taking('exit', 'process.exit(3)'));
    const once = watch('once', '--once', ...taking('once', 'process.exit(4)'));
    const absent = watch('once', '--', 'there-is-no-such-program');
    expect([await failing.exitCode, await once.exitCode, await absent.exitCode]).toEqual([3, 4, 127]);
    expect([told('exit').length, told('once').length]).toEqual([1, 1]);
  });

  it('forwards the signal, and kills CMD after the grace period', async () => {
    const trapping = (action: string) => [
      '--',
      'sh',
      '-c',
      `trap '${action}' TERM; echo trapped; while sleep 0.05; do :; done`,
    ];
    // Two commands, because a short grace period may end before a handler runs.
    const polite = watch('slow', '--grace', '50s', ...trapping('echo SIGTERM; exit'));
    const deaf = watch('slow', '--grace', '300ms', ...trapping(''));
    for (const each of [polite, deaf]) {
      await each.says('trapped');
      each.signal('SIGTERM');
    }
    expect([await polite.exitCode, await deaf.exitCode]).toEqual([0, 0]);
    expect(deaf.stderr).toContain('still runs 300ms after SIGTERM: killing it');
    expect(polite.stdout).toBe('trapped\nSIGTERM\n');
  });

  it('gives CMD a document for a prefix too', async () => {
    await register('prefixed', 'a');
    await cluster.must(['watch', '--prefix', 'pre', '--once', ...taking('prefix')]);
    expect(told('prefix').map(ids)).toEqual([['a']]);
  });

  it.each(['--since 1 -- true', '--exit-on-error', `--cluster-id ${'a'.repeat(32)}`, '--prefix y --once', '--'])(
    'rejects the options %s',
    async (options) => {
      const { exitCode, stderr } = await cluster.cli(`watch x ${options}`);
      expect([exitCode, stderr]).toEqual([2, expect.stringMatching(/^error: .+\nnext: .{10}/)]);
    },
  );
});
