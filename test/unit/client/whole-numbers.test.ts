import { expect, it } from 'vitest';
import { withWholeNumbers } from '../../../src/client/input-checks.ts';

it.each([
  [{ weight: -1 }, 'is -1, must be a whole number that is not negative'],
  [{ port: 1.5 }, 'is 1.5, must be a whole number that is not negative'],
  [{ weight: 2 ** 32 }, 'must be smaller'],
  [{ leaseId: 2 ** 53 }, 'must be smaller'],
])('rejects %j without suggesting a range that members reject', (message, text) => {
  expect(() => withWholeNumbers(message)).toThrow(text);
});

it('accepts every number that its field can hold', () => {
  const message = { port: 0, weight: 2 ** 32 - 1, leaseId: 2 ** 53 - 1 };
  expect(withWholeNumbers(message)).toBe(message);
});
