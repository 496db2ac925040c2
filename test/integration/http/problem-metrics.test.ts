import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

it('Prometheus gets the problems that its token may see, and their silences', async () => {
  const cluster = await startCluster();
  const admin = cluster.client();
  const token = (await cluster.must('token create prometheus')).trim();
  await cluster.must('role set monitoring --allow read=web --for token:prometheus');
  for (const service of ['web', 'db'])
    await cluster.must(`register ${service} --id a --endpoint main=http://${service}.test:80 --ttl 5s`);
  await cluster.clock.advanceUntil(async () => (await admin.problems()).problems.length === 2);
  await cluster.must('problems web --silence 1h --reason known');
  const scrape = async (url: string): Promise<unknown> => {
    const response = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
    return (await response.text()).match(/^rollcall_\w*problems\{.*/gm)?.sort();
  };
  const series = (service: string, silenced: boolean): string =>
    `rollcall_open_problems{namespace="default",service="${service}",member="",kind="service-down",severity="critical",silenced="${silenced}"} 1`;
  expect(await scrape(`${cluster.webOf()}/metrics/services`)).toEqual([series('db', false), series('web', true)]);
  expect(await scrape(`${cluster.httpOf()}/metrics`)).toEqual([
    'rollcall_problems{kind="service-down",severity="critical"} 2',
    'rollcall_silenced_problems{kind="service-down",severity="critical"} 1',
  ]);
  await cluster.must('role enforce on');
  await cluster.clock.advance(10_000);
  expect(await scrape(`${cluster.webOf()}/metrics/services`)).toEqual([series('web', true)]);
});
