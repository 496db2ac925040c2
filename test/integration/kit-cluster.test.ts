import { expect, it } from 'vitest';
import { startCluster } from '../kit/cluster/test-cluster.ts';
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];
it.each([
  [1, false],
  [1, false],
  [3, false],
  [3, true],
])('%s %s', async (size, tls) => {
  let t = performance.now();
  const lap = (w) => {
    console.log(w, Math.round(performance.now() - t));
    t = performance.now();
  };
  const cluster = await startCluster({ size, tls });
  lap('start');
  const client = cluster.client();
  const { term } = await cluster.ready();
  await client.register({ instance: { service: 'a', id: 'a', endpoints }, lifetime: { ttlMs: 30_000 } });
  lap('reg');
  expect(await cluster.must('discover a')).toContain('127.0.0.1:1');
  lap('cli');
  await cluster.clock.advance(120_000);
  lap('advance');
  expect(+(await cluster.ready()).term).toBe(+term);
  console.log(await cluster.cli('discover a'));
  const leader = await cluster.leader();
  expect(await cluster.kill(leader, 'SIGTERM')).toBe(0);
  lap('kill');
  cluster.start(leader);
  await cluster.ready();
  lap('restart');
  await cluster.stop();
  lap('stop');
});
