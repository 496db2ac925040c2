import { expect, it } from 'vitest';
import { detailedDigests } from '../../../src/client/tracing/call-digests.ts';
import { CallMeter } from '../../../src/client/tracing/call-meter.ts';
import { bucketOf } from '../../../src/domain/latency.ts';

it('reports the lasting bodies of this cluster, also without a call', () => {
  const meter = new CallMeter();
  meter.bodyEnded(49, 'v1', 'web-1', true);
  meter.bodyEnded(300, 'v1', 'web-1', false);
  meter.bodyEnded(300, 'v1', 'eu/web-1', true);
  expect(detailedDigests([{ name: { namespace: '', service: 'web' }, versions: meter.take() }])).toMatchObject({
    digests: [{ calls: 0, cancelledStreams: 1, bodies: { first: bucketOf(300_000), counts: [1] } }],
    instances: [],
  });
});
