// The parts of DNS that depend on the rest of a real member: Consul's nodes, status and peers.
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { decode, encode } from 'dns-packet';
import { expect, it, onTestFinished } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { agentHeaders } from '../../../src/frontends/consul/agent-protocol.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { local, type Member, Members } from '../../kit/scenarios/rig/members.ts';
import { stepMs } from './timeouts.ts';

const nxdomain = 3;

/** Their name server knows no name. */
async function startMembers(count: number): Promise<Members> {
  const nameServer = createSocket('udp4', (bytes, from) => {
    nameServer.send(encode({ ...decode(bytes), type: 'response', flags: nxdomain }), from.port, from.address);
  });
  await once(nameServer.bind(0, '127.0.0.1'), 'listening');
  const directory = new Scratch().path;
  const dns = { nameServers: [local(nameServer.address().port)] };
  // The relays stall on a busy machine, which must not cause an election every few seconds.
  const raft = { electionTicksMin: 50, electionTicksMax: 100 };
  const members = await Members.plan(directory, count, { dns, raft, checks: { enabled: false } });
  onTestFinished(async () => {
    nameServer.close();
    await members.close();
  });
  await Promise.all(members.all.map((member) => members.start(member)));
  await members.cluster.ready();
  return members;
}

function resolverOf({ dns }: Member): Resolver {
  const resolver = new Resolver();
  resolver.setServers([local(dns)]);
  return resolver;
}

it('a member serves nodes and warning weights, and reports a host name without an address', async () => {
  const member = must((await startMembers(1)).all[0], 'member');
  const register = async (Node: string, Address: string, Service: string, Status: string): Promise<void> => {
    const service = { Service, Port: 80, Weights: { Passing: 10, Warning: 1 } };
    const body = JSON.stringify({ Node, Address, Service: service, Check: { Name: 'c', ServiceID: Service, Status } });
    const put = (): Promise<Response> =>
      fetch(`http://${local(member.web)}/v1/catalog/register`, { method: 'PUT', body });
    await expect.poll(async () => (await put()).status).toBe(200);
  };
  await register('Web1', '192.0.2.1', 'web', 'passing');
  await register('web2', '192.0.2.2', 'web', 'warning');
  await register('db1', 'db1.corp.example', 'db', 'passing');
  const resolver = resolverOf(member);
  expect(await resolver.resolve4('web1.node.consul')).toEqual(['192.0.2.1']);
  expect(await resolver.resolvePtr('2.2.0.192.in-addr.arpa')).toEqual(['web2.node.dc1.consul']);
  for (const name of ['a.node', 'consul.service'])
    expect(await resolver.resolve4(`${name}.consul`)).toEqual(['127.0.0.1']);
  const records = await resolver.resolveSrv('web.service.consul');
  expect(new Set(records.map(({ weight }) => weight))).toEqual(new Set([61_440, 6_144]));
  await expect(resolver.resolve4('db.service.consul')).rejects.toThrow('ESERVFAIL');
  const output = await runCommand(['status', '--server', local(member.client)], stepMs);
  expect(output).toContain('its host name db1.corp.example cannot be resolved');
});

it('a member that is cut from the leader sends DNS callers on, unless no peer has a leader', async () => {
  const members = await startMembers(3);
  let follower = must(members.all[0], 'member');
  const outcome = (): Promise<string> => resolverOf(follower).resolve4('a.node.consul').then(String, String);
  await expect.poll(outcome).toBe('127.0.0.1');
  // A busy machine may elect another leader, so the cut follows it.
  const outcomeWhileCut = async (): Promise<string> => {
    const [leader] = [...(await members.cluster.statuses())].find(([id, status]) => status?.leaderId === id) ?? [];
    if (leader === undefined) return 'no leader';
    follower = must(
      members.all.find(({ id }) => id !== leader),
      'follower',
    );
    const isCut = (...pair: Member[]): boolean => pair.includes(follower) && pair.some(({ id }) => id === leader);
    for (const from of members.all) for (const to of members.all) members.setPeerLink(from, to, isCut(from, to));
    return outcome();
  };
  await expect.poll(outcomeWhileCut, { timeout: 3 * stepMs, interval: 1_000 }).toContain('EREFUSED');
  // An agent gets an error, and so tries another member.
  const body = encode({ type: 'query', questions: [{ name: 'a.node.consul', type: 'A' }] });
  const headers = {
    [agentHeaders.node]: 'one',
    [agentHeaders.address]: '127.0.0.1',
    [agentHeaders.key]: 'a'.repeat(64),
  };
  const forwarded = await fetch(`http://127.0.0.1:${follower.web}/v1/agent/rollcall/dns`, {
    method: 'PUT',
    headers,
    body,
  });
  expect(await forwarded.text()).toContain('this member cannot resolve the name');
  for (const member of members.all) if (member !== follower) await members.kill(member);
  await expect.poll(outcome).toBe('127.0.0.1');
}, 300_000);
