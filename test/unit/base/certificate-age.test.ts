import { expect, it } from 'vitest';
import { expiryWarning } from '../../../src/base/security/certificate-age.ts';

it.each([
  [31, undefined],
  [29.5, 'expires on 1970-01-30'],
  [0, 'has expired'],
])('a certificate with %s days to go', (days, problem) => {
  expect(expiryWarning(days * 86_400_000, 0)?.problem).toBe(problem);
});
