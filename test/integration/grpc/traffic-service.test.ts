import { afterEach, beforeEach, expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { clusterOfDouble } from '../../kit/doubles/replica-double.ts';
import { detailsOf, failureOf, Harness, type RawClient } from '../../kit/doubles/grpc-harness.ts';
import { sentFields } from '../../kit/doubles/sent-fields.ts';

const { v1 } = rollcall;
const timeout = v1.CheckFailure.CHECK_FAILURE_TIMEOUT;

let harness: Harness;
let client: RawClient;

beforeEach(async () => {
  harness = await Harness.start();
  client = harness.client();
});

afterEach(() => harness.stop());

const call = (method: string, request: { finish(): Uint8Array }): Promise<Buffer> =>
  client.unary(`/rollcall.v1.Traffic/${method}`, request.finish());

/** The expected response header for the current state. */
function header(): object {
  return { clusterId: clusterOfDouble, member: 'a', revision: harness.traffic.replica.driver.revision };
}

it('Resolve returns endpoints and counts', async () => {
  harness.traffic.register('web-1', { version: '1.2', locality: { zone: 'z1' }, weight: 7 });
  harness.traffic.register('web-2', { status: 4 });
  const response = v1.ResolveResponse.decode(await call('Resolve', v1.ResolveRequest.encode({ service: 'web' })));
  const endpoint = { name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 };
  expect(sentFields(response)).toEqual({
    header: header(),
    endpoints: [{ id: 'web-1', ...endpoint, weight: 7, zone: 'z1', version: '1.2', share: 1_000_000 }],
    known: true,
    registered: 2,
    callable: 1,
  });
});

it('Drain, Explain and Undrain report who drained an instance, and why', async () => {
  harness.traffic.register('web-1');
  harness.traffic.judge('web-1', timeout);
  harness.traffic.checks.push({ id: 'web-1', ageMs: 40, failure: timeout, refused: 'loopback address' });
  const wish = { service: 'web', selector: { id: 'web-1' }, reason: 'disk', ttlMs: 60_000 };
  const drained = v1.DrainResponse.decode(await call('Drain', v1.DrainRequest.encode(wish)));
  expect(sentFields(drained)).toEqual({ header: header(), instances: 1 });
  const bytes = await call('Explain', v1.ExplainRequest.encode({ service: 'web' }));
  const { drains, instances, ...rest } = sentFields(v1.ExplainResponse.decode(bytes)) as {
    drains: unknown;
    instances: unknown;
  };
  expect(rest).toEqual({ header: header(), known: true });
  const drain = { selector: { id: 'web-1' }, reason: 'disk', identity: 'anonymous' };
  expect(drains).toMatchObject([drain]);
  expect(instances).toMatchObject([
    {
      instance: { spec: { id: 'web-1' }, condition: { failure: timeout, drain } },
      checks: [{ member: 'a', ageMs: 40, failure: timeout, refused: 'loopback address' }],
    },
  ]);
  const undrain = v1.UndrainRequest.encode({ service: 'web', selector: { id: 'web-1' } });
  expect(v1.UndrainResponse.decode(await call('Undrain', undrain))).toMatchObject({ existed: true });
});

it('ListWatchers returns watchers with their acknowledged revisions, and unresponsive members', async () => {
  const { hub } = harness.traffic.replica;
  const stream = hub.open({ send: () => true }, { identity: 'cert:cart', origin: '10.0.0.7:999' });
  harness.traffic.register('web-1');
  hub.applied(harness.traffic.replica.driver.takeTurn());
  const scope = { namespace: 'default', service: 'web', servicePrefix: '' };
  const plain = { once: false, progressIntervalMs: 0, linearizable: false, resumeRevision: 1 };
  stream.create({ watchId: 1, ...scope, ...plain, matcher: { key: '', matches: () => true } });
  const response = await call('ListWatchers', v1.ListWatchersRequest.encode({ service: 'web' }));
  expect(sentFields(v1.ListWatchersResponse.decode(response))).toEqual({
    header: header(),
    watchers: [{ member: 'a', identity: 'cert:cart', origin: '10.0.0.7:999', acknowledgedRevision: 1 }],
    silentMembers: ['b', 'c'],
  });
});

it('ReportHealth returns the time until the next report is due', async () => {
  const key = { namespace: 'shop', service: 'web', id: 'web-1' };
  const response = await call('ReportHealth', v1.ReportHealthRequest.encode({ key, failing: true, incarnation: 3 }));
  expect(v1.ReportHealthResponse.decode(response).ttlMs).toBe(30_000);
  expect(harness.traffic.reports).toEqual([{ name: key, failing: true, incarnation: 3 }]);
});

it('an invalid request is rejected with the field name', async () => {
  const error = await failureOf(call('Drain', v1.DrainRequest.encode({ service: 'web' })));
  expect(detailsOf(error).badRequest?.fieldViolations).toMatchObject([{ field: 'selector' }]);
});
