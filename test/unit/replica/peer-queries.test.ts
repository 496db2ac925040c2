import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, started } from './cluster-helpers.ts';

it('a query reaches the handler on another member, and gets no response if there is none', async () => {
  const cluster = new MemoryCluster();
  const leader = await started(cluster);
  const [follower = '', silent = ''] = othersOf(cluster, leader);
  for (const id of [leader, follower]) {
    cluster.replica(id).onQuery('explain', async (from, question) => {
      if (question.length === 0) throw new RollcallError('NO_LEADER', 'not now');
      return Buffer.from(`${id} to ${from}: ${Buffer.from(question).toString()}`);
    });
  }
  const ask = async (to: string, question: string): Promise<string | undefined> => {
    const response = cluster.replica(follower).request(to, 'explain', Buffer.from(question));
    const bytes = await cluster.outcome(response);
    return bytes === undefined ? undefined : Buffer.from(bytes).toString();
  };
  expect(await ask(leader, 'why?')).toBe(`${leader} to ${follower}: why?`);
  expect(await ask(follower, 'why?')).toBe(`${follower} to ${follower}: why?`);
  expect(await ask(leader, '')).toBeUndefined();
  expect(await ask(silent, 'why?')).toBeUndefined();
  cluster.crash(must(leader, 'leader'));
  expect(await ask(leader, 'why?')).toBeUndefined();
  await cluster.stop();
});
