import { execFileSync, spawnSync } from 'node:child_process';
import { chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { checkOwner } from '../../../src/server/directory-owner.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { rollcall } from './cluster-users.ts';

const user = 1234;
let directory: string;
let data: string;

beforeEach((context) => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-owner-'));
  data = join(directory, 'a');
  if (process.geteuid?.() !== 0) context.skip('needs root, to give files to another user');
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

it("recover and restore reject another user's directory, and write nothing", async () => {
  const cluster = new Cluster({ directory, members: await planMembers(1) });
  try {
    cluster.startAll();
    await cluster.leader(60_000);
    await rollcall(directory, 'snapshot', 'save', 'backup', '--server', cluster.clientAddresses.join(','));
  } finally {
    await cluster.stop();
  }
  execFileSync('chown', ['-R', String(user), directory]);
  const rejected = { code: 6, said: expect.stringContaining(`sudo -u '#${user}'`) as string };
  expect(await rollcall(directory, 'cluster', 'recover', '--config', 'a.yaml', '--dry-run')).toEqual(rejected);
  expect(execFileSync('find', [directory, '-uid', '0'], { encoding: 'utf8' })).toBe('');
  rmSync(data, { recursive: true });
  expect(await rollcall(directory, 'snapshot', 'restore', 'backup', '--config', 'a.yaml')).toEqual(rejected);
  expect(readdirSync(directory)).not.toContain('a');
});

it('accepts a volume that belongs to root, as in Kubernetes', async () => {
  await expect(checkOwner(data, user)).resolves.toBeUndefined();
});

it('a member names the file that root left in its directory, and the remedy', async (context) => {
  if (spawnSync('test', ['-r', launcher, '-a', '-x', process.execPath], { uid: user, gid: user }).status !== 0) {
    context.skip('needs a build and a Node.js that other users may run');
  }
  await new Cluster({ directory, members: await planMembers(1) }).stop();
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
