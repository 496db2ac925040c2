// Runs the agent and the members of a release and of this build in each combination, on the same data directories.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { AgentProcess } from '../../kit/cluster/agent-process.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { callMember } from './consul-data.ts';
import { releases } from './releases.ts';

/** For a busy machine. */
const waitMs = 60_000;
const withAgent = releases.filter(({ folder }) => existsSync(join(folder, 'src/agent')));
const ttl = { TTL: '1h', Status: 'passing' };

interface Check {
  readonly CheckID: string;
  readonly Status: string;
}

const cases = withAgent.flatMap((release) => ['members', 'agent'].map((first) => ({ first, ...release })));

it.each(cases)(
  'a node of $name survives an upgrade of the $first first',
  { timeout: 10 * waitMs },
  async ({ first, folder }) => {
    const directory = new Scratch().path;
    const former = join(folder, 'dist/cli/launcher.cjs');
    const members = await planMembers(1, true);
    let memberProgram = former;
    const cluster = new Cluster({ directory, members, launcherOf: () => memberProgram });
    const agent = new AgentProcess(directory, 'one', members);
    onTestFinished(async () => {
      await agent.stop('SIGKILL');
      await cluster.stop();
    });
    cluster.startAll();
    await cluster.whole(waitMs);
    const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: waitMs });
    // The cluster reaches its feature level a moment after its start.
    await poll(() => callMember(members[0], 'PUT session/create', { TTL: '1h' })).toHaveProperty('ID');
    agent.writeConfig('file.json', JSON.stringify({ service: { name: 'file', port: 3, check: ttl } }));
    await agent.start(former);
    await agent.call('PUT agent/service/register', { Name: 'Web', ID: 'web', Port: 1, Check: ttl });
    await agent.call('PUT agent/service/register', { Name: 'db', Port: 2 });
    await agent.call('PUT agent/service/maintenance/db?enable=true');
    await agent.call('PUT agent/check/register', { Name: 'disk', ...ttl });
    const { ID: session } = await agent.call<{ ID: string }>('PUT session/create', { TTL: '1h' });
    expect(await agent.call(`PUT kv/leader?acquire=${session}`, 1)).toBe(true);

    const expectWorking = async (step: string): Promise<void> => {
      for (const id of ['service:web', 'service:file', 'disk']) {
        await poll(() => agent.call(`PUT agent/check/warn/${id}`)).toBeNull();
      }
      const checks = async (): Promise<object> => {
        const all = await callMember<Check[]>(members[0], 'GET health/node/one');
        return Object.fromEntries(all.map(({ CheckID, Status }) => [CheckID, Status]));
      };
      const all = (status: string): object => ({
        serfHealth: 'passing',
        '_service_maintenance:db': 'critical',
        'service:web': status,
        'service:file': status,
        disk: status,
      });
      await poll(checks).toEqual(all('warning'));
      for (const id of ['service:web', 'service:file', 'disk']) await agent.call(`PUT agent/check/pass/${id}`);
      await poll(checks).toEqual(all('passing'));
      await agent.call('PUT agent/service/register', { Name: step, Port: 4 });
      expect(await agent.call(`GET catalog/service/${step}`)).toMatchObject([{ Node: 'one', ServicePort: 4 }]);
      await agent.call(`PUT agent/service/deregister/${step}`);
      expect(Object.keys(await agent.call<object>('GET agent/services')).toSorted()).toEqual(['db', 'file', 'web']);
      expect(await agent.dns.resolveSrv('file.service.consul')).toMatchObject([{ port: 3 }]);
      expect(await agent.call('GET kv/leader')).toMatchObject([{ Session: session }]);
      expect(agent.log).not.toMatch(/"level":(?:50|60|"error"|"fatal")/);
    };
    const upgradeMembers = async (): Promise<void> => {
      await cluster.kill('a', 'SIGTERM');
      memberProgram = launcher;
      cluster.start('a');
      await cluster.whole(waitMs);
    };
    const upgradeAgent = async (): Promise<void> => {
      // After SIGTERM, the node would leave the cluster, and its session would end.
      await agent.stop('SIGKILL');
      await agent.start();
    };
    await expectWorking('released');
    await (first === 'members' ? upgradeMembers() : upgradeAgent());
    await expectWorking('mixed');
    await (first === 'members' ? upgradeAgent() : upgradeMembers());
    await expectWorking('upgraded');
  },
);
