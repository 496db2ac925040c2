import { expect, it } from 'vitest';
import { detailedDigests } from '../../../src/client/tracing/call-digests.ts';
import { CallMeter } from '../../../src/client/tracing/call-meter.ts';
import { bucketOf } from '../../../src/domain/latency.ts';

it('reports the long pauses of this cluster, also without a call', () => {
  const meter = new CallMeter();
  meter.paused(49, 'v1', 'web-1');
  meter.paused(300, 'v1', 'web-1');
  meter.paused(300, 'v1', 'eu/web-1');
  expect(detailedDigests([{ name: { namespace: '', service: 'web' }, versions: meter.take() }])).toMatchObject({
    digests: [{ calls: 0, pauses: { first: bucketOf(300_000), counts: [1] } }],
    instances: [],
  });
});
