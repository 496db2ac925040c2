import type { LookupAddress } from 'node:dns';
import { expect, it } from 'vitest';
import { SharedLookups } from '../../../src/core/transport/shared-lookups.ts';

type Answer = (error: NodeJS.ErrnoException | null, found: LookupAddress[]) => void;

it('shares one lookup among concurrent callers, in the format each requested, without caching', () => {
  const asked: { readonly host: string; readonly answer: Answer }[] = [];
  const lookups = new SharedLookups((host, respond) => asked.push({ host, answer: respond }));
  const heard: unknown[][] = [];
  const hear = (...response: unknown[]): void => void heard.push(response);
  lookups.lookup('one', { all: true }, hear);
  lookups.lookup('one', {}, hear);
  lookups.lookup('two', {}, hear);
  expect(asked.map(({ host }) => host)).toEqual(['one', 'two']);
  const found = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 },
  ];
  asked[0]?.answer(null, found);
  expect(heard).toEqual([
    [null, found],
    [null, '::1', 6],
  ]);
  const missing = new Error('ENOTFOUND');
  asked[1]?.answer(missing, []);
  expect(heard[2]?.[0]).toBe(missing);
  lookups.lookup('one', {}, hear);
  expect(asked.map(({ host }) => host)).toEqual(['one', 'two', 'one']);
});

it('limits concurrent lookups and queues the rest', () => {
  const asked: { readonly host: string; readonly answer: Answer }[] = [];
  const lookups = new SharedLookups((host, respond) => asked.push({ host, answer: respond }), 2);
  const heard: string[] = [];
  for (const host of ['one', 'two', 'three', 'four', 'three']) lookups.find(host, () => heard.push(host));
  expect(asked.map(({ host }) => host)).toEqual(['one', 'two']);
  for (let i = 0; i < 4; i += 1) asked[i]?.answer(null, []);
  expect(asked.map(({ host }) => host)).toEqual(['one', 'two', 'three', 'four']);
  expect(heard).toEqual(['one', 'two', 'three', 'three', 'four']);
});

it('uses the system resolver by default', async () => {
  const lookups = new SharedLookups();
  const found = await new Promise((resolve) =>
    lookups.lookup('127.0.0.1', { all: true }, (_error, all) => resolve(all)),
  );
  expect(found).toEqual([{ address: '127.0.0.1', family: 4 }]);
});
