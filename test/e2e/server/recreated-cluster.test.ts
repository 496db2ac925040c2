import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import type { Watch } from '../../../src/client/watch/watch.ts';
import { root } from '../../kit/project/project.ts';

const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

/** Reads until `id` has come; resolves with the kinds of what was read. */
async function readUntil(watch: Watch, id: string): Promise<string[]> {
  const kinds: string[] = [];
  while (!watch.instances.has(`web/${id}`)) {
    const { value } = await watch.next();
    kinds.push(value?.kind ?? 'done');
  }
  return kinds;
}

/** Starts a long-running command and collects its output. */
function running(
  servers: readonly string[],
  ...args: readonly string[]
): { readonly child: ChildProcess; said: string } {
  const launcher = join(root, 'dist/cli/launcher.cjs');
  const child = spawn(process.execPath, [launcher, '--server', servers.join(','), ...args]);
  const command = { child, said: '' };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text: Buffer) => (command.said += text.toString()));
  }
  return command;
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null) return;
  const gone = once(child, 'exit');
  child.kill('SIGTERM');
  await gone;
}

/** Registers an instance from a separate process. */
async function kept(servers: readonly string[], id: string) {
  const client = new RollcallClient({ servers });
  const session = client.openSession({ ttlMs: 30_000 });
  await session.register({ service: 'kept', id, endpoints });
  return { client, session };
}

it('notifies watches, sessions and leases when their cluster is recreated at the same addresses', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-anew-'));
  const cluster = new Cluster({ directory, members: await planMembers(1) });
  const client = new RollcallClient({ servers: cluster.clientAddresses });
  const clients = [client];
  const commands: ChildProcess[] = [];
  const register = (id: string) =>
    client.register({ instance: { service: 'web', id, endpoints }, lifetime: { persistent: true } });
  const begin = async (): Promise<void> => {
    cluster.startAll();
    await cluster.leader(60_000);
  };
  try {
    await begin();
    for (const id of ['old-1', 'old-2', 'old-3']) await register(id);
    const watch = client.watch({ service: 'web' });
    expect(await readUntil(watch, 'old-3')).toEqual(['snapshot']);
    const { clusterId, revision } = watch;
    // Sessions and leases count from 1 in every cluster.
    const processes = [await kept(cluster.clientAddresses, 'one'), await kept(cluster.clientAddresses, 'two')] as const;
    clients.push(...processes.map((each) => each.client));
    const watching = running(cluster.clientAddresses, 'watch', 'web');
    const instance = ['--id', 'run-1', '--endpoint', 'main=http://127.0.0.1:80', '--no-wait'];
    const serving = running(cluster.clientAddresses, 'run', 'run', ...instance, '--', 'sleep', '120');
    commands.push(watching.child, serving.child);
    await until(async () => {
      const isThere = serving.said.includes('registered run/run-1') && watching.said.includes('3 instances there');
      return isThere || undefined;
    }, 'the commands to be at work');
    const { leaseId } = await client.grantLease({ ttlMs: 30_000 });
    const lost = new Promise<number>((onLost) => void client.keepAlive({ leaseIds: [leaseId], onLost }));
    await Promise.all(cluster.members.map(({ id }) => cluster.kill(id, 'SIGTERM')));
    for (const { id } of cluster.members) rmSync(cluster.dataDirectoryOf(id), { recursive: true });

    await begin();
    for (const id of ['new-1', 'new-2', 'new-3', 'new-4']) await register(id);
    expect((await readUntil(watch, 'new-4'))[0]).toBe('reset');
    expect([...watch.instances.keys()]).toEqual(['web/new-1', 'web/new-2', 'web/new-3', 'web/new-4']);
    expect(watch.clusterId).not.toBe(clusterId);

    expect(await lost).toBe(leaseId);
    const present = async (): Promise<string> => {
      const { instances } = await client.discover({ service: 'kept' });
      return instances.map(({ id }) => id).join(' ');
    };
    await until(async () => (await present()) === 'one two' || undefined, 'both to be registered again');
    await processes[0].session.close();
    expect(await present()).toBe('two');

    await until(async () => {
      const isTold = serving.said.includes('registered run/run-1 again') && watching.said.includes('a new cluster');
      return isTold || undefined;
    }, 'the commands to say so');

    const resumed = client.watch({ service: 'web', since: revision, clusterId });
    expect(await readUntil(resumed, 'new-4')).toEqual(['reset']);
    expect([...resumed.instances.keys()]).toEqual([...watch.instances.keys()]);
  } finally {
    for (const each of clients) each.close();
    await Promise.all(commands.map(ended));
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});
