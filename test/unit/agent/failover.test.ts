import { beforeEach, expect, it } from 'vitest';
import { agentLimits } from '../../../src/agent/limits.ts';
import { DnsForwarder } from '../../../src/agent/members/dns-forwarder.ts';
import { MemberPool } from '../../../src/agent/members/member-pool.ts';
import { ResponseCache } from '../../../src/agent/members/response-cache.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

let cluster: ConsulCluster;
let agent: MemoryAgent;

beforeEach(async () => {
  cluster = await ConsulCluster.started();
  agent = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
  await agent.put('kv/k', 1);
});

it.each(['silent', 'cut off'])('moves a blocking query from a member that is %s', async (fault) => {
  const { index } = await agent.call('GET kv/k');
  const waiting = agent.send(`GET kv/k?raw&consistent&index=${index}`);
  await cluster.run(12_000);
  if (fault === 'silent') agent.faults.set('a', 'silent');
  else cluster.isolate('a');
  await cluster.run(15_000);
  await agent.put('kv/k', 2);
  expect(await cluster.outcome(waiting)).toMatchObject({ status: 200, text: '2' });
});

it.each(['silent', 'refusing'] as const)(
  'fails a blocking query within the lock delay if all members are %s',
  async (fault) => {
    const { index } = await agent.call('GET kv/k');
    const waiting = agent.send(`GET kv/k?index=${index}`);
    await cluster.run(12_000);
    agent.failAll(fault);
    const { status, text } = await cluster.outcome(waiting, 9_000);
    expect(`${status} ${text}`).toMatch(/^500 No cluster leader/);
  },
);

it('fails over a write only if no member has received it', async () => {
  agent.faults.set('a', 'silent');
  await agent.put('session/create');
  agent.faults.set('b', 'lossy');
  await expect(agent.put('session/create')).rejects.toThrow('may still be applied');
  expect(await cluster.json('session/list')).toHaveLength(2);
});

it('fails over a write that a stalled member has not read in time', async () => {
  agent.faults.set('a', 'late');
  await agent.put('session/create');
  expect(await cluster.json('session/list')).toHaveLength(1);
});

it.each(['silent', 'refusing'] as const)(
  'when all members are %s, serves only stale service reads that it cached for the same token',
  async (fault) => {
    await agent.put('agent/service/register', { Name: 'web', Port: 80 });
    const last = await agent.call('GET health/service/web');
    const uncached = ['kv/k?stale', 'session/list?stale', 'health/service/web'];
    for (const path of uncached) expect(await agent.call(`GET ${path}`)).toMatchObject({ status: 200 });
    agent.failAll(fault);
    expect(await agent.call('GET health/service/web?stale')).toEqual(last);
    expect(await agent.call('GET health/service/web?stale', undefined, 'other')).toMatchObject({ status: 500 });
    for (const path of uncached) expect(await agent.call(`GET ${path}`)).toMatchObject({ status: 500 });
    const waiting = agent.send(`GET health/service/web?stale&index=${last.index}&wait=20s`);
    await expect(cluster.outcome(waiting, 19_000)).rejects.toThrow('in vain');
    expect(await cluster.outcome(waiting)).toEqual(last);
  },
);

it('evicts the oldest response from a full cache, and any response whose token was rejected', () => {
  const cache = new ResponseCache(cluster.clock);
  const response = { status: 200, headers: {}, body: Buffer.alloc(agentLimits.cacheBytesMax / 4) };
  for (const key of ['a', 'b', 'c', 'a', 'd']) cache.put(key, response);
  cache.put('c', { ...response, status: 403 });
  expect(['a', 'b', 'c', 'd'].filter((key) => cache.get(key) !== undefined)).toEqual(['a', 'd']);
});

it('limits the DNS queries that wait for a member', async () => {
  let sent = 0;
  const transport = { send: () => new Promise<never>(() => (sent += 1)), close: () => undefined };
  const dns = new DnsForwarder(new MemberPool([new URL('http://a')], transport, cluster.clock), cluster.clock);
  const query = { head: Buffer.alloc(17), labels: [], type: 1, ednsBytes: undefined, problem: undefined };
  const source = { address: '127.0.0.1', isTcp: false };
  for (let i = 0; i < agentLimits.dnsQueriesInFlightMax; i++) void dns.answer(query, source);
  expect(await dns.answer(query, source)).toMatchObject({ code: 'SERVFAIL' });
  expect(sent).toBe(agentLimits.dnsQueriesInFlightMax);
});

it('returns to a preferred member once it has a leader again', async () => {
  let near: 'serving' | 'down' | 'cut off' = 'serving';
  const send = async ({ host }: URL) => {
    if (host === 'near' && near === 'down') throw new Error('refused');
    const headers = { 'x-consul-lastcontact': host === 'near' && near === 'cut off' ? '60000' : '0' };
    return { status: 200, headers, body: Buffer.from(host) };
  };
  const clock = new ManualClock();
  const pool = new MemberPool([new URL('http://far')], { send, close: () => undefined }, clock, [
    new URL('http://near'),
  ]);
  const used: string[] = [];
  for (near of ['serving', 'down', 'down', 'cut off', 'serving'] as const) {
    clock.advance(30_000);
    await cluster.run(5);
    used.push((await pool.send({ method: 'GET', path: 'kv/k', token: undefined })).body.toString());
  }
  expect(used).toEqual(['near', 'far', 'far', 'far', 'near']);
});
