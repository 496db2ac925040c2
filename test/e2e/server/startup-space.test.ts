// Startup on a full disk: the member waits, reports that, and serves once there is space.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import { writePointer } from '../../../src/core/storage/state/state-pointer.ts';
import { awaitStartupSpace } from '../../../src/server/storage/startup-space.ts';
import { planCluster } from '../../kit/cluster/test-cluster.ts';
import { turns } from '../../kit/doubles/log-fixture.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { killOnExit, launcher } from '../../kit/processes/launcher.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';

const mib = 1_024 * 1_024;
const settled = 200;

it('releases the reserve, then waits for disk space and reports that once', async () => {
  let capacityBytes = 200 * mib;
  const disk = new MemoryDisk({ capacityBytes: () => capacityBytes });
  await disk.createZeroFilled('reserve', 16 * mib);
  await disk.createZeroFilled('other', 20 * mib);
  const clock = new ManualClock();
  const waits: object[] = [];
  const start = async (isOver = false): Promise<string> => {
    const onWait = (facts: object): Promise<void> => Promise.resolve(void waits.push(facts));
    await awaitStartupSpace({ disk, clock, onWait, isOver: () => isOver });
    return 'started';
  };
  // With the reserve there is enough.
  capacityBytes = 37 * mib;
  expect([await start(), await disk.exists('reserve'), waits]).toEqual(['started', false, []]);
  capacityBytes = 21 * mib;
  let outcome = 'waits';
  const started = start().then((text) => (outcome = text));
  for (let tries = 0; tries < 3; tries++) {
    await turns(settled);
    clock.advance(1_000);
  }
  await turns(settled);
  expect([outcome, waits]).toEqual(['waits', [{ freeBytes: mib, neededBytes: 8 * mib }]]);
  capacityBytes = 30 * mib;
  clock.advance(1_000);
  expect(await started).toBe('started');
  capacityBytes = 21 * mib;
  expect(await start(true)).toBe('started');
});

it.each([
  { state: 'no failure yet', failures: 0, tableMib: 17, neededMib: [] },
  { state: 'a second failure', failures: 2, tableMib: 17, neededMib: [48] },
  { state: 'a small state', tableMib: 17, neededMib: [28] },
  { state: 'a large state', tableMib: 60, neededMib: [58] },
  { state: 'a state with enough space', tableMib: 1, neededMib: [] },
  { state: 'a corrupt pointer', tableMib: 17, pointer: 'garbage', neededMib: [] },
])('adds space for a compaction after a failure: $state', async ({ failures = 1, neededMib, pointer, tableMib }) => {
  const disk = new MemoryDisk({ capacityBytes: () => (tableMib + 20) * mib });
  for (const name of ['data-1', 'data-2']) await disk.makeDirectory(`state/${name}`);
  await writePointer(disk, 'state', { active: 1, installed: undefined }, () => undefined);
  if (pointer !== undefined) await disk.writeWhole('state/CURRENT-STATE', Buffer.from(pointer));
  const sizes = { 'data-1/000008.ldb': tableMib, 'data-1/000009.log': 3, 'data-1/FLAT': 1, 'data-2/000005.ldb': 1 };
  for (const [path, size] of Object.entries(sizes)) await disk.createZeroFilled(`state/${path}`, size * mib);
  const clock = new ManualClock();
  const waits: number[] = [];
  const onWait = async ({ neededBytes }: { neededBytes: number }) => void waits.push(neededBytes / mib);
  const ended = awaitStartupSpace({ disk, clock, failures, onWait, isOver: () => waits.length > 0 });
  await turns(settled);
  clock.advance(1_000);
  await ended;
  expect(waits).toEqual(neededMib);
});

/** A small full disk, visible only to the member. Space is freed once the file `$1` exists. */
const onFullDisk = `
  mount -t tmpfs -o size=64m tmpfs "$2"
  head -c 64m /dev/zero > "$2/ballast" 2>&-
  (until [ -e "$1" ]; do sleep 0.1; done; rm "$2/ballast") &
  shift 2
  exec "$@"`;
const canMount = spawnSync('unshare', ['-Urm', 'mount', '-t', 'tmpfs', 'tmpfs', tmpdir()]).status === 0;

it('keeps a member alive until there is disk space', async (context) => {
  if (!canMount) context.skip('needs a mount namespace of its own: unshare -Urm');
  const cluster = await planCluster({ processes: true });
  const [room, data] = [cluster.scratch.file('room'), cluster.dataDirectoryOf('a')];
  mkdirSync(data);
  const serve = [process.execPath, launcher, 'serve', '--config', cluster.configurationFileOf('a')];
  const child = spawn('unshare', ['-Urm', 'sh', '-c', onFullDisk, 'sh', room, data, ...serve], { stdio: 'ignore' });
  killOnExit(child);
  const exited = once(child, 'exit');
  const stop = () => {
    // Also ends the script that waits for this file.
    writeFileSync(room, '');
    child.kill('SIGTERM');
    return exited;
  };
  cleanUp(stop);
  const get = (path: string): Promise<Response> => fetch(`${cluster.httpOf()}${path}`);
  const health = await eventually(() => get('/healthz'));
  const message = `waits for room on the disk of ${data}: free space there, or enlarge it`;
  expect([health.status, await health.json()]).toMatchObject([503, { reason: 'starting', message, member: 'a' }]);
  expect((await get('/livez')).status).toBe(200);
  expect((await get('/readyz')).status).toBe(503);
  expect(await (await get('/metrics')).text()).toMatch(/^rollcall_disk_free_bytes 0$/m);
  writeFileSync(room, '');
  await expect.poll(() => get('/healthz')).toMatchObject({ status: 200 });
  expect(await stop()).toEqual([0, null]);
});
