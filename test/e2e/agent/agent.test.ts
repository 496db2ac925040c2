import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { AgentProcess } from '../../kit/cluster/agent-process.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { eventually, sleep, waitTimeoutMs } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';

const register = 'PUT agent/service/register';

async function startAgent(cluster: TestCluster, name: string, flags: readonly string[] = []): Promise<AgentProcess> {
  const agent = new AgentProcess(cluster.directory, name, cluster.members, flags);
  cleanUp(() => agent.stop());
  await agent.start();
  return agent;
}

async function start(size: number): Promise<readonly [TestCluster, AgentProcess, AgentProcess]> {
  const cluster = await startCluster({ size, processes: true });
  const [one, two] = await Promise.all([startAgent(cluster, 'one'), startAgent(cluster, 'two')]);
  await eventually(async () => expect(await one.call('GET agent/members')).toHaveLength(size + 2));
  return [cluster, one, two];
}

/** A service that responds with its id, and has a check. */
async function serve(ID: string): Promise<{ ID: string; Name: string; Port: number; Check: object }> {
  const Port = await serveHttp((_, response) => response.end(ID));
  return { ID, Name: 'web', Port, Check: { HTTP: `http://127.0.0.1:${Port}/`, Interval: '1s' } };
}

/** Calls each passing instance. */
async function reached(agent: AgentProcess, query = ''): Promise<readonly string[]> {
  const entries = await agent.call<ServiceEntry[]>(`GET health/service/web?passing${query}`);
  const calls = entries.map(async ({ Node, Service }) =>
    (await fetch(`http://${Node.Address}:${Service.Port}`)).text(),
  );
  return (await Promise.all(calls)).sort();
}

// These tests mostly wait for the agents' own timers.
it.concurrent('a rolling restart of the members ends no lock and fails no request', async ({ expect }) => {
  const [cluster, one, two] = await start(3);
  await one.call(register, await serve('web-1'));
  await expect.poll(() => reached(two)).toEqual(['web-1']);
  const holder = await one.call<{ ID: string }>('PUT session/create', { TTL: '15s', LockDelay: '1ms' });
  const rival = await two.call<{ ID: string }>('PUT session/create');
  expect(await one.call(`PUT kv/lock?acquire=${holder.ID}`)).toBe(true);
  const [held] = await one.call<[{ ModifyIndex: number }]>('GET kv/lock');
  const monitor = one.call(`GET kv/lock?consistent&index=${held.ModifyIndex}`).catch(String);
  const requests = [
    () => one.call(`PUT session/renew/${holder.ID}`),
    async () => expect(await two.call(`PUT kv/lock?acquire=${rival.ID}`)).toBe(false),
    async () =>
      expect([await one.call('PUT kv/once?cas=0', 1), await two.call('DELETE kv/once')]).toEqual([true, true]),
    async () => expect(await reached(two)).toEqual(['web-1']),
    async () => expect(await two.dns.resolve4('web.service.consul')).toEqual(['127.0.0.1']),
  ];
  const failures: string[] = [];
  const done = new AbortController();
  cleanUp(() => done.abort());
  const loops = requests.map(async (request) => {
    while (!done.signal.aborted)
      await Promise.all([request().catch((error) => failures.push(String(error))), sleep(50)]);
  });
  for (const { id } of cluster.members) {
    await cluster.kill(id, 'SIGTERM');
    cluster.start(id);
    await cluster.whole();
  }
  done.abort();
  await Promise.all(loops);
  expect(failures).toEqual([]);
  await one.call(`PUT kv/lock?acquire=${holder.ID}`, 1);
  expect(await monitor).toMatchObject([{ Session: holder.ID, LockIndex: 1, Value: btoa('1') }]);
});

it.concurrent('after a restore from an old backup, calls reach exactly the running services', async ({ expect }) => {
  const [cluster, one, two] = await start(1);
  for (const id of ['kept', 'gone']) await one.call(register, await serve(id));
  await two.call(register, { ...(await serve('former port')), ID: 'moved' });
  await expect.poll(() => reached(two)).toEqual(['former port', 'gone', 'kept']);
  const backup = cluster.scratch.file('backup');
  await cluster.must(['snapshot', 'save', backup]);
  await one.call('PUT agent/service/deregister/gone');
  await one.call(register, await serve('new'));
  await two.call(register, await serve('moved'));
  two.writeConfig('web.hcl', `service { name = "web", port = ${(await serve('file')).Port} }`);
  two.reload();
  const all = ['file', 'kept', 'moved', 'new'];
  await expect.poll(() => reached(two)).toEqual(all);
  const records = await two.dns.resolveSrv('web.service.consul');
  expect(records).toHaveLength(all.length);

  await cluster.kill('a', 'SIGKILL');
  expect(await reached(two, '&stale')).toEqual(all);
  expect((await two.dns.resolveSrv('WEB.service.consul')).map(({ port }) => port)).toEqual(
    records.map(({ port }) => port),
  );
  await one.stop('SIGKILL');
  await one.start();
  rmSync(cluster.dataDirectoryOf('a'), { recursive: true });
  await runCommand(['snapshot', 'restore', backup, '--config', cluster.configurationFileOf('a')], waitTimeoutMs);
  cluster.start('a');
  await expect.poll(() => reached(two)).toEqual(all);
  expect([await one.stop(), await two.stop()]).toEqual([0, 0]);
  expect(one.log + two.log).not.toContain('"level":"error"');
});

it.concurrent('serves its own services without members, and leaves on SIGTERM', async ({ expect }) => {
  const [cluster, one, two] = await start(1);
  one.writeConfig('leave.hcl', 'leave_on_terminate = true');
  await one.call('PUT agent/reload');
  await one.call(register, await serve('before'));
  await cluster.kill('a', 'SIGKILL');
  await one.stop('SIGKILL');
  await one.start();
  await one.call(register, await serve('during'));
  await expect.poll(() => one.call('GET agent/health/service/name/web')).toHaveLength(2);
  cluster.start('a');
  await expect.poll(() => reached(two)).toEqual(['before', 'during']);
  expect(await one.stop()).toBe(0);
  expect([await two.call('GET health/service/web'), await two.call('GET catalog/node/one')]).toEqual([[], null]);
  expect(one.log).not.toContain('"level":"error"');
});

it('over TLS, keeps its certificate to itself and passes on large responses', async () => {
  const cluster = await startCluster({ tls: true, configuration: 'auth: { administrators: ["cert:example"] }' });
  const flags = Object.entries(cluster.tls).map(([name, file]) => `--${name}=${file}`);
  const agent = await startAgent(cluster, 'one', flags);
  const admin = cluster.client();
  const { token } = await admin.access.createToken({ name: 'app', ttlMs: 600_000 });
  await eventually(() => agent.call(register, { Name: 'web', Port: 1 }, token));
  for (let i = 0; i < 10; i++) await agent.call(`PUT kv/${i}`, 'x'.repeat(400_000), token);
  await expect(agent.call('PUT kv/large', 'x'.repeat(1_500_000), token)).rejects.toThrow(': 413');
  expect(await agent.call('GET kv/?recurse', undefined, token)).toHaveLength(10);
  await admin.access.enforce('on');
  await expect(agent.call('GET kv/0')).rejects.toThrow(': 403');
});

it("the agent's bundle has no member code", () => {
  const classesIn = (bundle: string): readonly string[] => {
    const text = readFileSync(join(launcher, '..', bundle), 'latin1');
    return ['MemberReplica', 'ConsulFrontEnd', 'DnsResponder', 'LocalAgent'].filter((name) => text.includes(name));
  };
  expect(classesIn('member.cjs')).toEqual(['MemberReplica', 'ConsulFrontEnd', 'DnsResponder']);
  expect(classesIn('agent.cjs')).toEqual(['LocalAgent']);
});
