import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../base/clock.ts';
import { Problem } from '../problem.ts';

/** Limits for request bodies that the gateway buffers. */
export const bodyLimits = { bytesMax: 1024 * 1024, msMax: 10_000 } as const;

/** The whole body. Rejects with Problem if it is too large or too slow, or if the caller disconnects. */
export function readBody(request: IncomingMessage, clock: Clock): Promise<Buffer> {
  const { bytesMax, msMax } = bodyLimits;
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const deny = (status: number, problem: string): void => {
      timer.cancel();
      request.off('data', take).pause();
      reject(new Problem(status, problem));
    };
    const take = (chunk: Buffer): void => {
      bytes += chunk.length;
      if (bytes > bytesMax) deny(413, `the body has more than ${bytesMax} bytes; /SERVICE/path takes any length`);
      else chunks.push(chunk);
    };
    const timer = clock.setTimer(msMax, () => deny(408, `the body did not arrive within ${msMax} ms`));
    request.on('data', take);
    request.once('end', () => {
      timer.cancel();
      resolve(Buffer.concat(chunks));
    });
    request.once('error', () => deny(400, 'the caller left before the end of the body'));
  });
}

/** @throws Problem 400 for invalid UTF-8 */
export function bodyText(body: Buffer): string {
  if (!isUtf8(body)) throw new Problem(400, 'the body is not in UTF-8');
  return body.toString('utf8');
}
