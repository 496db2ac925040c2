import { readSync } from 'node:fs';
import type { OnReadOpts, Socket } from 'node:net';
import type { Clock } from '../base/clock.ts';
import { relayLimits } from './limits.ts';

/** Shared by all connections, since a read is copied at once. Node.js would allocate this much for each read. */
const received = Buffer.allocUnsafe(64 * 1024);

/** One of the two connections of a call. */
export class Leg {
  readonly stream: Socket;
  /** Monotonic: when it last got bytes to send. */
  writtenMs: number = Number.NEGATIVE_INFINITY;
  readonly #tcp: Socket;
  #isReset = false;

  /** @param tcp The connection below a TLS stream. */
  constructor(stream: Socket, tcp: Socket = stream) {
    this.stream = stream;
    this.#tcp = tcp;
  }

  /** Closes it at once. Unless it has had its regular end, the peer gets an error, and accepts no truncated data. */
  abort(): void {
    if (!this.stream.writableEnded && !this.stream.destroyed && !this.#tcp.destroyed) this.#tcp.resetAndDestroy();
    this.stream.destroy();
  }

  /** A peer may respond and close before it has read the request. The error would discard the unread response. */
  ignoreWriteErrors(): void {
    const socket = this.stream;
    const [write, writeAll] = [socket._write.bind(socket), socket._writev?.bind(socket)];
    const noting = (written: () => void) => (error?: NodeJS.ErrnoException | null) => {
      this.#isReset ||= error?.code === 'ECONNRESET';
      written();
    };
    socket._write = (chunk, encoding, written) => write(chunk, encoding, noting(written));
    if (writeAll !== undefined) socket._writev = (chunks, written) => writeAll(chunks, noting(written));
  }

  /** Call it at the end of the stream: Node.js reports a reset as a regular end if it arrives together with data. */
  wasReset(): boolean {
    try {
      // At the end of a stream, a read only fetches the socket's pending error.
      readSync((this.#tcp as Socket & { readonly _handle: { readonly fd: number } })._handle.fd, received, 0, 1, null);
    } catch (error) {
      this.#isReset ||= (error as NodeJS.ErrnoException).code === 'ECONNRESET';
    }
    return this.#isReset;
  }
}

/**
 * Connects to the program, and copies bytes in both directions. Each side may end its half alone, and gets what the
 * other sent before it closed. A reset arrives as a reset.
 *
 * @returns Resolves once it is connected. If that fails, it resets the caller, and rejects.
 */
export async function splice(caller: Leg, dial: (onread: OnReadOpts) => Promise<Socket>, clock: Clock): Promise<void> {
  const callback = (length: number): boolean => {
    caller.writtenMs = clock.monotonicMs();
    return !caller.stream.writable || caller.stream.write(Buffer.from(received.subarray(0, length)));
  };
  const socket = await dial({ buffer: received, callback }).catch((error: unknown) => {
    caller.abort();
    throw error;
  });
  const program = new Leg(socket);
  if (caller.stream.destroyed) return program.abort();
  program.ignoreWriteErrors();
  const linger = (): void => void caller.stream.setTimeout(relayLimits.lingerMs, () => caller.abort());
  // A stream that has ended without a byte says so to nobody who listens later.
  if (caller.stream.readableEnded) socket.end();
  caller.stream.pipe(socket, { end: false });
  caller.stream.on('data', () => (program.writtenMs = clock.monotonicMs())).on('drain', () => socket.resume());
  passEnd(caller, program, clock);
  passEnd(program, caller, clock);
  socket.once('end', () => caller.stream.once('finish', linger));
  socket.once('close', () => {
    // Discarding the rest of the request lets the response arrive.
    caller.stream.unpipe(socket).resume();
    linger();
  });
  caller.stream.once('close', () => socket.resume().writableEnded && socket.destroySoon());
}

/** Ends the sending half of `to` in the way in which `from` has ended. */
function passEnd(from: Leg, to: Leg, clock: Clock): void {
  from.stream.once('end', () => (from.wasReset() ? from.stream.destroy() : to.stream.end()));
  from.stream.once('close', () => {
    if (!to.stream.writable) return;
    // A reset discards what is still in flight, such as an early response.
    const isBusy = to.stream.writableLength > 0 || clock.monotonicMs() - to.writtenMs < relayLimits.resetDelayMs;
    if (isBusy) to.stream.write('', () => clock.setTimer(relayLimits.resetDelayMs, () => to.abort()));
    else to.abort();
  });
}
