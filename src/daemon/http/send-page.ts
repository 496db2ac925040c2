import type { ServerResponse } from 'node:http';
import { type Clock, nextTurn } from '../../base/clock.ts';
import type { Page } from './routes.ts';

/**
 * Sends a response as fast as its client reads. Resolves when it is sent, or the connection is closed. Rejects if the
 * body fails; before its first piece, nothing is sent.
 *
 * @param stallMs The socket times out if the client reads nothing for this long.
 */
export async function sendPage(page: Page, response: ServerResponse, clock: Clock, stallMs: number): Promise<void> {
  const { body, onClosed } = page;
  const { socket } = response.req;
  try {
    if (typeof body === 'string' || body instanceof Uint8Array) {
      const bytes = typeof body === 'string' ? Buffer.from(body) : body;
      writeHead(page, response, { 'Content-Length': bytes.length });
      response.end(bytes);
    } else {
      if (response.req.method === 'HEAD') await body[Symbol.asyncIterator]().return?.();
      else await sendPieces({ ...page, body }, response, clock, stallMs);
      if (!response.headersSent) writeHead(page, response);
      if (!socket.destroyed) response.end();
    }
    socket.setTimeout(stallMs);
    if (onClosed !== undefined && !response.writableFinished) await eventOrClose(response, 'finish');
  } finally {
    onClosed?.();
  }
}

async function sendPieces(
  page: Page & { readonly body: AsyncIterable<string> },
  response: ServerResponse,
  clock: Clock,
  stallMs: number,
): Promise<void> {
  const { socket } = response.req;
  for await (const piece of page.body) {
    if (socket.destroyed) return;
    if (!response.headersSent) writeHead(page, response);
    if (response.write(piece)) continue;
    socket.setTimeout(stallMs);
    await eventOrClose(response, 'drain');
    if (socket.destroyed) return;
    socket.setTimeout(0);
    // A fast reader drains the socket within the same turn, which would keep all other requests waiting.
    await nextTurn(clock);
  }
}

function writeHead({ contentType, headers, status }: Page, response: ServerResponse, length: object = {}): void {
  response.writeHead(status, {
    'Content-Type': contentType,
    ...length,
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
    ...headers,
  });
}

/** Listens to the socket, since the response to a pipelined request gets no `close` while it is queued. */
function eventOrClose(response: ServerResponse, event: 'drain' | 'finish'): Promise<void> {
  const { socket } = response.req;
  if (socket.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    const done = (): void => {
      response.off(event, done);
      socket.off('close', done);
      resolve();
    };
    response.on(event, done);
    socket.on('close', done);
  });
}
