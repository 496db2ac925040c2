import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { KeptResolvers } from '../../../src/client/resolve/kept-resolvers.ts';
import type { ServiceResolver } from '../../../src/client/resolve/service-resolver.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { countKept } from '../../kit/support/collect-garbage.ts';

it('keeps nothing of the calls that time out in an outage, and serves the one that still waits', async () => {
  let endOutage = (): void => undefined;
  const known = new Promise<void>((resolve) => (endOutage = resolve));
  const resolver = { service: 'pay', known: () => known } as ServiceResolver;
  const clock = new ManualClock();
  const resolvers = new KeptResolvers(() => resolver, clock, 1_000);
  const { signal } = new AbortController();
  const errors: WeakRef<Error>[] = [];
  for (let i = 0; i < 5; i++) {
    const call = resolvers.at('pay', signal).catch((error: Error) => errors.push(new WeakRef(error)));
    clock.advance(1_000);
    await call;
  }
  expect([errors.length, await countKept(errors), getEventListeners(signal, 'abort')]).toEqual([5, 0, []]);

  const last = resolvers.at('pay');
  endOutage();
  expect(await last).toBe(resolver);
});
