import { expect, it } from 'vitest';
import { checkArguments } from '../../../src/client/arguments.ts';

const check = (revision: number) => () => checkArguments.history('', { beforeRevision: String(revision) });

it('accepts a revision as a string, up to the largest exact number', () => {
  expect(check(Number.MAX_SAFE_INTEGER)).not.toThrow();
  expect(check(2 ** 53)).toThrow('a whole number');
});
