import { beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { Fields } from '../../../src/frontends/consul/body.ts';
import type { RegistrationDraft } from '../../../src/frontends/consul/registrations/registration-draft.ts';
import { putAgentNode, putService } from '../../../src/frontends/consul/registrations/registration-edits.ts';
import { RegistrationWriter } from '../../../src/frontends/consul/registrations/registration-writer.ts';
import { failures } from '../../../src/registry/probe/failures.ts';
import { callable, checks, entries, put, register, tcp, ttl } from '../../kit/doubles/consul-checks.ts';
import { ConsulCluster, type RequestOptions } from '../../kit/doubles/consul-cluster.ts';

let cluster: ConsulCluster;
const external = { Node: 'web', Address: '10.0.0.9', Service: { Service: 'web', Port: 80 } };

beforeEach(async () => {
  cluster = await ConsulCluster.started();
});

async function lock(session: object, options?: RequestOptions): Promise<void> {
  const { ID } = JSON.parse(await put(cluster, 'session/create', session, options)) as { ID: string };
  expect(await put(cluster, `kv/lock?acquire=${ID}`, '', options)).toContain('true');
}

async function isLocked(): Promise<boolean> {
  await cluster.run(500);
  const [entry] = (await cluster.json('kv/lock')) as { Session?: string }[];
  return Boolean(entry?.Session);
}

function write(edit: (draft: RegistrationDraft) => void): Promise<void> {
  const id = cluster.follower;
  const { access, writes } = must(cluster.services.get(id), 'a member');
  const clock = must(cluster.member(id).clock, 'a clock');
  const writer = new RegistrationWriter({ access: access.rules, clock, replica: cluster.replica(id), writes });
  const { signal } = new AbortController();
  return cluster.outcome(writer.write({ caller: { actor: 'root', origin: '' }, namespace: 'default', signal }, edit));
}

describe('a node check', () => {
  it('counts for the present and future services of its node', async () => {
    for (const from of ['10.0.0.1', '10.0.0.2']) await register(cluster, {}, { from });
    await put(cluster, 'agent/check/register', ttl('disk', '10m'));
    await put(cluster, 'agent/check/fail/disk');
    await register(cluster, { ID: 'later', Port: 81 });
    expect(callable(cluster)).toEqual(['web@10.0.0.2']);
    expect(await checks(cluster)).toMatchObject({ disk: 'critical' });
    expect(await cluster.json('health/state/critical')).toMatchObject([{ CheckID: 'disk', ServiceID: '' }]);
    await put(cluster, 'agent/check/warn/disk');
    expect(callable(cluster)).toHaveLength(3);
    expect(await entries(cluster, 'web?passing')).toHaveLength(1);
    await put(cluster, 'agent/check/deregister/disk');
    expect(await entries(cluster, 'web?passing')).toHaveLength(3);
  });

  it('ends blocking queries when it expires, also those of other teams', async () => {
    await cluster.enforce({ ops: ['register service default/consul-nodes'] });
    await register(cluster, {});
    await put(cluster, 'agent/check/register', ttl('disk', '3s'), { as: 'ops' });
    await cluster.run(500);
    const { index } = await cluster.call('GET health/service/web?passing');
    expect(await entries(cluster, `web?passing&index=${index}`)).toEqual([]);
    await cluster.run(500);
    expect(callable(cluster)).toEqual([]);
  });

  it('fails with the lease of an agent, whose checks members do not run', async () => {
    const node = { name: 'one', address: '10.0.0.1' };
    const fields = new Fields({ Name: 'web', Port: 80, Check: tcp('port', 1, { Status: 'passing' }) }, '');
    await write((draft) => putAgentNode(draft, node, 'root'));
    await write((draft) =>
      putService(draft, { fields, namespace: 'default', node, isOfAgent: true, replacesChecks: true, agentRuns: true }),
    );
    await lock({ Node: 'one' });
    const { revision } = cluster.replica(cluster.follower).state.position;
    await write((draft) => putAgentNode(draft, node, 'root'));
    expect(cluster.replica(cluster.follower).state.position.revision).toBe(revision);
    await cluster.run(35_000);
    expect(await checks(cluster)).toEqual({ serfHealth: 'critical', port: 'passing' });
    expect([callable(cluster), await isLocked(), cluster.probes]).toEqual([[], false, []]);
    await write((draft) => putAgentNode(draft, node, 'root'));
    await cluster.run(2_000);
    expect(callable(cluster)).toHaveLength(1);
  });
});

describe('catalog/register', () => {
  it('applies the checks and metadata of a node to a service with the same name', async () => {
    await put(cluster, 'catalog/register', external);
    expect(await entries(cluster, 'web?passing')).toHaveLength(1);
    const Definition = { HTTP: 'http://10.0.0.9/', Interval: '10s', TLSSkipVerify: true };
    const Check = { Name: 'ping', Status: 'critical', Definition };
    await put(cluster, 'catalog/register', { ...external, Service: null, NodeMeta: { rack: '1' }, Check });
    expect(await entries(cluster)).toMatchObject([{ Node: { Meta: { rack: '1' } }, Checks: [Check] }]);
    expect(callable(cluster)).toEqual([]);
  });

  it("keeps the checks of an agent's service when it changes the tags", async () => {
    const service = { Address: '10.0.0.7', Port: 80, EnableTagOverride: true };
    await register(cluster, { ...service, Check: ttl('beat', '1m') });
    const Service = { ...service, Service: 'web', Tags: ['primary'] };
    await put(cluster, 'catalog/register', { Node: '10.0.0.1', Address: '10.0.0.1', Service });
    await put(cluster, 'agent/check/warn/beat');
    expect(await entries(cluster)).toMatchObject([{ Service }]);
    expect(await checks(cluster)).toEqual({ serfHealth: 'passing', beat: 'warning' });
  });
});

describe('a session', () => {
  const session = { Checks: ['serfHealth', 'lead'] };
  const endings: Record<string, () => Promise<unknown>> = {
    expires: () => cluster.run(8_000),
    'fails briefly': () => put(cluster, 'agent/check/fail/lead').then(() => put(cluster, 'agent/check/pass/lead')),
    'is deregistered': () => put(cluster, 'agent/check/deregister/lead'),
    'loses its service': () => put(cluster, 'agent/service/deregister/web'),
    'expires under a new leader': () => {
      cluster.isolate(cluster.firstLeader);
      return cluster.run(15_000);
    },
  };

  it.each(Object.entries(endings))('ends when its check %s', async (_, end) => {
    await cluster.enforce({ team: ['configure key default/lock'] });
    await register(cluster, { Checks: [ttl('lead', '5s'), ttl('other', '1h')] });
    await lock(session, { as: 'team' });
    await put(cluster, 'agent/check/warn/lead');
    await put(cluster, 'agent/check/fail/other');
    expect(await isLocked()).toBe(true);
    await end();
    expect(await isLocked()).toBe(false);
  });

  it('ends when its node leaves the catalog', async () => {
    await put(cluster, 'catalog/register', external);
    await lock({ Node: 'web', Checks: [] });
    await put(cluster, 'catalog/deregister', { Node: 'web' });
    expect(await isLocked()).toBe(false);
  });

  it('outlives a failed probe of its machine', async () => {
    await register(cluster, {});
    await lock({ Node: '10.0.0.1' });
    await cluster.run(15_000);
    cluster.results.set(80, failures.timeout);
    await cluster.run(20_000);
    expect([await checks(cluster), await isLocked()]).toEqual([{ serfHealth: 'critical' }, true]);
  });

  it('is rejected if a check is missing or critical, or if it names too many', async () => {
    const create = (body: object): Promise<string> =>
      cluster.call('PUT session/create', body).then(({ status, text }) => `${status} ${text}`);
    expect(await create(session)).toMatch(/^500 Missing check 'lead' registration/);
    await register(cluster, { Check: { CheckID: 'lead', TTL: '1m' } });
    expect(await create(session)).toBe("500 Check 'lead' is in critical state");
    expect(await create({ Checks: Array.from({ length: 129 }, (_, i) => `${i}`) })).toMatch(/^400 .* at most 128/);
  });
});

describe('the limit on the checks of a node', () => {
  const tooLarge = { status: 400, text: expect.stringMatching(/of a node have 40 KiB together/) as unknown };
  const node = { Node: '10.0.0.1', Address: '10.0.0.1' };
  const small = (length: number): object[] => Array.from({ length }, (_, i) => ({ Name: `c${i}`, Status: 'passing' }));
  const revision = (): number => cluster.replica(cluster.firstLeader).state.position.revision;

  it('rejects a whole request, and names the node', async () => {
    await put(cluster, 'catalog/register', { ...node, Checks: small(400) });
    const before = revision();
    for (const count of [800, 1_000]) {
      const request = { ...external, ...node, Checks: small(count) };
      expect(await cluster.call('PUT catalog/register', request)).toMatchObject(tooLarge);
    }
    const large = { Name: 'large', TTL: '1h', Notes: 'n'.repeat(30_000) };
    expect(await cluster.call('PUT agent/check/register', large)).toMatchObject(tooLarge);
    expect(revision()).toBe(before);
  });

  const Header = { Authorization: ['x'.repeat(1_500)] };
  const probes = Array.from({ length: 20 }, (_, i) => ({ CheckID: `h${i}`, HTTP: 'http://10.0.0.1/', Header }));

  it.each([
    ['a node', {}, []],
    ['a service', { ServiceID: 'web' }, []],
    ['a whole spec', { ServiceID: 'web' }, probes.map((probe) => ({ ...probe, Interval: '1h', Status: 'passing' }))],
  ])('still accepts a failure and maintenance at the limit of %s', async (_, owner, Checks) => {
    await put(cluster, 'agent/service/register', { Name: 'web', Port: 80, Checks });
    const report = async (Status: string, length: number): Promise<boolean> => {
      const Check = { ...owner, Name: 'disk', Status, Notes: 'n'.repeat(length) };
      return (await cluster.call('PUT catalog/register', { ...node, Check })).status === 200;
    };
    let length = 0;
    for (let step = 2 ** 15; step >= 1; step /= 2) if (await report('passing', length + step)) length += step;
    expect(length).toBeGreaterThan(20_000);

    expect(await report('critical', length)).toBe(true);
    await cluster.run(500);
    expect(callable(cluster)).toEqual([]);
    expect(await report('passing', length)).toBe(true);
    await put(cluster, 'agent/maintenance?enable=true');
    expect(callable(cluster)).toEqual([]);
    expect(await report('passing', length + 1)).toBe(false);
  });

  it.each(['catalog/register', 'agent/check/register'])("leaves space for an agent's lease in %s", async (path) => {
    const renew = (owner: string): Promise<void> =>
      write((draft) => void putAgentNode(draft, { name: node.Node, address: node.Address }, owner));
    await renew('key');
    const fill = async (): Promise<void> => {
      for (let i = 0; i < 60; i++) {
        const Check = { Name: `c${i}`, TTL: '1h', Notes: 'n'.repeat(i === 0 ? 39_000 : 0) };
        const response = await cluster.call(`PUT ${path}`, path === 'catalog/register' ? { ...node, Check } : Check);
        if (response.status !== 200) throw new Error(`${response.status} ${response.text}`);
      }
    };
    await expect(fill()).rejects.toThrow(/^400 .* of a node have 40 KiB together/);
    await put(cluster, `agent/maintenance?enable=true&reason=${'r'.repeat(700)}`);
    await renew('key'.repeat(100));
  });
});
