import { expect, it } from 'vitest';
import type { ConfigBatch } from '../../../src/registry/api/config/config-types.ts';
import { encodeConfigBatch } from '../../../src/registry/api/methods/config.ts';
import { must } from '../../../src/base/assert.ts';
import { TimeSlices } from '../../../src/base/time-slices.ts';
import { fileDescriptors } from '../../../src/frontends/grpc/file-descriptors.ts';
import { apiTypesOf } from '../../../src/frontends/http/api-types.ts';
import { ConfigEvents } from '../../../src/frontends/http/config-events.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('a config stream builds the next batch only after the previous one is consumed', async () => {
  let made = 0;
  let isEnded = false;
  const clusterId = 'c'.repeat(32);
  async function* watch(): AsyncGenerator<ConfigBatch> {
    try {
      for (;;) {
        made += 1;
        const header = { revision: made, member: 'a', clusterId, consistency: 'stale', ageMs: 0 } as const;
        yield { kind: 'delta', header, toRevision: made, entries: [], more: made === 1 };
      }
    } finally {
      isEnded = true;
    }
  }
  let wake: () => void = () => undefined;
  const request = { namespace: 'default', prefix: '', resumeRevision: 0, clusterId: '' };
  const caller = { actor: 'anonymous', origin: '' };
  const types = apiTypesOf(fileDescriptors());
  const slices = new TimeSlices(new ManualClock());
  const events = new ConfigEvents(
    { config: { watch }, renderBatch: encodeConfigBatch, slices },
    types,
    request,
    caller,
    () => wake(),
  );
  const next = async (): Promise<string> => {
    const woken = new Promise<void>((resolve) => (wake = resolve));
    expect(await Promise.all([events.take(), events.take()])).toEqual(['', '']);
    await woken;
    return must(await events.take(), 'a batch');
  };
  expect(await next()).toMatch(/^data: .*"toRevision":"1".*\n\n$/);
  expect(made).toBe(1);
  expect(await next()).toMatch(new RegExp(`^id: 2-${clusterId}\ndata: .*\n\n$`));
  expect(made).toBe(2);
  events.close();
  await Promise.resolve();
  expect(isEnded).toBe(true);
});
