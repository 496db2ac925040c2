import { expect, it } from 'vitest';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const cluster = await startCluster({ size: 3 });
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];

it('starts with the full feature level on every member', async () => {
  const levels = [...(await cluster.statuses()).values()].map(({ featureLevel }) => +featureLevel);
  expect(levels).toEqual([supportedLevels.max, supportedLevels.max, supportedLevels.max]);
});

it('ends a lease on virtual time, without an election', async () => {
  const { term } = await cluster.ready();
  await cluster.client().register({ instance: { service: 'web', id: 'a', endpoints }, lifetime: { ttlMs: 30_000 } });
  await cluster.clock.advance(20_000);
  expect(await cluster.must('discover web')).toContain('127.0.0.1:1');
  await cluster.clock.advance(20_000);
  expect(await cluster.must('discover web')).not.toContain('127.0.0.1:1');
  expect(+(await cluster.ready()).term).toBe(+term);
});
