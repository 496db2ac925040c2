import { describe, expect, it, onTestFailed } from 'vitest';
import { agentLimits } from '../../../src/agent/limits.ts';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { hashOfToken } from '../../../src/domain/security/token-text.ts';
import { nodeLimits } from '../../../src/frontends/consul/agent-protocol.ts';
import type { ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryAgent } from '../../kit/doubles/memory-agent.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

// Two teams share one agent. Each has a token for the services whose names begin with its own.

type Team = 'web' | 'pay';
type Request = readonly [path: string, body?: object];

const teams = ['web', 'pay'] as const;
const register = 'agent/service/register';
const ttl = { TTL: '100h', Status: 'passing' };
let cluster: ConsulCluster;
let agent: MemoryAgent;

async function start(level?: number): Promise<void> {
  cluster = await ConsulCluster.started(level === undefined ? {} : { level });
  const rulesOf = (team: Team): string[] => ['read', 'register'].map((verb) => `${verb} service default/${team}*`);
  await cluster.enforce({ web: rulesOf('web'), pay: rulesOf('pay') });
  agent = await new MemoryAgent(cluster, 'one', '10.0.1.1').start();
}

function linesOf(entries: readonly ServiceEntry[]): string[] {
  return entries.map(({ Checks, Service }) => {
    const checks = Checks.filter(({ ServiceID }) => ServiceID !== '').map(
      ({ CheckID, Status }) => `${CheckID}=${Status}`,
    );
    return [`${Service.Service}/${Service.ID}:${Service.Port}`, ...checks.sort()].join(' ');
  });
}

async function atMembers(...services: readonly string[]): Promise<string[]> {
  const lines: string[] = [];
  for (const each of services) lines.push(...linesOf((await cluster.json(`health/service/${each}`)) as ServiceEntry[]));
  return lines.sort();
}

/** A reload syncs the node. */
async function sync(): Promise<void> {
  await agent.call('PUT agent/reload');
  await cluster.run(20);
}

function setToken(name: Team, isValid: boolean): Promise<void> {
  const token = { name, hash: hashOfToken(name), createdMs: 0, createdBy: '', expiresMs: 0 };
  return cluster.changeAccess(isValid ? { kind: 'put-token', ...token } : { kind: 'revoke-token', name });
}

describe.each([
  ['with scoped ids', undefined, true],
  ['below feature level 10', 9, true],
  ['at an agent without scoped ids', undefined, false],
])("a catalog registration with another team's ids, %s,", (_, level, isScoped) => {
  it.for<Request>([
    ['agent/service/deregister/pay-1'],
    ['agent/service/deregister/pay-1?rollcall-services=web'],
    ['agent/service/maintenance/pay-1?enable=true'],
    ['agent/check/fail/alive'],
    ['agent/check/update/alive', { Status: 'critical' }],
    ['agent/check/deregister/alive'],
    ['agent/check/register', { Name: 'more', ServiceID: 'pay-1', TTL: '1s' }],
  ])('gives no access by %s', async ([path, body]) => {
    await start(level);
    agent.isScoped = isScoped;
    await agent.put(register, { Name: 'pay', ID: 'pay-1', Port: 1, Check: { CheckID: 'alive', ...ttl } }, 'pay');
    const Service = { Service: 'web', ID: 'pay-1', Port: 9 };
    const Check = { CheckID: 'alive', Name: 'alive', ServiceID: 'pay-1' };
    await agent.put('catalog/register', { Node: 'one', SkipNodeUpdate: true, Service, Check }, 'web');
    await agent.call(`PUT ${path}`, body, 'web');
    await sync();
    expect(await atMembers('pay')).toEqual(['pay/pay-1:1 alive=passing']);
    // The agent's own copy is what returns after a loss of data.
    await cluster.call('PUT catalog/deregister', { Node: 'one' });
    await sync();
    await agent.put('agent/check/pass/alive', undefined, 'pay');
    expect(await atMembers('pay')).toEqual(['pay/pay-1:1 alive=passing']);
  });
});

it("health by id means the agent's service, whatever the catalog adds under that id", async () => {
  await start();
  await cluster.enforce({ balancer: ['read service default/*'] });
  await agent.put(register, { Name: 'pay', ID: 'x', Port: 1 }, 'pay');
  const Service = { Service: 'web', ID: 'x', Port: 9 };
  await agent.put('catalog/register', { Node: 'one', SkipNodeUpdate: true, Service }, 'web');
  const { status, text } = await agent.call('GET agent/health/service/id/x', undefined, 'balancer');
  expect([status, text]).toEqual([200, expect.stringContaining('"Service":"pay"')]);
});

it('two teams use the same ids, also after a restart and a loss of data', async () => {
  await start();
  for (const Name of teams) await agent.put(register, { Name, ID: 'x', Port: 1, Check: ttl }, Name);
  await agent.stop();
  await cluster.call('PUT catalog/deregister', { Node: 'one' });
  await agent.start();
  await agent.put('agent/check/warn/service:x', undefined, 'web');
  await agent.put('agent/check/pass/service:x', undefined, 'pay');
  await sync();
  expect(await atMembers(...teams)).toEqual(['pay/x:1 service:x=passing', 'web/x:1 service:x=warning']);
  await agent.put(register, { Name: 'web2', ID: 'x', Port: 2 }, 'web');
  await agent.put('agent/service/deregister/x', undefined, 'pay');
  await sync();
  expect([await atMembers(...teams, 'web2'), agent.warnings]).toEqual([['web2/x:2'], []]);
});

it("repairing an administrator's registration does not affect a team's registration with the same ids", async () => {
  await start();
  await agent.put(register, { Name: 'pay', ID: 'x', Port: 1, Check: ttl });
  await agent.put(register, { Name: 'web', ID: 'x', Port: 2, Check: ttl }, 'web');
  await cluster.call('PUT catalog/deregister', { Node: 'one', ServiceID: 'x' }, { as: 'pay' });
  await sync();
  expect(await atMembers(...teams)).toEqual(['pay/x:1 service:x=critical', 'web/x:2 service:x=passing']);
});

it('below feature level 10, an id stays with the team that has it', async () => {
  await start(9);
  await agent.put(register, { Name: 'pay', ID: 'x', Port: 1, Check: ttl }, 'pay');
  await agent.put(register, { Name: 'web', Port: 2 }, 'web');
  const colliding = [
    { Name: 'web', ID: 'x' },
    { Name: 'web', Check: { CheckID: 'service:x', ...ttl } },
  ];
  for (const body of colliding) await expect(agent.put(register, body, 'web')).rejects.toThrow(/^403/);
  agent.failAll('refusing');
  for (const body of colliding) await expect(agent.put(register, body, 'web')).rejects.toThrow(/^500/);
  agent.faults.clear();
  await sync();
  expect(await atMembers(...teams)).toEqual(['pay/x:1 service:x=passing', 'web/web:2']);
});

it("another team's check without a TTL does not block the heartbeats of a direct registration", async () => {
  await start();
  await agent.put(register, { Name: 'web', Port: 1, Check: { CheckID: 'alive', AliasService: 'web' } }, 'web');
  await agent.call('GET agent/services', undefined, 'pay');
  const pay = { Name: 'pay', Port: 2, Check: { CheckID: 'alive', ...ttl } };
  await cluster.call(`PUT ${register}`, pay, { as: 'pay', from: '10.0.1.1' });
  await agent.put('agent/check/warn/alive', undefined, 'pay');
  await expect(agent.put('agent/check/warn/alive', undefined, 'web')).rejects.toThrow('does not have associated TTL');
  expect(await atMembers('pay')).toEqual(['pay/pay:2 alive=warning']);
});

it('one team cannot use the check capacity reserved for other teams', async () => {
  await start();
  const service = (Name: string, ID: string, length: number): object => ({
    Name,
    ID,
    Checks: Array.from({ length }, () => ttl),
  });
  const { reservedEntries } = agentLimits;
  for (let i = 1; i < nodeLimits.checksMax / reservedEntries; i++) {
    await agent.put(register, service('web', `w${i}`, reservedEntries), 'web');
  }
  await expect(agent.put(register, service('web', 'more', 1), 'web')).rejects.toThrow('are reserved');
  await agent.put(register, service('pay', 'p', reservedEntries), 'pay');
});

describe('a revoked token', () => {
  const pass = 'agent/check/pass/service:web';
  const reads = ['health/service/web?stale', 'agent/health/service/name/web', 'agent/services'];

  async function registerAndRevoke(): Promise<void> {
    await start();
    await agent.put(register, { Name: 'web', Port: 1, Check: { TTL: '100h' } }, 'web');
    for (const path of reads) await agent.call(`GET ${path}`, undefined, 'web');
    await setToken('web', false);
  }

  it('changes no check', async () => {
    await registerAndRevoke();
    await expect(agent.put(pass, undefined, 'web')).rejects.toThrow(/^403/);
    await sync();
    expect(await atMembers('web')).toEqual(['web/web:1 service:web=critical']);
  });

  it.each<readonly [string, () => Promise<unknown>]>([
    ['a rejection', () => agent.call('GET kv/other', undefined, 'web')],
    ['a sync', () => cluster.run(11_000)],
    [
      'a sync and a restart',
      () =>
        sync()
          .then(() => agent.stop())
          .then(() => agent.start()),
    ],
  ])('can do nothing in an outage after %s', async (_, notice) => {
    await registerAndRevoke();
    await notice();
    agent.failAll('refusing');
    for (const line of [
      ...reads.map((path) => `GET ${path}`),
      `PUT ${pass}`,
      'PUT agent/service/deregister/web',
      `PUT ${register}`,
    ]) {
      expect([line, (await agent.call(line, { Name: 'web' }, 'web')).status]).toEqual([line, 500]);
    }
    agent.faults.clear();
    await sync();
    expect(await atMembers('web')).toEqual(['web/web:1 service:web=critical']);
  });
});

describe('random requests', () => {
  const servicesOf = (team: Team): string[] => [team, `${team}2`];
  const all = teams.flatMap(servicesOf);

  function randomRequest(random: SeededRandom, team: Team): Request {
    const pick = <T>(...items: readonly T[]): T => must(items[random.below('request', items.length)], 'an item');
    const [ID, CheckID, Port] = [pick('x', 'y'), pick('alive', 'service:x'), pick(1, 2, 3)];
    const Name = pick(...servicesOf(team), ...servicesOf(team), ...all);
    const check = { CheckID, Name: 'c', TTL: '100h', Status: pick('passing', 'critical') };
    const twin = { Service: { Service: `${team}-external`, ID, Port }, Check: { CheckID, Name: 'c', ServiceID: ID } };
    return pick<Request>(
      [register, { Name, ID, Port, Check: check }],
      [register, { Name, ID, Port, Check: ttl }],
      [`${register}?replace-existing-checks`, { Name, ID, Port: pick(Port, Port, 70_000), Checks: pick([], [check]) }],
      ['agent/check/register', { ServiceID: ID, ...check }],
      [`agent/check/${pick('pass', 'warn', 'fail')}/${CheckID}`],
      [`agent/check/update/${CheckID}`, { Status: pick('passing', 'warning', 'critical') }],
      [`agent/service/maintenance/${ID}?enable=${pick(true, false)}`],
      pick<Request>([`agent/service/deregister/${ID}`], [`agent/check/deregister/${CheckID}`]),
      ['catalog/register', { Node: 'one', SkipNodeUpdate: true, ...twin }],
      pick<Request>(
        ['catalog/deregister', { Node: 'one', ...pick({ ServiceID: ID }, { CheckID }, {}) }],
        [`agent/${pick('maintenance?enable=true', 'leave', 'force-leave/one')}`],
      ),
    );
  }

  /** While the members are away, this is the agent's own state. */
  async function atAgent(): Promise<string[]> {
    const lines: string[] = [];
    for (const service of all) {
      const { status, text } = await agent.call(`GET agent/health/service/name/${service}`);
      if (![404, 500].includes(status)) lines.push(...linesOf(JSON.parse(text) as ServiceEntry[]));
    }
    return lines.sort();
  }

  it.each(Array.from({ length: cases(10) }, (_, i) => firstSeed + i))(
    "change no other team's services, and nothing if they are rejected (seed %i)",
    async (seed) => {
      await start();
      const random = new SeededRandom(seed);
      const revoked = new Set<Team>();
      const steps: string[] = [];
      onTestFailed(() => console.error(steps.join('\n')));
      const acceptedIn = new Set<string>();
      const observe = async (isAway: boolean): Promise<string[]> =>
        isAway ? atAgent() : sync().then(() => atMembers(...all, ...teams.map((team) => `${team}-external`)));

      async function sendRequests(isAway: boolean): Promise<void> {
        let before = await observe(isAway);
        for (let i = 0; i < 20; i++) {
          const team = must(teams[random.below('team', teams.length)], 'a team');
          // The agent learns of a revocation only by this request, or by the sync that follows it.
          if (!isAway && !revoked.has(team) && random.below('revoke', 25) === 0) {
            await setToken(team, false);
            revoked.add(team);
          }
          const [path, body] = randomRequest(random, team);
          const { status } = await agent.call(`PUT ${path}`, body, team);
          steps.push(`${team}${isAway ? ', away' : ''}: ${path} ${JSON.stringify(body)}: ${status}`);
          const after = await observe(isAway);
          const kept = (lines: readonly string[]): string[] =>
            lines.filter((line) => status !== 200 || !line.startsWith(team));
          expect(kept(after)).toEqual(kept(before));
          expect(status === 200 && revoked.has(team)).toBe(false);
          if (after.join() !== before.join()) acceptedIn.add(isAway ? 'outage' : 'operation');
          before = after;
        }
      }

      for (let round = 0; round < 4; round++) {
        await sendRequests(false);
        agent.failAll('refusing');
        if (random.below('restart', 2) === 0) await agent.stop().then(() => agent.start());
        await sendRequests(true);
        for (const team of revoked) await setToken(team, true);
        revoked.clear();
        // A check that the members have lost returns as critical.
        const withoutStatus = (lines: readonly string[]): string[] => lines.map((line) => line.replace(/=\w+/g, ''));
        const promised = withoutStatus(await atAgent());
        agent.faults.clear();
        await sync();
        expect(withoutStatus(await atMembers(...all))).toEqual(promised);
      }
      expect([...acceptedIn].sort()).toEqual(['operation', 'outage']);
    },
  );
});
