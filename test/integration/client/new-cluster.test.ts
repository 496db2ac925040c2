import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

it('keeps views, watches and the cache until a new cluster has written their prefix', async () => {
  const cluster = await startCluster();
  const { clock } = cluster;
  const options = { cacheDirectory: cluster.scratch.file('cache'), onWarning: () => undefined };
  const settings = { prefix: 'web/', parse: (values: Readonly<Record<string, string>>) => values };
  await cluster.must('config set web/timeout 30s');
  const running = cluster.client(options);
  const view = await running.config.view(settings);
  const watch = running.config.watch({ prefix: 'web/' });
  await watch.next();
  const change = watch.next();
  await running.config.flushCache();

  const { id } = cluster.member();
  await cluster.kill(id, 'SIGTERM');
  rmSync(cluster.dataDirectoryOf(id), { recursive: true });
  cluster.start(id);
  await cluster.ready();
  await clock.advance(20_000);
  await clock.advanceUntil(() => expect(view.ageMs).toBeLessThan(6_000), 200);
  await running.config.flushCache();
  const restarted = await clock.advanceDuring(cluster.client(options).config.view(settings));
  expect([view.get(), restarted.get()]).toEqual([{ timeout: '30s' }, { timeout: '30s' }]);

  // The key gets the same version and revision as before.
  await cluster.must('config set web/timeout 5s');
  await clock.advanceUntil(() => expect([view.get(), restarted.get()]).toEqual([{ timeout: '5s' }, { timeout: '5s' }]));
  expect((await clock.advanceDuring(change)).value).toMatchObject({ changed: [{ text: '5s', deleted: false }] });
});
