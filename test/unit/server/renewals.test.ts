import { expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import type { Renewed } from '../../../src/registry/auth/company-login.ts';
import { Renewals } from '../../../src/server/login/renewals.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('remembers 1,000 renewals for 30 s, and still makes further ones', async () => {
  const clock = new ManualClock();
  const sent: string[] = [];
  const renewals = new Renewals({
    clock,
    loginMs: 3_600_000,
    renew: (renewal) => {
      sent.push(renewal);
      return Promise.resolve({ login: { renewal: `${renewal}+`, validMs: 900_000 }, problem: '' } as Renewed);
    },
    lateError: () => new RollcallError('LOGIN_UNAVAILABLE', 'late'),
  });
  const renew = (number: number) => renewals.renew(String(number), () => false);
  for (let number = 1; number <= 1_001; number++) await renew(number);
  sent.length = 0;
  await Promise.all([renew(1_000), renew(1_001)]);
  expect(sent).toEqual(['1001']);
  clock.advance(30_000);
  await renew(1_000);
  expect(sent).toEqual(['1001', '1000']);
});
