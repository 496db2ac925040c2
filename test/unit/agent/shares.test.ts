import { expect, it } from 'vitest';
import { agentLimits } from '../../../src/agent/limits.ts';
import { DnsForwarder } from '../../../src/agent/members/dns-forwarder.ts';
import { Forwarder } from '../../../src/agent/members/forwarder.ts';
import { MemberPool } from '../../../src/agent/members/member-pool.ts';
import type { Attempt } from '../../../src/agent/members/transport.ts';
import { Parameters } from '../../../src/frontends/consul/parameters.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import type { IncomingMessage } from 'node:http';

it('rejects the token with the most requests, and ends its oldest query for another token', async () => {
  const cluster = await ConsulCluster.started();
  const agent = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
  await agent.put('kv/k', 1);
  const { index } = await agent.call('GET kv/k');
  const waiting = Array.from({ length: agentLimits.requestsMax }, () => agent.send(`GET kv/k?index=${index}`));
  expect(await agent.call('PUT kv/k', 2)).toMatchObject({ status: 429 });
  // Only a member can say that it does not know a token.
  expect(await agent.call('GET kv/k', undefined, 'other')).toMatchObject({ status: 403 });
  await agent.put('kv/k', 3);
  const [oldest, ...others] = await cluster.outcome(Promise.all(waiting));
  expect(oldest).toMatchObject({ status: 429, text: expect.stringContaining('fewer blocking queries') });
  expect(new Set(others.map(({ status }) => status))).toEqual(new Set([200]));
  expect(await agent.call('GET kv/k?raw')).toMatchObject({ status: 200, text: '3' });
});

/** A member whose large responses overflow the cache, until it goes down. */
function memberOf(bodyOf: (attempt: Attempt) => Buffer) {
  const clock = new ManualClock();
  const member = { isDown: false };
  const send = async (_: URL, attempt: Attempt) => {
    if (member.isDown) throw new Error('refused');
    return { status: 200, headers: {}, body: bodyOf(attempt) };
  };
  return { clock, member, pool: new MemberPool([new URL('http://a')], { send, close: () => undefined }, clock) };
}

const large = Buffer.alloc(agentLimits.cacheBytesMax / 16);

it('keeps the cached response of one token while another fills the cache', async () => {
  const { clock, member, pool } = memberOf(({ token }) => (token === 'a' ? Buffer.from('[]') : large));
  const forwarder = new Forwarder(pool, clock);
  const read = (token: string, service: string) => {
    const path = `health/service/${service}?stale`;
    const parameters = new Parameters({ url: `/v1/${path}`, headers: {} } as IncomingMessage);
    return forwarder.forward({ method: 'GET', path, token }, parameters, new AbortController().signal);
  };
  await read('a', 'web');
  for (let i = 0; i < 20; i++) await read('b', `big-${i}`);
  member.isDown = true;
  expect((await read('a', 'web')).headers['x-cache']).toBe('HIT');
  expect((await read('b', 'big-19')).headers['x-cache']).toBe('HIT');
});

it.each([
  ['tags of one service', (i: number) => [`tag-${i}`, 'big'], 1],
  ['names without records', (i: number) => [`unknown-${i}`], 0],
])('keeps the cached DNS response of a service while %s fill the cache', async (_, nameOf, records) => {
  let response = Buffer.alloc(4_000);
  response.writeUInt16BE(1, 6);
  const { clock, member, pool } = memberOf(() => response);
  const dns = new DnsForwarder(pool, clock);
  const resolve = (name: string[]) => {
    const query = {
      head: Buffer.alloc(17),
      labels: [...name, 'service', 'consul'],
      type: 1,
      ednsBytes: undefined,
      problem: undefined,
    };
    return dns.answer(query, { address: '127.0.0.1', isTcp: true });
  };
  await resolve(['web']);
  response = Buffer.alloc(3_000);
  response.writeUInt16BE(records, 6);
  for (let i = 0; i < agentLimits.cacheBytesMax / response.length; i++) await resolve(nameOf(i));
  member.isDown = true;
  expect(await resolve(['web'])).toMatchObject({ code: 'NOERROR' });
});
