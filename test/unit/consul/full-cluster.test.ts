import { beforeEach, describe, expect, it } from 'vitest';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

const mib = 1024 * 1024;
const monitored = (Status: string, Output: string, more: object = {}) => ({
  Node: 'rds',
  Address: '10.0.0.9',
  Service: { Service: 'rds', Port: 80, ...more },
  Check: { CheckID: 'up', Name: 'up', ServiceID: 'rds', Status, Output },
});

describe('a full cluster', () => {
  let cluster: ConsulCluster;
  let sessions: { first: string; second: string };
  const statusOf = async (line: string, body?: unknown) => (await cluster.call(line, body)).status;
  const passing = (service: string) => cluster.json(`health/service/${service}?passing&consistent`);

  beforeEach(async () => {
    const memory = { budgetBytes: 512 * mib, usedBytes: 0, measure: () => undefined };
    cluster = await ConsulCluster.started({ memory: () => memory });
    await cluster.call('PUT catalog/register', monitored('passing', ''));
    await cluster.call('PUT agent/service/register', {
      Name: 'web',
      Port: 80,
      Check: { TTL: '10m', Status: 'passing' },
    });
    const session = async (Behavior: string): Promise<string> => {
      const { text } = await cluster.call('PUT session/create', { Behavior, TTL: '1h', LockDelay: '0s', Checks: [] });
      return (JSON.parse(text) as { ID: string }).ID;
    };
    sessions = { first: await session('release'), second: await session('release') };
    await cluster.call(`PUT kv/leader?acquire=${sessions.first}`, 'one');
    memory.usedBytes = memory.budgetBytes;
    await cluster.run(2_000);
  });

  it('accepts the statuses that an external monitor registers, but no larger definition', async () => {
    expect(await statusOf('PUT catalog/register', monitored('critical', 'x'.repeat(3_000)))).toBe(200);
    expect(await passing('rds')).toEqual([]);
    expect(await statusOf('PUT catalog/register', monitored('passing', 'y'.repeat(4_000)))).toBe(200);
    expect(await passing('rds')).toHaveLength(1);
    expect(await statusOf('PUT catalog/register', monitored('passing', 'y'.repeat(4_000), { Tags: ['new'] }))).toBe(
      429,
    );
    expect(await statusOf('PUT agent/service/register', { Name: 'new', Port: 80 })).toBe(429);
  });

  it.each(['agent/service/maintenance/web', 'agent/maintenance'])('accepts %s', async (path) => {
    expect(await statusOf(`PUT ${path}?enable=true&reason=${'x'.repeat(400)}`)).toBe(200);
    expect(await passing('web')).toEqual([]);
    expect(await statusOf(`PUT ${path}?enable=false`)).toBe(200);
    expect(await passing('web')).toHaveLength(1);
  });

  it('removes a check', async () => {
    expect(await statusOf('PUT agent/check/deregister/service:web')).toBe(200);
    expect(await cluster.json('health/checks/web?consistent')).toEqual([]);
  });

  it.each([
    ['agent/check/update/service:web', 'web', (Output: string) => ({ Status: 'critical', Output })],
    ['catalog/register', 'rds', (output: string) => monitored('critical', output)],
  ])('stores the status from %s with a short output', async (path, service, bodyOf) => {
    expect(await statusOf(`PUT ${path}`, bodyOf('x'.repeat(4_000)))).toBe(200);
    const checks = await cluster.json(`health/checks/${service}?consistent`);
    expect(checks).toMatchObject([{ Status: 'critical', Output: 'x'.repeat(100) }]);
  });

  it('passes locks to the next holder, but stores no other keys', async () => {
    const { first, second } = sessions;
    for (const line of [`leader?release=${first}`, `leader?acquire=${second}`, 'leader', `new?acquire=${first}`]) {
      expect(await cluster.call(`PUT kv/${line}`, `${line} holds it`)).toMatchObject({ status: 200, text: 'true' });
    }
    expect(await statusOf('PUT kv/other', '')).toBe(429);
  });

  it('limits new per-job lock keys, but keeps an existing lock working', async () => {
    const { first, second } = sessions;
    let jobs = 0;
    while (jobs < 100 && (await statusOf(`PUT kv/job${jobs}?acquire=${first}`, 'x'.repeat(4_000))) === 200) jobs++;
    expect(jobs).toBeLessThan(15);
    for (const line of [`leader?release=${first}`, `leader?acquire=${second}`]) {
      expect(await cluster.call(`PUT kv/${line}`, 'two')).toMatchObject({ status: 200, text: 'true' });
    }
  });
});
