import { expect, it } from 'vitest';
import { Attempts } from '../../../src/client/resolve/attempts.ts';
import type { PickedEndpoint, PickOptions } from '../../../src/client/resolve/resolver-types.ts';
import { RetryBudget } from '../../../src/domain/balance/retries.ts';

it.each([
  ['a', 'UND_ERR_CONNECT_TIMEOUT', 'a a'],
  ['a', 'CONNECT_TIMEOUT', 'a a'],
  ['a', 'ECONNREFUSED', 'a'],
  ['a', 'UND_ERR_HEADERS_TIMEOUT', 'a'],
  ['a b', 'CONNECT_TIMEOUT', 'a b'],
  ['a b c d', '503', 'a b c'],
])('with the instances "%s" and %s, a call tries "%s"', (ids, failure, expected) => {
  const endpoints = ids.split(' ').map((id) => ({ id }) as PickedEndpoint);
  const pick = (options?: PickOptions) => endpoints.find(({ id }) => !options?.except?.has(id)) as PickedEndpoint;
  const attempts = new Attempts({ endpoints, pick }, new RetryBudget());
  const tried = [attempts.next().id];
  while (attempts.takeRetry(failure)) tried.push(attempts.next().id);
  expect(tried.join(' ')).toBe(expected);
});
