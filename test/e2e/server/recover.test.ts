// Recovers from a lost cluster, or a lost majority of disks, with the commands in the manual.
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fastElections, startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { argumentsOf, ClusterUsers, ended, fromPage, rollcall } from './cluster-users.ts';

it('a cluster without a majority is recovered from one member, and its clients continue', async () => {
  const cluster = await startCluster({ size: 3, processes: true, configuration: fastElections });
  const users = await ClusterUsers.of(cluster, 20);
  const recover = (flags: string = '') => rollcall(cluster, `cluster recover --config a.yaml ${flags}`.trim());
  const data = cluster.dataDirectoryOf('a');
  const formerFolders = (): string[] => readdirSync(data).filter((name) => name.startsWith('former'));
  await cluster.converged();

  expect(await recover('--gone b,c')).toEqual(ended(6, 'in use'));
  await cluster.kill('a', 'SIGTERM');
  expect(await recover()).toEqual(ended(6, 'a majority is there'));
  await cluster.kill('b', 'SIGKILL');
  await cluster.kill('c', 'SIGKILL');
  const aside = cluster.scratch.file('b-aside');
  cpSync(cluster.dataDirectoryOf('b'), aside, { recursive: true });
  for (const id of ['b', 'c']) rmSync(cluster.dataDirectoryOf(id), { recursive: true });
  expect(await recover()).toEqual(ended(6, '--gone b,c'));
  expect(await recover('--gone b,c --dry-run')).toEqual(ended(0, 'a has 21 instances of 2 services'));
  expect(formerFolders()).toEqual([]);
  const before = readdirSync(data).filter((name) => !['lock', 'reserve'].includes(name));
  const typed = new RollcallProcess(argumentsOf(cluster, fromPage('cluster recover')));
  expect({ code: await typed.exitCode, said: typed.stderr }).toEqual(ended(0, 'made cluster'));
  const [former = '', ...others] = formerFolders();
  expect(others).toEqual([]);
  // The old data is complete, so that an operator can move it back.
  expect(readdirSync(join(data, former)).toSorted()).toEqual(before.toSorted());

  cluster.startAll();
  await users.goOn(20);

  // A member of the old cluster returns with its data, and finds none of its peers for ten election timeouts.
  await cluster.kill('b', 'SIGKILL');
  rmSync(cluster.dataDirectoryOf('b'), { recursive: true });
  cpSync(aside, cluster.dataDirectoryOf('b'), { recursive: true });
  cluster.reconfigure('b', 'raft: { tickMs: 10 }');
  cluster.start('b');
  await until(() => !cluster.isRunning('b'));
  expect(cluster.logTail('b')).toContain('was replaced by');
  await users.register('last');
});

it('a backup taken under load is restored as a new cluster, and existing clients continue', async () => {
  const cluster = await startCluster({ size: 3 });
  const users = await ClusterUsers.of(cluster, 20);
  const restore = () => rollcall(cluster, fromPage('snapshot restore'));
  const record = { kind: 'setting', namespace: 'default', name: 'a', digest: '1' } as const;
  await users.client.config.sources.setApplied('default/git', [record]);
  let written = 0;
  let saving = true;
  const load = (async () => {
    for (; saving; written++) await users.register(`under-load-${written}`);
  })();
  await until(() => written > 10);
  const acknowledged = written;
  const saved = await rollcall(cluster, `--server ${cluster.servers} snapshot save backup.rollcall`);
  saving = false;
  await load;
  expect(saved).toEqual(ended(0, 'saved'));

  expect(await restore()).toEqual(ended(6, 'in use'));
  await Promise.all(cluster.members.map(({ id }) => cluster.kill(id, 'SIGTERM')));
  expect(await restore()).toEqual(ended(6, 'holds data of member a'));
  for (const { id } of cluster.members) rmSync(cluster.dataDirectoryOf(id), { recursive: true });
  expect(await restore()).toEqual(ended(0, 'made cluster'));

  cluster.startAll();
  await cluster.leader();
  const { instances } = await users.client.discover({ service: 'web' });
  expect(instances.length).toBeGreaterThanOrEqual(20 + acknowledged);
  expect(await users.client.config.sources.appliedBy('default/git')).toMatchObject({ records: [record] });
  await users.goOn(instances.length);
  // A restored cluster grants no lock for a minute.
  const [before, now] = await cluster.clock.advanceDuring(users.lockAgain(), 10_000);
  expect(now).toBeGreaterThan(before);
});
