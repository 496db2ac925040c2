import { expect, it } from 'vitest';
import { recoveryMs } from '../../../src/domain/routing/fallback.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { Recoveries, recoveryStepMs } from '../../../src/registry/routing/recoveries.ts';
import { ServiceSets } from '../../../src/registry/routing/service-sets.ts';
import { RegistryDriver } from '../../kit/doubles/registry-driver.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('calls return from a fallback while nobody asks, and equally for all interfaces', () => {
  const [driver, clock, sets, listeners] = [
    new RegistryDriver(),
    new ManualClock(),
    new ServiceSets(),
    new Set<() => void>(),
  ];
  const recoveries = new Recoveries(
    {
      read: (query) => sets.of(driver.state, query),
      follow: (_, listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    },
    clock,
  );
  const query = { namespace: 'default', service: 'web', endpoint: '', protocol: '', matcher: matchAll };
  recoveries.progress(query, 1);
  driver.register('web', 'a');
  for (const listener of listeners) listener();
  clock.advance(recoveryStepMs + recoveryMs / 2);
  expect(recoveries.progress({ ...query, prefer: ['http'] }, 1)).toBeCloseTo(0.55);
  expect(recoveries.progress({ ...query, maybePortless: true }, 1)).toBeCloseTo(0.55);
  clock.advance(recoveryMs / 2);
  expect(recoveries.progress(query, 1)).toBe(1);
});
