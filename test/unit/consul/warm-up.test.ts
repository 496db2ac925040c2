import { expect, it, onTestFinished } from 'vitest';
import { encodePolicyCommand } from '../../../src/core/state-machine/tables/policy-table.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

it('the weights of ?passing follow a warm-up', async () => {
  const cluster = await ConsulCluster.started();
  onTestFinished(() => cluster.stop());
  const register = (Port: number) => cluster.call('PUT agent/service/register', { Name: 'web', ID: `w${Port}`, Port });
  const weights = async () => {
    const entries = (await cluster.json('health/service/web?passing')) as {
      Service: { Weights: { Passing: number } };
    }[];
    return entries.map(({ Service }) => Service.Weights.Passing);
  };
  await register(1);
  const policy = { kind: 'warm-up', durationMs: 10_000 } as const;
  const command = encodePolicyCommand({ kind: 'set', namespace: 'default', service: 'web', policy });
  await cluster.outcome(cluster.execute(cluster.follower, { kind: 'change-table', table: 'policies', command }));
  await register(2);
  expect(await weights()).toEqual([256, 26]);
  await cluster.run(11_000);
  expect(await weights()).toEqual([1, 1]);
});
