import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import type { ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { AgentProcess } from '../../kit/processes/agent-process.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { sleep } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';

const register = 'PUT agent/service/register';
const soon = { timeout: 60_000, interval: 200 };
let directory: string;
let running: (AgentProcess | Cluster)[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-agent-'));
  running = [];
});

afterEach(async () => {
  await Promise.all(running.map(async (each) => each.stop()));
  rmSync(directory, { recursive: true });
});

async function start(count: number): Promise<readonly [Cluster, AgentProcess, AgentProcess]> {
  const members = await planMembers(count, true);
  const cluster = new Cluster({ directory, members });
  const agents = [new AgentProcess(directory, 'one', members), new AgentProcess(directory, 'two', members)] as const;
  running.push(cluster, ...agents);
  cluster.startAll();
  await Promise.all([cluster.leader(60_000), ...agents.map((agent) => agent.start())]);
  await expect.poll(() => agents[0].call('GET agent/members'), soon).toHaveLength(count + 2);
  return [cluster, ...agents];
}

/** A service that responds with its id, and has a check. */
async function serve(ID: string): Promise<{ ID: string; Name: string; Port: number; Check: object }> {
  const server = createServer((_, response) => response.end(ID));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const Port = (server.address() as AddressInfo).port;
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

it('a rolling restart of the members ends no lock and fails no request', async () => {
  const [cluster, one, two] = await start(3);
  await one.call(register, await serve('web-1'));
  await expect.poll(() => reached(two), soon).toEqual(['web-1']);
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
  onTestFinished(() => done.abort());
  const loops = requests.map(async (request) => {
    while (!done.signal.aborted)
      await Promise.all([request().catch((error) => failures.push(String(error))), sleep(50)]);
  });
  for (const { id } of cluster.members) {
    await cluster.kill(id, 'SIGTERM');
    cluster.start(id);
    await cluster.whole(60_000);
  }
  done.abort();
  await Promise.all(loops);
  expect(failures).toEqual([]);
  await one.call(`PUT kv/lock?acquire=${holder.ID}`, 1);
  expect(await monitor).toMatchObject([{ Session: holder.ID, LockIndex: 1, Value: btoa('1') }]);
});

it('after a restore from an old backup, calls reach exactly the running services', async () => {
  const [cluster, one, two] = await start(1);
  for (const id of ['kept', 'gone']) await one.call(register, await serve(id));
  await two.call(register, { ...(await serve('former port')), ID: 'moved' });
  await expect.poll(() => reached(two), soon).toEqual(['former port', 'gone', 'kept']);
  const backup = join(directory, 'backup');
  await runCommand(['--server', cluster.clientAddresses.join(), 'snapshot', 'save', backup], 60_000);
  await one.call('PUT agent/service/deregister/gone');
  await one.call(register, await serve('new'));
  await two.call(register, await serve('moved'));
  two.writeConfig('web.hcl', `service { name = "web", port = ${(await serve('file')).Port} }`);
  two.reload();
  const all = ['file', 'kept', 'moved', 'new'];
  await expect.poll(() => reached(two), soon).toEqual(all);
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
  await runCommand(['snapshot', 'restore', backup, '--config', join(directory, 'a.yaml')], 60_000);
  cluster.start('a');
  await expect.poll(() => reached(two), soon).toEqual(all);
  expect([await one.stop(), await two.stop()]).toEqual([0, 0]);
  expect(one.log + two.log).not.toContain('"level":"error"');
});

it('serves its own services without members, and leaves on SIGTERM', async () => {
  const [cluster, one, two] = await start(1);
  one.writeConfig('leave.hcl', 'leave_on_terminate = true');
  await one.call('PUT agent/reload');
  await one.call(register, await serve('before'));
  await cluster.kill('a', 'SIGKILL');
  await one.stop('SIGKILL');
  await one.start();
  await one.call(register, await serve('during'));
  await expect.poll(() => one.call('GET agent/health/service/name/web'), soon).toHaveLength(2);
  cluster.start('a');
  await expect.poll(() => reached(two), soon).toEqual(['before', 'during']);
  expect(await one.stop()).toBe(0);
  expect([await two.call('GET health/service/web'), await two.call('GET catalog/node/one')]).toEqual([[], null]);
  expect(one.log).not.toContain('"level":"error"');
});

it('over TLS, keeps its certificate to itself and passes on large responses', async () => {
  const members = await planMembers(1, true);
  const { client, configurations } = await makeTls(join(directory, 'tls'), members);
  const configuration = `${configurations.get('a')}auth: {administrators: ["cert:example"]}\n`;
  const cluster = new Cluster({ directory, members, configuration });
  const tls = { ca: client.ROLLCALL_CA, certificate: client.ROLLCALL_CERTIFICATE, key: client.ROLLCALL_KEY };
  const agent = new AgentProcess(
    directory,
    'one',
    members,
    Object.entries(tls).map(([name, file]) => `--${name}=${file}`),
  );
  const admin = new RollcallClient({ servers: cluster.clientAddresses, tls });
  onTestFinished(() => admin.close());
  running.push(cluster, agent);
  cluster.startAll();
  await agent.start();
  const { token } = await vi.waitFor(() => admin.access.createToken({ name: 'app', ttlMs: 600_000 }), soon);
  await vi.waitFor(() => agent.call(register, { Name: 'web', Port: 1 }, token), soon);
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
