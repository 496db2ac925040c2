import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { root } from '../../kit/project/project.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { devDocument, RollcallProcess, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { slownessWarnings } from '../../kit/support/docs/reader.ts';

const addressesIn = (text: string) =>
  jsonDocuments['rollcall.dev.v1'].parse(JSON.parse(devDocument.exec(text)?.[0] ?? ''));

it('`dev` uses consecutive ports, and skips the web port if it is in use', async () => {
  const first = await freePortRange(4);
  const at = (port: number): string => `127.0.0.1:${port}`;
  const whole = await startDev(first);
  expect(addressesIn(whole.process.stdout)).toMatchObject({
    server: at(first),
    http: at(first + 2),
    web: at(first + 3),
    consul: null,
  });
  expect((await fetch(`http://${at(first + 3)}/metrics/services`)).status).toBe(200);
  await whole.process.kill();
  await listen(createServer(), first + 3);
  const { process: dev } = await startDev(first);
  expect(addressesIn(dev.stdout)).toMatchObject({ server: at(first), http: at(first + 2), web: null });
  expect(dev.stderr).toContain(`port ${first + 3} is in use`);
});

it('`dev --data=~/registry` expands ~, which shells do not in that position', async () => {
  const scratch = new Scratch();
  const dev = new RollcallProcess(['dev', '--port', '0', '--output', 'json', '--data=~/registry'], {
    HOME: scratch.file('home'),
  });
  await dev.says(devDocument);
  expect(addressesIn(dev.stdout)).toMatchObject({ directory: scratch.file('home/registry') });
});

it('`dev --data` starts again with its data', async () => {
  const data = new Scratch().path;
  const first = await startDev(0, '--data', data);
  expect(await cli('config', 'set', 'kept', 'yes', '--server', first.address)).toMatchObject({ exitCode: 0 });
  await first.process.kill();
  const second = await startDev(0, '--data', data);
  expect((await cli('config', 'get', 'kept', '--server', second.address)).stdout).toContain('yes');
});

it.each([
  ['Ctrl-C', ['SIGINT']],
  ['the end of its terminal', ['SIGHUP', 'SIGHUP']],
] as const)('`dev` exits quietly after %s, and removes its temporary directory', async (_, signals) => {
  const { process: dev } = await startDev();
  const { directory } = addressesIn(dev.stdout);
  expect(existsSync(directory)).toBe(true);
  for (const signal of signals) dev.signal(signal);
  expect([await dev.exitCode, existsSync(directory)]).toEqual([0, false]);
  expect((dev.stdout + dev.stderr).replace(devDocument, '').replace(slownessWarnings, '')).toBe('');
});

/** Runs a command in its own network namespace, to avoid port conflicts. */
function runApart(...command: readonly string[]) {
  const args = ['-rn', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...command];
  return spawnSync('unshare', args, { cwd: root, encoding: 'utf8', timeout: 100_000 });
}

it("`dev` with default ports also listens on Consul's port, unless it is in use", (context) => {
  if (runApart('true').status !== 0) context.skip('needs unshare and ip, and the right to make a user namespace');
  const program = join(root, 'test/e2e/cli/dev/default-ports.ts');
  const { stderr, stdout } = runApart(process.execPath, '--import', 'tsx', program);
  const [free, taken] = stdout.split('\n', 2).map((line) => JSON.parse(line || '{}') as object);
  const server = '127.0.0.1:7400';
  expect(free, `${stderr}`).toEqual({
    server,
    consul: '127.0.0.1:8500',
    nodes: [expect.objectContaining({ Node: 'dev' })],
    stderr: '',
  });
  expect(taken).toMatchObject({ server, consul: null, nodes: null });
  expect(taken).toHaveProperty('stderr', expect.stringMatching(/^[^\n]*port 8500 is in use: [^\n]+\n$/));
});

it('`dev --listen` and a gateway without a file serve only containers with the token, and resolve outside names', (context) => {
  if (runApart('true').status !== 0) context.skip('needs unshare and ip, and the right to make a user namespace');
  const program = join(root, 'test/e2e/cli/dev/containers.ts');
  const { stderr, stdout } = runApart('unshare', '-m', process.execPath, '--import', 'tsx', program);
  expect(JSON.parse(stdout || '{}'), `${stderr}`).toEqual({
    ready: expect.objectContaining({ server: 'rollcall:7400', web: 'rollcall:7403', dns: 'rollcall:53' }),
    stderr: '',
    members: expect.stringContaining('rollcall:7400'),
    api: 200,
    page: 200,
    withoutToken: [403, exitCodes.denied, exitCodes.denied],
    problems: expect.not.stringMatching(/permissions|TLS/),
    call: 'hello',
    names: { own: ['10.9.0.2'], outside: ['10.1.1.1'], ofStranger: 'ETIMEOUT' },
  });
});

it.each([
  [['--listen', '0.0.0.0:7400'], 'an IP address without a port'],
  [['--listen', '192.0.2.1'], 'is no address of this machine'],
  [['--advertise', 'rollcall'], 'add --listen'],
])('`dev %s` says what to write', async (flags, next) => {
  expect(await cli('dev', ...flags)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(next) });
});

it('`dev` warns if commands go to another cluster', async () => {
  const dev = new RollcallProcess(['dev', '--port', '0'], { ROLLCALL_SERVER: '127.0.0.1:1' });
  await dev.says(/commands go to 127.0.0.1:1, not to this member.*\n {2}export ROLLCALL_SERVER=\S+\n/);
  await dev.says('Ctrl-C');
  const [, address] = /ROLLCALL_SERVER=(\S+)/.exec(dev.stderr) ?? [];
  expect(dev.stdout).toContain(`discover web --server ${address}`);
});

it('`dev --port 0` reserves its ports until it listens on them', (context) => {
  if (runApart('true').status !== 0) context.skip('needs unshare and ip, and the right to make a user namespace');
  const { stderr, stdout } = runApart(process.execPath, '--import', 'tsx', join(root, 'test/e2e/cli/dev/few-ports.ts'));
  expect(new Set(stdout.match(/127\.0\.0\.1:4000\d/g)).size, `${stderr}`).toBe(4);
});
