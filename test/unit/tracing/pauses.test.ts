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

it('reports an open body once in each doubling of its age, until it ends', () => {
  const meter = new CallMeter();
  const open = (confirm = () => true) => meter.openBodies.add({ version: 'v1', startMs: 0, confirm });
  const at = (nowMs: number) => {
    meter.countOpenBodies(nowMs);
    const { digests } = detailedDigests([{ name: { namespace: '', service: 'web' }, versions: meter.take() }]);
    return digests?.[0]?.openBodies?.counts?.join() ?? '0';
  };
  const [close] = [open(), open(), open(() => false)];
  expect([800, 1_000, 1_500, 2_000].map(at)).toEqual(['0', '2', '0', '2']);
  close();
  expect([7_000, 12_000, 60_000, 600_000].map(at)).toEqual(['1', '0', '1', '0']);
});
