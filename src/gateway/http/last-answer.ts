import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '../../base/clock.ts';

/** How long a caller may take to notice that its connection ends. */
const lingerMs = 10_000;

/**
 * Ends the connection behind an answer that comes before the end of its call, so that the caller need not send the
 * rest. Until the caller has noticed, the rest is read: TCP would take the answer back otherwise.
 */
export function endConnectionAfter({ request, response, clock }: LastAnswer): void {
  const { socket } = response;
  // Calls over HTTP/2 end by themselves.
  if (request.complete || request.httpVersionMajor !== 1 || socket === null) return;
  response.setHeader('connection', 'close');
  // Node calls it when the answer is written.
  socket.destroySoon = () => {
    const timer = clock.setTimer(lingerMs, () => socket.destroy());
    socket.once('close', () => timer.cancel()).end();
    request.resume();
  };
}

interface LastAnswer {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly clock: Clock;
}
