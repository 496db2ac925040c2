import type { IncomingMessage } from 'node:http';
import { expect, it } from 'vitest';
import type { Reason } from '../../../src/base/errors.ts';
import { RollcallError } from '../../../src/base/errors.ts';
import { fileDescriptors } from '../../../src/grpc/file-descriptors.ts';
import { JsonFront, type JsonFrontOptions } from '../../../src/http/json-front.ts';
import type { Page } from '../../../src/http/routes.ts';

function watched(reason: Reason, accept: string): Promise<Page> {
  const assertServing = (): never => {
    throw new RollcallError(reason, 'because', reason === 'OVERLOADED' ? { retryAfterMs: 5_000 } : {});
  };
  const front = new JsonFront({ assertServing, files: fileDescriptors } as unknown as JsonFrontOptions);
  return front.watch({ url: '/?service=web', headers: { accept } } as unknown as IncomingMessage);
}

it.each([
  ['NOT_SERVING', 503, 1_000],
  ['OVERLOADED', 429, 5_000],
] as const)('an EventSource that is refused for %s comes back', async (reason, status, retryMs) => {
  const page = await watched(reason, 'text/event-stream');
  expect(page).toMatchObject({ status: 200, headers: { 'X-Accel-Buffering': 'no' } });
  expect(page.body).toMatch(new RegExp(`^retry: ${retryMs}\nevent: end\ndata: .*"status":${status}.*\n\n$`));
  expect((await watched(reason, '*/*')).status).toBe(status);
});

it('an EventSource without the right to a stream gives up', async () => {
  expect((await watched('PERMISSION_DENIED', 'text/event-stream')).status).toBe(403);
});
