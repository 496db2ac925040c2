import type { IncomingMessage } from 'node:http';
import { fromBinary, toJsonString } from '@bufbuild/protobuf';
import { expect, it, vi } from 'vitest';
import { SharedQuota } from '../../../src/domain/limits/shared-quota.ts';
import { TimeSlices } from '../../../src/base/time-slices.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { fileDescriptors as files } from '../../../src/frontends/grpc/file-descriptors.ts';
import { apiTypesOf, messageNamed } from '../../../src/frontends/http/api-types.ts';
import { JsonApi } from '../../../src/frontends/http/json-api.ts';
import { jsonText } from '../../../src/frontends/http/json-pieces.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const instances = Array.from({ length: 200 }, (_, i) => ({ spec: { id: `${i}`, metadata: { a: 'é"'.repeat(300) } } }));
const bytes = rollcall.v1.DiscoverResponse.encode({ header: { revision: 3 }, instances, firstRevision: 2 }).finish();
const slices = new TimeSlices(new ManualClock());

it.each([true, false])(
  'a large message gives the same JSON in steps, with defaults: %s',
  async (alwaysEmitImplicit) => {
    const type = messageNamed('DiscoverResponse', apiTypesOf(files()));
    const run = vi.spyOn(slices, 'run');
    const options = { alwaysEmitImplicit };
    expect(await jsonText(type, bytes, options, slices)).toBe(toJsonString(type, fromBinary(type, bytes), options));
    expect(run.mock.calls.length).toBeGreaterThan(10);
  },
);

it('a large response counts against the quota until it is closed', async () => {
  const quota = new SharedQuota(bytes.length);
  const api = new JsonApi({
    call: async () => bytes,
    hold: async (_, size) => quota.acquire('a', () => undefined, size),
    files,
    slices,
  });
  const get = () => api.respond({ method: 'GET', url: '/api/v1/registry/discover?service=web' } as IncomingMessage);
  const first = await get();
  expect([first.status, (await get()).status]).toEqual([200, 429]);
  first.onClosed?.();
  expect((await get()).status).toBe(200);
});
