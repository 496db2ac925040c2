import { execFileSync, spawnSync } from 'node:child_process';
import { chownSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { checkOwner } from '../../../src/server/storage/directory-owner.ts';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { ended, rollcall } from './cluster-users.ts';

const user = 1234;

beforeEach((context) => {
  if (process.geteuid?.() !== 0) context.skip('needs root, to give files to another user');
});

it("recover and restore reject another user's directory, and write nothing", async () => {
  const cluster = await startCluster();
  const { directory } = cluster;
  await cluster.must(`snapshot save ${directory}/backup.rollcall`);
  await cluster.stop();
  execFileSync('chown', ['-R', String(user), directory]);
  const rejected = ended(6, `sudo -u '#${user}'`);
  expect(await rollcall(cluster, 'cluster recover --config a.yaml --dry-run')).toEqual(rejected);
  expect(execFileSync('find', [directory, '-uid', '0'], { encoding: 'utf8' })).toBe('');
  rmSync(cluster.dataDirectoryOf('a'), { recursive: true });
  expect(await rollcall(cluster, 'snapshot restore backup.rollcall --config a.yaml')).toEqual(rejected);
  expect(readdirSync(directory)).not.toContain('a');
});

it('accepts a volume that belongs to root, as in Kubernetes', async () => {
  await expect(checkOwner(new Scratch().file('a'), user)).resolves.toBeUndefined();
});

it('a member names the file that root left in its directory, and the remedy', async (context) => {
  if (spawnSync('test', ['-r', launcher, '-a', '-x', process.execPath], { uid: user, gid: user }).status !== 0) {
    context.skip('needs a build and a Node.js that other users may run');
  }
  const { directory } = await planCluster({ processes: true });
  const data = join(directory, 'a');
  mkdirSync(join(data, 'state'), { recursive: true });
  for (const path of [directory, data, join(data, 'state')]) chownSync(path, user, user);
  const file = join(data, 'state', 'CURRENT-STATE');
  writeFileSync(file, '', { mode: 0o600 });
  const options = { cwd: directory, uid: user, gid: user, encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stdout } = spawnSync(process.execPath, [launcher, 'serve', '--config', 'a.yaml'], options);
  expect(status).toBe(1);
  expect(stdout).toContain(`${file}: belongs to user 0`);
  expect(stdout).toContain(`sudo chown -R ${user} ${data}`);
});
