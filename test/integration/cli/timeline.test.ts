import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

const cluster = await startCluster();
for (const command of [
  'register web --id a --version-label v1 --endpoint main=http://127.0.0.1:80 --persistent',
  'route web v1=100',
  'config set web/password hunter2 --secret',
  'config set webshop/colour blue',
  'drain web --id a',
  'drain web --id a --undo',
  'policy web --warm-up 30s',
  'config delete web/password',
  'route web --remove',
])
  await cluster.must(command);

async function history(args: string): Promise<string[]> {
  const rows = (await cluster.must(`history ${args}`)).trim().split('\n').slice(1);
  return rows.map((row) => row.split(/ {2,}/).slice(1, 4).join(' | '));
}

const timeline = [
  '- | route removed | anonymous',
  '- | setting web/password deleted | anonymous',
  '- | warm-up policy changed: 30s | anonymous',
  'a | drain ended | anonymous',
  'a | updated, drained | anonymous',
  '- | setting web/password changed | anonymous',
  '- | route changed: v1=100 | anonymous',
  'a | registered | anonymous',
];

it('shows instances, routes, policies, drains and settings in one order', async () => {
  expect(await history('web')).toEqual(timeline);
  expect(await history('web --id a')).toContain('a | route changed | anonymous');
  expect(await cluster.must('history --wide')).toContain('webshop/colour');
});

it('pages through all of it', async () => {
  const client = cluster.client();
  const revisions: number[] = [];
  let beforeRevision = 0;
  do {
    const page = await client.history({ service: 'web', timeline: true, limit: 3, beforeRevision });
    revisions.push(...[...page.changes, ...(page.serviceChanges ?? [])].map(({ revision }) => revision));
    beforeRevision = page.nextBeforeRevision;
  } while (beforeRevision > 0);
  expect([revisions.length, new Set(revisions).size]).toEqual([timeline.length, timeline.length]);
});

it('keeps the JSON of released scripts, unless it is asked for the timeline', async () => {
  const json = async (flags: string): Promise<unknown> =>
    JSON.parse(await cluster.must(`history web -o json --limit 1 ${flags}`));
  expect(await json('')).toMatchObject({ changes: [{ kind: 'updated', aspect: 'route' }] });
  expect(await json('--timeline')).toMatchObject({ changes: [], serviceChanges: [{ kind: 'route', removed: true }] });
});

it('counts no route change as a flap', async () => {
  await cluster.must('register cart --id a --version-label v1 --endpoint main=http://127.0.0.1:81 --persistent');
  for (const percent of [10, 20, 30, 40, 50]) await cluster.must(`route cart v1=${percent}`);
  expect(await cluster.must('top --once -o json')).not.toContain('cart');
});
