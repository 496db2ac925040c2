// Follows the disaster page on a cluster with TLS in which d has replaced c. No configuration file was updated.
import { cpSync, existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, it, vi } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { planMember } from '../../kit/cluster/member-plan.ts';
import { fastElections, startCluster } from '../../kit/cluster/test-cluster.ts';
import { tlsConfigurationOf } from '../../kit/cluster/tls-files.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { type Ended, ended, fromPage, rollcall } from './cluster-users.ts';

const ids = ['a', 'b', 'c', 'd'];
const cluster = await startCluster({ size: 3, processes: true, tls: true, configuration: fastElections });
const addressOf = (id: string): string => cluster.addressOf(id);
const keptOf = (id: string): string => cluster.scratch.file(`${id}-kept`);
const bringBack = (id: string): void => cpSync(keptOf(id), cluster.dataDirectoryOf(id), { recursive: true });
cleanUp(vi.unstubAllEnvs);

/** @param servers The members in ROLLCALL_SERVER. */
function run(line: string, servers: readonly string[] = ['a', 'b', 'd']): Promise<Ended> {
  const variables = { ...cluster.environment, ROLLCALL_SERVER: servers.map(addressOf).join(), ROLLCALL_TIMEOUT: '30s' };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  return rollcall(cluster, line);
}

/** Starts the members as the command has printed, which must agree with the page. Returns their ids. */
function startOthers({ said }: Ended, first: string): string[] {
  return [...said.matchAll(/on (\w): rollcall (serve .*)/g)].map(([, id = '', line = '']) => {
    expect(line.replace('FILE', `${id}.yaml`)).toBe(fromPage('serve', id).replace('127.0.0.1:7410', addressOf(first)));
    cluster.start(id, line.split(' ').slice(3));
    return id;
  });
}

async function expectComplete(first: string): Promise<void> {
  await expect.poll(() => run('status')).toEqual(ended(0, 'all 3 members answer'));
  expect(await run('config get kept', ['b'])).toEqual(ended(0, 'yes'));
  await expect.poll(() => readdirSync(cluster.dataDirectoryOf(first))).not.toContain('awaited-members');
  cluster.start('c', ['--join', addressOf(first)]);
  await expect.poll(() => cluster.isRunning('c')).toBe(false);
  expect(cluster.logTail('c')).toMatch(/refused to add member c: .*removed/);
}

async function loseAll(): Promise<void> {
  await Promise.all(ids.map((id) => cluster.kill(id, 'SIGKILL')));
  for (const id of ids) rmSync(cluster.dataDirectoryOf(id), { recursive: true, force: true });
}

function filesOf(id: string): string[] {
  const root = cluster.dataDirectoryOf(id);
  return ['', ...readdirSync(root, { recursive: true, encoding: 'utf8' })].map((name) => {
    const { ctimeMs, size } = statSync(join(root, name));
    return `${name} ${size} ${ctimeMs}`;
  });
}

beforeAll(async () => {
  const joining = await planMember('d');
  const tls = await tlsConfigurationOf(new ClusterFolder(cluster.scratch.file('tls'), Date.now()), joining);
  cluster.join(joining, ['--learner'], tls);
  await cluster.whole();
  await cluster.kill('c', 'SIGTERM');
  for (const line of ['cluster replace c d', 'config set kept yes', 'snapshot save backup.rollcall']) {
    const { code, said } = await run(line);
    if (code !== 0) throw new Error(`${line}: ${said}`);
  }
  await cluster.converged();
  await cluster.whole();
  await Promise.all(ids.map((id) => cluster.kill(id, 'SIGKILL')));
  for (const id of ['a', 'd']) cpSync(cluster.dataDirectoryOf(id), keptOf(id), { recursive: true });
  await loseAll();
});

afterEach(loseAll);

it('a restore brings back the members of the backup, and keeps the removed one out', async () => {
  expect(await run(fromPage('snapshot restore', 'c'))).toEqual(ended(6, 'member c was removed'));
  expect(await run(`${fromPage('snapshot restore', 'a')} --dry-run`)).toEqual(ended(0, 'backup.rollcall has'));
  expect(existsSync(cluster.dataDirectoryOf('a'))).toBe(false);
  const restored = await run(fromPage('snapshot restore', 'a'));
  expect(restored).toEqual(ended(0, 'on one member only'));
  cluster.start('a');
  await cluster.leader();

  const alone = await run('status');
  expect(alone).toEqual(ended(1, `--join ${addressOf('a')}`));
  expect(alone.said.match(/\w(?= has not joined)/g)).toEqual(['b', 'd']);
  expect(alone.said).not.toContain('ROLLCALL_SERVER');

  expect(startOthers(restored, 'a')).toEqual(['b', 'd']);
  await expectComplete('a');
});

it('the member that joined last recovers the cluster, after a dry run that changes no file', async () => {
  bringBack('d');
  const recover = fromPage('cluster recover', 'd').replace('b,c', 'a,b');
  const before = filesOf('d');
  expect(await run(`${recover} --dry-run`)).toEqual(ended(0, 'd has 0 instances'));
  expect(filesOf('d')).toEqual(before);

  const recovered = await run(recover);
  expect(recovered).toEqual(ended(0, 'made cluster'));
  cluster.start('d');
  expect(startOthers(recovered, 'd')).toEqual(['a', 'b']);
  await expectComplete('d');
  expect(await run(`${recover} --dry-run`)).toEqual(
    ended(6, `${cluster.dataDirectoryOf('d')}: the data directory is in use`),
  );
});

it('recover does not count a running member as lost because its client address is unknown', async () => {
  for (const id of ['a', 'd']) bringBack(id);
  cluster.start('d');
  await expect.poll(async () => Number((await cluster.statusOf('d'))?.term ?? 0)).toBeGreaterThan(0);
  const recover = 'cluster recover --config a.yaml --gone b,d';
  expect(await run(recover, ['b', 'c'])).toEqual(ended(6, 'd seems to run'));
  expect(await run(`${recover} --server ${addressOf('d')}`)).toEqual(ended(6, 'a majority is there'));
});

it('a restore on two members shows in status, log and metrics, until one joins the other', async () => {
  for (const id of ['a', 'b']) {
    expect(await run(fromPage('snapshot restore', id))).toEqual(ended(0, 'made cluster'));
    cluster.start(id);
  }
  await expect.poll(() => run('status', ['a'])).toEqual(ended(1, 'a second cluster on b'));
  await expect.poll(() => cluster.logTail('a')).toContain('two clusters run');
  const metrics = await fetch(`${cluster.httpOf()}/metrics`);
  expect(await metrics.text()).toMatch(/^rollcall_other_cluster_heard_total [1-9]/m);

  await cluster.kill('b', 'SIGKILL');
  rmSync(cluster.dataDirectoryOf('b'), { recursive: true });
  for (const id of ['b', 'd']) cluster.start(id, ['--join', addressOf('a')]);
  await expect.poll(() => run('status')).toEqual(ended(0, 'all 3 members answer'));
});
