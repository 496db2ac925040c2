import type { IncomingMessage } from 'node:http';
import { expect, it } from 'vitest';
import { SharedQuota } from '../../../src/base/limits/shared-quota.ts';
import { TimeSlices } from '../../../src/base/time-slices.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { prometheusTargetsRoute } from '../../../src/frontends/http/prometheus-targets.ts';
import { ManualClock } from '../../kit/twins/manual-clock.ts';

it('more than 100,000 targets cause an error, so that Prometheus keeps its current list', async () => {
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  const instances = Array.from({ length: 10_000 }, () => ({ spec: { service: 'web', id: 'a', endpoints } }));
  const answerOf = async (pages: number, bytesMax = Infinity): Promise<unknown> => {
    let page = 0;
    const call = async (): Promise<Uint8Array> => {
      page += 1;
      return rollcall.v1.DiscoverResponse.encode({ instances, nextPageToken: page < pages ? 'more' : '' }).finish();
    };
    const hold = async () => new SharedQuota(bytesMax).acquire('a', () => undefined, 0);
    const slices = new TimeSlices(new ManualClock());
    return prometheusTargetsRoute({ call, hold, slices }).answer({ url: '/?service=web' } as IncomingMessage);
  };
  expect(await answerOf(10)).toMatchObject({ status: 200 });
  await expect(answerOf(1, 1_000)).rejects.toThrow('too many unread responses');
  await expect(answerOf(11)).rejects.toMatchObject({ reason: 'OVERLOADED' });
});
