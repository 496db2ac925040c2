// On a full disk, the member exits with the file name and acknowledges nothing more. Once there is space, it restarts
// with all acknowledged writes.
import { spawnSync } from 'node:child_process';
import { beforeEach, describe, expect, it } from 'vitest';
import { startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { eventually, until } from '../../kit/fixtures/waiting.ts';
import { must } from '../../../src/base/assert.ts';
import { leaderLost } from '../../../src/registry/api/retried-writes.ts';
import { instanceOf, reasonOf, RegistryCaller } from '../../kit/support/grpc/registry-caller.ts';

/** The file size limit that simulates a full disk: a few dozen frames. */
const fileBytesMax = 256 * 1024;
const lanes = 4;

let cluster: TestCluster;
let caller: RegistryCaller;
let exits: (number | null)[];

beforeEach(async () => {
  exits = [];
  cluster = await startCluster({ processes: true, onExit: (_id, code) => exits.push(code) });
  caller = new RegistryCaller(cluster.servers);
});

/** From now on the kernel lets the member write no byte of any file beyond this offset, and cuts a write across it. */
function limitFiles(bytes: number): void {
  const pid = must(cluster.pidOf('a'), 'process');
  const run = spawnSync('prlimit', ['--pid', String(pid), `--fsize=${bytes}:${bytes}`], { encoding: 'utf8' });
  expect([run.status, run.stderr]).toEqual([0, '']);
}

/** The member sets the limit itself, so that its startup cannot get ahead of it. */
function startLimited(bytes: number): void {
  const args = `['--pid', String(process.pid), '--fsize=${bytes}:${bytes}']`;
  const preload = cluster.scratch.write('limit.cjs', `require('node:child_process').execFileSync('prlimit', ${args});`);
  cluster.start('a', [], ['--require', preload]);
}

/** Registers until a call fails permanently. Returns the acknowledged ids and those with an unknown outcome. */
async function registerUntilRefused(prefix: string): Promise<{ acknowledged: string[]; failed: string[] }> {
  const acknowledged: string[] = [];
  const failed: string[] = [];
  let next = 0;
  let isRefused = false;
  const lane = async (): Promise<void> => {
    while (!isRefused) {
      const id = `${prefix}-${next++}`;
      const reason = await reasonOf(caller.register({ instance: instanceOf('full', id), persistent: true })).catch(
        () => '',
      );
      if (reason === 'no error') acknowledged.push(id);
      else failed.push(id);
      // A slow disk can time a write out before the log is full.
      isRefused ||= reason !== 'no error' && !leaderLost.includes(reason);
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
  return { acknowledged, failed };
}

function fatalLines(): { readonly file?: string; readonly msg: string }[] {
  const lines = cluster.logOf('a').trimEnd().split('\n');
  const parsed = lines.map((line) => JSON.parse(line) as { level: string; file?: string; msg: string });
  return parsed.filter(({ level }) => level === 'fatal' || level === 'error');
}

const hasPrlimit = spawnSync('prlimit', ['--version']).status === 0;

describe('a member with a full disk', () => {
  it('exits when a frame does not fit, and loses no acknowledged write', async (context) => {
    if (!hasPrlimit) context.skip('needs the command prlimit of util-linux, which limits the files of a process');
    const room = await registerUntilCount(20);
    limitFiles(fileBytesMax);
    const { acknowledged, failed } = await registerUntilRefused('last');
    await until(() => exits.length === 1, 'the end of the member');
    expect(exits).toEqual([1]);
    const [fatal, ...others] = fatalLines();
    expect(others).toEqual([]);
    expect(fatal?.file).toMatch(/log\/\d+\.seg$/);
    expect(fatal?.msg).toMatch(/could not write: (?:short write|EFBIG)/);
    // A frame each, 4 KiB at least: the limit was reached by the log.
    expect(acknowledged.length).toBeGreaterThan(20);
    cluster.start('a');
    await cluster.leader();
    const present = new Set(await foundIds());
    expect([...room, ...acknowledged].filter((id) => !present.has(id))).toEqual([]);
    const known = new Set([...room, ...acknowledged, ...failed]);
    expect([...present].filter((id) => !known.has(id))).toEqual([]);
    await caller.register({ instance: instanceOf('full', 'after'), persistent: true });
    expect(await foundIds()).toContain('after');
  });

  it('exits when it cannot create the next log segment, and starts once it can', async (context) => {
    if (!hasPrlimit) context.skip('needs the command prlimit of util-linux, which limits the files of a process');
    const before = await registerUntilCount(5);
    await cluster.kill('a', 'SIGKILL');
    // Startup recreates the 4 MiB spare file, which only partly fits.
    startLimited(fileBytesMax);
    await until(() => exits.length === 2, 'the end of the member');
    expect(exits[1]).toBe(1);
    expect(fatalLines().at(-1)?.msg).toMatch(/\.seg: could not write: (?:short write|EFBIG)/);
    cluster.start('a');
    await cluster.leader();
    expect(await foundIds()).toEqual(before);
  });
});

async function registerUntilCount(count: number): Promise<string[]> {
  const ids = Array.from({ length: count }, (_, i) => `first-${String(i).padStart(3, '0')}`);
  for (const id of ids) await caller.register({ instance: instanceOf('full', id), persistent: true });
  return ids;
}

async function foundIds(): Promise<string[]> {
  // The connection of before may not be back yet.
  const response = await eventually(() => caller.discover({ service: 'full' }));
  return response.instances.map(({ spec }) => spec?.id ?? '');
}
