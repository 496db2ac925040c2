import { once } from 'node:events';
import { type IncomingMessage, request, type RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import type { CallRequest } from './caller.ts';

/** One HTTP call without retries. Rejects unless the status is 200. */
export async function httpCall(options: RequestOptions, { headers, method, timeoutMs }: CallRequest): Promise<void> {
  const call = request({ host: '127.0.0.1', method, headers, timeout: timeoutMs, ...options });
  call.on('timeout', () => call.destroy(new Error('timeout'))).on('error', () => undefined);
  const [response] = (await once(call.end(), 'response')) as [IncomingMessage];
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}: ${body}`);
}
