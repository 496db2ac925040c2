import type { IncomingMessage } from 'node:http';
import { expect, it, vi } from 'vitest';
import type { Reason } from '../../../src/domain/errors.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { fileDescriptors } from '../../../src/frontends/grpc/file-descriptors.ts';
import { EventStreams } from '../../../src/frontends/http/event-streams.ts';
import { JsonFrontEnd, type JsonFrontEndOptions } from '../../../src/frontends/http/json-front-end.ts';
import type { Page } from '../../../src/daemon/http/routes.ts';
import { textOf } from '../../kit/doubles/consul-cluster.ts';
import { SmallQuotas } from '../../kit/doubles/small-quotas.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

function watched(reason: Reason, accept: string): Promise<Page> {
  const assertServing = (): never => {
    throw new RollcallError(reason, 'because', reason === 'OVERLOADED' ? { retryAfterMs: 5_000 } : {});
  };
  const options = { assertServing, files: fileDescriptors, quotas: new Quotas() };
  const front = new JsonFrontEnd(options as unknown as JsonFrontEndOptions);
  return front.watch({ url: '/?service=web', headers: { accept } } as unknown as IncomingMessage);
}

it.each([
  ['NOT_SERVING', 503, 1_000],
  ['OVERLOADED', 429, 5_000],
] as const)('an EventSource rejected with %s is told to reconnect', async (reason, status, retryMs) => {
  const page = await watched(reason, 'text/event-stream');
  expect(page).toMatchObject({ status: 200, headers: { 'X-Accel-Buffering': 'no' } });
  expect(page.body).toMatch(new RegExp(`^retry: ${retryMs}\nevent: end\ndata: .*"status":${status}.*\n\n$`));
  expect((await watched(reason, '*/*')).status).toBe(status);
});

it('an EventSource without permission gets a final 403', async () => {
  expect((await watched('PERMISSION_DENIED', 'text/event-stream')).status).toBe(403);
});

it('a stream closes with an end event if it is evicted or its source fails', async () => {
  const onError = vi.fn<(...values: unknown[]) => void>();
  const streams = new EventStreams({
    access: { endOf: () => undefined },
    clock: new ManualClock(),
    callerOf: async ({ url = '' }) => ({ actor: url, origin: '' }),
    assertServing: () => undefined,
    quotas: new SmallQuotas(2),
    onError,
  });
  const source = { take: () => Promise.reject(new Error('bug')), close: () => undefined };
  const open = (url: string): Promise<Page> => streams.page({ url, socket: {} } as IncomingMessage, () => source);
  const [oldest] = [await open('large'), await open('large')];
  await expect(open('large')).rejects.toThrow('the maximum');
  const other = await open('small');
  expect(await textOf(oldest)).toMatch(/^event: end\n.*"status":429/);
  expect(await textOf(other)).toMatch(/^event: end\n.*"status":500/);
  expect(onError).toHaveBeenCalledExactlyOnceWith(new Error('bug'));
});
