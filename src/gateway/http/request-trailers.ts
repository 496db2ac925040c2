// Undici cannot send trailers, so the gateway replaces the bytes with which it ends a request.
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';

interface SentHead {
  readonly request: { readonly body: object | null; readonly contentLength: number | null };
  /** Without the framing header and the empty line. */
  readonly headers: string;
  readonly socket: Socket;
}

/** By the body that was given to Undici. */
const heads = new WeakMap<object, SentHead>();

subscribe('undici:client:sendHeaders', (message) => {
  const { body, contentLength } = (message as SentHead).request;
  if (typeof body === 'object' && body !== null && contentLength === null) heads.set(body, message as SentHead);
});

/** Call it as the last step of `body`. Does nothing if the request has a length, which leaves no place for them. */
export function sendTrailers(body: object, lines: string, isEmpty: boolean): void {
  const head = heads.get(body);
  if (head === undefined) return;
  const { headers, socket } = head;
  socket.write = (): boolean => {
    Reflect.deleteProperty(socket, 'write');
    // Undici holds the head back until the first byte of the body.
    return socket.write(`${isEmpty ? `${headers}transfer-encoding: chunked\r\n` : ''}\r\n0\r\n${lines}`, 'latin1');
  };
}
