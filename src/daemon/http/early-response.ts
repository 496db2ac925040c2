import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.ts';

/** How long a client gets to notice that its connection is closing. */
const lingerMs = 10_000;

/** Limits on reading and discarding an unneeded request body before the response. */
const discardLimits = { bytesMax: 64 * 1024 * 1024, msMax: 2_000 } as const;

/**
 * Reads and drops the rest of a request, since many clients read a response only after their upload. The connection
 * then serves the next request. Beyond `discardLimits`, it ends after the response.
 */
export async function discardBody(early: EarlyResponse): Promise<void> {
  const { clock, request } = early;
  if (request.complete || request.destroyed) return;
  await new Promise<void>((resolve) => {
    let bytes = 0;
    const end = (): void => {
      timer.cancel();
      request.off('data', count).off('close', end);
      resolve();
    };
    const count = (part: Buffer): void => {
      bytes += part.length;
      if (bytes > discardLimits.bytesMax) end();
    };
    const timer = clock.setTimer(discardLimits.msMax, end);
    request.on('data', count).once('close', end).resume();
  });
  endConnectionAfter(early);
}

/**
 * Closes the connection after an early response, so that the caller need not finish its upload. Keeps reading until the
 * caller notices, because a TCP reset would discard the response.
 */
export function endConnectionAfter({ request, response, clock }: EarlyResponse): void {
  const { socket } = response;
  // Calls over HTTP/2 end by themselves.
  if (request.complete || request.httpVersionMajor !== 1 || socket === null) return;
  response.setHeader('connection', 'close');
  // Node calls this once the response is written.
  socket.destroySoon = () => {
    linger(socket, clock);
    request.resume();
  };
}

/** Ends a connection whose response is written. The caller must keep reading from it. */
export function linger(socket: Duplex, clock: Clock): void {
  if (socket.destroyed) return;
  const timer = clock.setTimer(lingerMs, () => socket.destroy());
  socket.once('close', () => timer.cancel()).end();
}

interface EarlyResponse {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly clock: Clock;
}
