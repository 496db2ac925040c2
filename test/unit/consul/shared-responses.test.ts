import { expect, it } from 'vitest';
import type { ServiceSet } from '../../../src/registry/routing/service-sets.ts';
import { SharedQuota } from '../../../src/domain/limits/shared-quota.ts';
import { ResponseWork } from '../../../src/frontends/consul/responses/response-work.ts';
import { TimeSlices } from '../../../src/base/time-slices.ts';
import { SharedResponses } from '../../../src/frontends/consul/responses/shared-responses.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('computes one response for equal queries of the same instances', async () => {
  const clock = new ManualClock();
  const shared = new SharedResponses(clock);
  const [before, after] = [{} as ServiceSet, {} as ServiceSet];
  let made = 0;
  const resources = { memory: new SharedQuota(1), slices: new TimeSlices(clock) };
  async function* compute(): AsyncGenerator<string> {
    yield `${(made += 1)}`;
  }
  const ask = async (key: string, set: ServiceSet): Promise<unknown> =>
    (await shared.of(key, set, new ResponseWork(resources, 'user'), compute).next()).value;
  expect(await Promise.all([ask('a', before), ask('a', before), ask('b', before)])).toEqual(['1', '1', '2']);
  expect(await ask('a', after)).toBe('3');
  clock.advance(500);
  expect(await ask('a', after)).toBe('3');
  clock.advance(1_000);
  expect(await ask('a', after)).toBe('4');
});
