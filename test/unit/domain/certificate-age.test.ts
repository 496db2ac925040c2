import { expect, it } from 'vitest';
import { expiryWarning } from '../../../src/domain/security/certificate-age.ts';

const dayMs = 86_400_000;

it.each([
  [31, undefined],
  [29.5, 'expires on 1970-01-30'],
  [0, 'has expired'],
])('gives the expiry warning for a certificate with %s days left', (days, problem) => {
  expect(expiryWarning({ validFromMs: 0, expiresMs: days * dayMs }, 0)?.problem).toBe(problem);
});

it.each([
  [7, 7, false],
  [7, 2, false],
  [7, 1.7, true],
  [90, 29, false],
  [90, 22, true],
  [365, 31, false],
  [365, 29, true],
])('a certificate valid for %s days with %s left is due for renewal: %s', (lifetime, left, isDue) => {
  const validity = { validFromMs: dayMs, expiresMs: (1 + lifetime) * dayMs };
  expect(expiryWarning(validity, validity.expiresMs - left * dayMs) !== undefined).toBe(isDue);
});
