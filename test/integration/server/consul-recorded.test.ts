// Replays calls whose responses from a real Consul server are in test/integration/consul/recorded.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { planMember } from '../../kit/cluster/member-plan.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { play, type RecordedCall } from '../../kit/processes/recorded-calls.ts';
import { Comparison } from '../../kit/processes/recorded-differences.ts';
import { wanted } from './consul-differences.ts';

const directory = new URL('../consul/recorded/', import.meta.url);
/** One for each file: each was recorded by a server of its own. */
const comparisons: Comparison[] = [];
// The recordings name the node.
const cluster = await startCluster({ members: [await planMember('dev', true)] });

it.each(readdirSync(directory))('responds like Consul: %s', async (file) => {
  const calls = JSON.parse(readFileSync(new URL(file, directory), 'utf8')) as readonly RecordedCall[];
  const responses = await play(cluster.webOf(), calls);
  const comparison = new Comparison(wanted);
  comparisons.push(comparison);
  expect(calls.flatMap((call, i) => comparison.differences(call, responses[i] ?? { status: 0 }))).toEqual([]);
});

it('has no unused entry in the list of intended differences', () => {
  expect(wanted.filter((each) => comparisons.every(({ unused }) => unused.includes(each)))).toEqual([]);
});
