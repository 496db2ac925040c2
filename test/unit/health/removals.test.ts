import { expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { specOf, statusOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { CheckedCluster } from '../../kit/support/health/checked-cluster.ts';

const { CheckFailure, CheckKind, InstanceStatus } = rollcall.v1;
const { INSTANCE_STATUS_DOWN: down, INSTANCE_STATUS_STARTING: starting, INSTANCE_STATUS_UP: up } = InstanceStatus;
const failing = { failure: CheckFailure.CHECK_FAILURE_STATUS };
const check = { kind: CheckKind.CHECK_KIND_HTTP, intervalMs: 1_000, removeAfterMs: 60_000 };

async function started(): Promise<CheckedCluster> {
  const cluster = new CheckedCluster();
  await cluster.startAll();
  await cluster.leader();
  return cluster;
}

function idsOf(cluster: CheckedCluster): readonly string[] {
  const { views } = cluster.replica(cluster.running).state.views('default', 'web', '', 100, 1_000_000);
  return views.map((view) => rollcall.v1.InstanceView.decode(view).spec?.id ?? '');
}

it('makes a starting instance callable once its check passes', async () => {
  const cluster = await started();
  let isReady = false;
  cluster.answer = () => (isReady ? { failure: 0 } : failing);
  const statuses = (): readonly number[] =>
    ['waits', 'decides'].map((id) => {
      return statusOf(specOf(cluster.replica(cluster.running).state.view('default', 'web', id) ?? new Uint8Array()));
    });
  await cluster.add('waits', 1, { ...check, awaitsPass: true });
  await cluster.add('decides', 2, check);
  for (const id of ['waits', 'decides']) await cluster.setStatus(id, starting);
  await cluster.run(10_000);
  expect(statuses()).toEqual([starting, starting]);
  isReady = true;
  await cluster.run(5_000);
  expect(statuses()).toEqual([up, starting]);
  // From now on it fails like any other.
  isReady = false;
  await cluster.run(10_000);
  expect([...statuses(), cluster.failure('waits')]).toEqual([up, starting, failing.failure]);
});

it('removes an instance that has been failing or DOWN for its removeAfterMs', async () => {
  const cluster = await started();
  const broken = new Set([1, 2]);
  cluster.answer = (_, { port }) => (broken.has(port) ? failing : { failure: 0 });
  await cluster.add('fails', 1, check);
  await cluster.add('stays', 2, { ...check, removeAfterMs: 0 });
  await cluster.add('is-down', 3, check);
  await cluster.add('works', 4, check);
  await cluster.setStatus('is-down', down);
  await cluster.run(50_000);
  expect(idsOf(cluster)).toEqual(['fails', 'is-down', 'stays', 'works']);
  await cluster.run(30_000);
  expect(idsOf(cluster)).toEqual(['stays', 'works']);
});

it('removes nothing while most instances fail', async () => {
  const cluster = await started();
  let broken = 6;
  cluster.answer = (_, { port }) => (port <= broken ? failing : { failure: 0 });
  for (let port = 1; port <= 10; port++) await cluster.add(`web-${port}`, port, check);
  await cluster.run(120_000);
  expect(idsOf(cluster)).toHaveLength(10);
  broken = 4;
  await cluster.run(10_000);
  expect(idsOf(cluster)).toHaveLength(6);
});
