import { beforeEach, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { parseSetPolicy } from '../../../src/registry/api/traffic/parse-policies.ts';
import { activityLimits, RecentCounts } from '../../../src/registry/api/cluster/activity.ts';
import { put, register, ttl } from '../../kit/doubles/consul-checks.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

let cluster: ConsulCluster;
const activity = () => must(cluster.services.get(cluster.follower), 'a follower').activity;
const reportFor = (actor: string) => activity().report({ actor, origin: '10.0.0.1:9' });

beforeEach(async () => {
  cluster = await ConsulCluster.started();
});

it('counts in bounded memory, and forgets after two windows', () => {
  const counts = new RecentCounts<number>(1_000, 10, 0);
  for (let i = 0; i < 100; i++) counts.add(`${i}`, i, 0);
  expect(counts.read(0).counts).toHaveLength(10);
  counts.add('0', 0, 1_000);
  expect(counts.read(1_500).counts[0]).toEqual({ subject: 0, count: 2 });
  expect(counts.read(2_500)).toEqual({ counts: [{ subject: 0, count: 1 }], periodMs: 1_500 });
  expect(counts.read(3_000).counts).toEqual([]);
});

it('finds a busy caller that arrives after the limit is reached', () => {
  const { countedMax, reportedMax } = activityLimits;
  for (let i = 0; i < 5 * countedMax; i++) {
    activity().countRequest('dns', { actor: 'dns', origin: `fd00::${i}` });
    if (i >= 2 * countedMax && i % 10 === 0) activity().countRequest('grpc', { actor: 'x', origin: `10.0.0.2:${i}` });
  }
  const { callers } = reportFor('root');
  expect(callers).toHaveLength(reportedMax);
  expect(callers[0]).toMatchObject({ identity: 'x', address: '10.0.0.2', via: 'grpc' });
  expect(callers[0]?.requests).toBeGreaterThan(290);
});

it('names flapping services and other callers only to those who may read them', async () => {
  await register(cluster, { Check: ttl('alive', '1h') });
  for (const verb of ['fail', 'pass', 'fail']) await put(cluster, `agent/check/${verb}/alive`);
  expect(reportFor('root').flapping).toEqual([]);
  await put(cluster, 'agent/check/pass/alive');
  await cluster.enforce({ pay: ['read service default/pay'], all: ['read service *'] });
  for (const actor of ['token:pay', 'anonymous']) activity().countRequest('http', { actor, origin: '10.0.0.2:1' });
  expect(reportFor('token:all')).toMatchObject({
    callers: [{}, {}],
    flapping: [{ service: 'web', id: 'web@10.0.0.1', instances: 1, changes: 4 }],
  });
  expect(reportFor('token:pay')).toMatchObject({ callers: [{ identity: 'token:pay' }], flapping: [] });
  expect(reportFor('anonymous').callers).toEqual([]);
});

it('does not take a warm-up for flapping', async () => {
  const { traffic } = must(cluster.services.get(cluster.follower), 'a follower');
  const request = rollcall.v1.SetPolicyRequest.encode({ service: 'web', warmUp: { durationMs: 10_000 } }).finish();
  await cluster.outcome(traffic.setPolicy(parseSetPolicy(request), { actor: 'root', origin: '' }));
  await register(cluster, {});
  await cluster.run(15_000);
  expect(reportFor('root').flapping).toEqual([]);
});
