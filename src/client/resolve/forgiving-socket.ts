import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import type * as Undici from 'undici';
import { retryLimits } from '../../domain/balance/retries.ts';
import type { Clock } from '../../base/clock.ts';

/** The size limit for response headers. Matches the gateway's limit for request headers. */
export const answerHeadBytesMax: number = 32 * 1024;
/** How long to keep reading from a connection after a write error. */
const readOnMs = 1_000;
const lengthLine = /\r\ncontent-length:[ \t]*(\d+)[ \t]*(?=\r\n|$)/gi;
const twoLengths = /\ncontent-length:.*\ncontent-length:/is;

/** The response head parser of each connection. */
const heads = new WeakMap<object, ResponseHead>();

// Undici reuses connections, and only this event signals the start of the next request.
subscribe('undici:client:sendHeaders', (message) =>
  heads.get((message as { readonly socket: Socket }).socket)?.expect(),
);

/** Creates an agent with a short connect timeout and lenient sockets (see `forgive`). */
export function forgivingAgent(
  undici: Pick<typeof Undici, 'Agent' | 'buildConnector'>,
  clock: Clock,
  options: Undici.Agent.Options = {},
): Undici.Agent {
  const connect = undici.buildConnector({ timeout: retryLimits.connectMsMax, allowH2: false });
  return new undici.Agent({
    connect: (wish, connected) =>
      connect(wish, (...result) => {
        const [error, socket] = result;
        if (error === null) forgive(socket, clock);
        connected(...result);
      }),
    maxHeaderSize: answerHeadBytesMax,
    ...options,
  });
}

/**
 * Accepts responses that HTTP allows but the client libraries reject:
 *
 * - a response that arrives before the request is fully sent, followed by a close (RFC 9112, 9.5);
 * - an unsolicited "100 Continue" (RFC 9110, 15.2);
 * - the same Content-Length twice (RFC 9110, 8.6).
 *
 * Call it before the first call on the connection.
 */
export function forgive(socket: Socket, clock: Clock): void {
  const head = new ResponseHead();
  heads.set(socket, head);
  const push = socket.push.bind(socket);
  socket.push = (chunk: Buffer | null) => {
    const bytes = head.take(chunk);
    // With nothing to deliver yet, keep the socket reading.
    return bytes === undefined || push(bytes);
  };
  const write = socket._write.bind(socket);
  const writeAll = socket._writev?.bind(socket);
  type Written = (error?: Error | null) => void;
  const later =
    (written: Written): Written =>
    (error) => {
      if (error === undefined || error === null) return written();
      // Delay the error, which would destroy the connection before the response is read.
      const timer = clock.setTimer(readOnMs, () => written(error));
      socket.once('close', () => timer.cancel());
    };
  socket._write = (chunk, encoding, written) => write(chunk, encoding, later(written));
  if (writeAll !== undefined) socket._writev = (chunks, written) => writeAll(chunks, later(written));
}

/** Normalises the head of each response on one connection. */
class ResponseHead {
  #isDue = true;
  #kept: Buffer | undefined;

  expect(): void {
    this.#isDue = true;
  }

  /** Returns the bytes to deliver; undefined: none yet. */
  take(chunk: Buffer | null): Buffer | null | undefined {
    if (!this.#isDue || chunk === null) return chunk;
    let bytes = this.#kept === undefined ? chunk : Buffer.concat([this.#kept, chunk]);
    this.#kept = undefined;
    for (;;) {
      const end = bytes.indexOf('\r\n\r\n');
      const isPart = end === -1 && 'HTTP/'.startsWith(bytes.toString('latin1', 0, 5)) && !bytes.includes('\n\n');
      if (isPart && bytes.length < answerHeadBytesMax) {
        this.#kept = bytes;
        return undefined;
      }
      const head = bytes.toString('latin1', 0, Math.max(end, 0));
      // Drop all interim responses, as the gateway forwards none. 101 is final.
      if (!/^HTTP\/1\.\d 1(?!01)/.test(head)) {
        this.#isDue = false;
        const corrected = withOneLength(head);
        return corrected === head ? bytes : Buffer.concat([Buffer.from(corrected, 'latin1'), bytes.subarray(end)]);
      }
      bytes = bytes.subarray(end + 4);
      if (bytes.length === 0) return undefined;
    }
  }
}

function withOneLength(head: string): string {
  if (!twoLengths.test(head)) return head;
  const [first, ...others] = [...head.matchAll(lengthLine)].map(([, length]) => length);
  if (others.length === 0 || others.some((length) => length !== first)) return head;
  let isFirst = true;
  return head.replace(lengthLine, (line) => {
    const kept = isFirst ? line : '';
    isFirst = false;
    return kept;
  });
}
