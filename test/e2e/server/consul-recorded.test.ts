// Replays calls whose responses from a real Consul server are in test/e2e/consul/recorded.
import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { play, type RecordedCall } from '../../kit/processes/recorded-calls.ts';
import { Comparison } from '../../kit/processes/recorded-differences.ts';
import { devDocument, type RollcallProcess, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { wanted } from './consul-differences.ts';

const directory = new URL('../consul/recorded/', import.meta.url);
/** One for each file: each was recorded by a server of its own. */
const comparisons: Comparison[] = [];
let dev: RollcallProcess;
let url: string;

beforeAll(async () => {
  ({ process: dev } = await startDev());
  const { web } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { web: string };
  url = `http://${web}`;
});

afterAll(() => dev.kill());

it.each(readdirSync(directory))('responds like Consul: %s', async (file) => {
  const calls = JSON.parse(readFileSync(new URL(file, directory), 'utf8')) as readonly RecordedCall[];
  const responses = await play(url, calls);
  const comparison = new Comparison(wanted);
  comparisons.push(comparison);
  expect(calls.flatMap((call, i) => comparison.differences(call, responses[i] ?? { status: 0 }))).toEqual([]);
});

it('has no unused entry in the list of intended differences', () => {
  expect(wanted.filter((each) => comparisons.every(({ unused }) => unused.includes(each)))).toEqual([]);
});
