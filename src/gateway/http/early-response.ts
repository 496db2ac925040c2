import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '../../base/clock.ts';

/** How long a caller may take to notice that its connection ends. */
const lingerMs = 10_000;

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
    const timer = clock.setTimer(lingerMs, () => socket.destroy());
    socket.once('close', () => timer.cancel()).end();
    request.resume();
  };
}

interface EarlyResponse {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly clock: Clock;
}
