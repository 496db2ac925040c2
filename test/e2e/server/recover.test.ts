// Recovers from a lost cluster, or a lost majority of disks, with the commands in the manual.
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { readText } from '../../kit/project/project.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { ClusterUsers, type Ended, rollcall } from './cluster-users.ts';

let directory: string;
let cluster: Cluster;
let users: ClusterUsers | undefined;

/** Runs a command from the manual, with extra arguments. */
function typed(begin: string, ...args: readonly string[]): Promise<Ended> {
  const lines = readText('docs/operating/disaster.md').split('\n');
  const [line = ''] = lines.filter((each) => each.startsWith(`rollcall ${begin} `));
  return rollcall(directory, ...line.split(' ').slice(1), ...args);
}
const containing = (text: string): string => expect.stringContaining(text) as string;
const formerFoldersOf = (memberId: string): readonly string[] =>
  readdirSync(cluster.dataDirectoryOf(memberId)).filter((name) => name.startsWith('former'));

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-recover-'));
  cluster = new Cluster({ directory, members: await planMembers(3) });
  cluster.startAll();
  await cluster.leader(60_000);
  users = await ClusterUsers.of(cluster, 20);
});

afterEach(async () => {
  users?.client.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('a cluster without a majority is recovered from one member, and its clients continue', async () => {
  const recover = (...args: readonly string[]): Promise<Ended> =>
    rollcall(directory, 'cluster', 'recover', '--config', 'a.yaml', ...args);
  await cluster.converged(60_000);

  expect(await recover('--gone', 'b,c')).toMatchObject({ code: 6, said: containing('in use') });
  await cluster.kill('a', 'SIGTERM');
  expect(await recover()).toMatchObject({ code: 6, said: containing('a majority is there') });
  await cluster.kill('b', 'SIGKILL');
  await cluster.kill('c', 'SIGKILL');
  const aside = join(directory, 'b-aside');
  cpSync(cluster.dataDirectoryOf('b'), aside, { recursive: true });
  for (const id of ['b', 'c']) rmSync(cluster.dataDirectoryOf(id), { recursive: true });
  expect(await recover()).toMatchObject({ code: 6, said: containing('--gone b,c') });
  const dry = await recover('--gone', 'b,c', '--dry-run');
  expect(dry).toMatchObject({ code: 0, said: containing('a has 21 instances of 2 services') });
  expect(formerFoldersOf('a')).toEqual([]);
  const before = readdirSync(cluster.dataDirectoryOf('a')).filter((name) => !['lock', 'reserve'].includes(name));
  expect(await typed('cluster recover')).toMatchObject({ code: 0, said: containing('made cluster') });
  const [former = '', ...others] = formerFoldersOf('a');
  expect(others).toEqual([]);
  // The old data is complete, so that an operator can move it back.
  expect(readdirSync(join(cluster.dataDirectoryOf('a'), former)).toSorted()).toEqual(before.toSorted());

  cluster.startAll();
  await users?.goOn(20);

  // A member of the old cluster returns with its data, and finds none of its peers.
  await cluster.kill('b', 'SIGKILL');
  rmSync(cluster.dataDirectoryOf('b'), { recursive: true });
  cpSync(aside, cluster.dataDirectoryOf('b'), { recursive: true });
  cluster.start('b');
  await until(() => Promise.resolve(!cluster.isRunning('b') || undefined), 'the former member to end');
  expect(cluster.logTail('b')).toContain('was replaced by');
  await users?.register('last');
});

it('a backup taken under load is restored as a new cluster, and existing clients continue', async () => {
  const record = { kind: 'setting', namespace: 'default', name: 'a', digest: '1' } as const;
  await users?.client.config.sources.setApplied('default/git', [record]);
  let written = 0;
  let saving = true;
  const load = (async () => {
    while (saving) {
      await users?.register(`under-load-${written}`);
      written += 1;
    }
  })();
  await until(() => Promise.resolve(written > 10 || undefined), 'some load');
  const acknowledged = written;
  const saved = await rollcall(
    directory,
    '--server',
    cluster.clientAddresses.join(','),
    'snapshot',
    'save',
    'backup.rollcall',
  );
  saving = false;
  await load;
  expect(saved).toMatchObject({ code: 0, said: containing('saved') });

  expect(await typed('snapshot restore')).toMatchObject({ code: 6, said: containing('in use') });
  for (const id of ['a', 'b', 'c']) await cluster.kill(id, 'SIGKILL');
  expect(await typed('snapshot restore')).toMatchObject({ code: 6, said: containing('holds data of member a') });
  for (const id of ['a', 'b', 'c']) rmSync(cluster.dataDirectoryOf(id), { recursive: true });
  expect(await typed('snapshot restore')).toMatchObject({ code: 0, said: containing('made cluster') });

  cluster.startAll();
  await cluster.leader(60_000);
  const { instances } = (await users?.client.discover({ service: 'web' })) ?? { instances: [] };
  expect(instances.length).toBeGreaterThanOrEqual(20 + acknowledged);
  expect(await users?.client.config.sources.appliedBy('default/git')).toMatchObject({ records: [record] });
  await users?.goOn(instances.length);
  const [before = 0, now = 0] = (await users?.lockAgain()) ?? [];
  expect(now).toBeGreaterThan(before);
});
