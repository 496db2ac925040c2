import { fstatSync } from 'node:fs';
import { Socket } from 'node:net';
import { isatty } from 'node:tty';
import { destination as fileDestination } from 'pino';
import type { Clock } from '../../base/clock.ts';

export interface LogDestination {
  /** Writes one line, including its newline. Never blocks on a pipe or disk: overflow is dropped and counted. */
  write(line: string): void;
  readonly droppedLines: number;
  /** Resolves once flushed, or after `graceMs`, so that a stalled reader cannot keep the process alive. */
  close(graceMs: number): Promise<void>;
}

/** Limit on buffered log output. */
export const logBufferBytesMax: number = 4 * 1024 * 1024;

/**
 * The destination for one of the process's own descriptors. Pipes and sockets are written by libuv's event loop and not
 * by its threads: a thread that is stuck in a full pipe would hold up the exit of the process. Files have no reader
 * that could stop. A terminal is written at once, as every program does.
 *
 * @param descriptor A terminal must be 1 or 2.
 */
export function openLogDestination(descriptor: number, clock: Clock): LogDestination {
  const status = fstatSync(descriptor);
  if (status.isFIFO() || status.isSocket()) return new PipeDestination(descriptor, clock);
  if (!isatty(descriptor)) return new FileDestination(descriptor, clock);
  return new TerminalDestination(descriptor === 1 ? process.stdout : process.stderr);
}

class PipeDestination implements LogDestination {
  readonly #socket: Socket;
  readonly #clock: Clock;
  #dropped = 0;
  #broken = false;
  #isGathering = false;

  constructor(descriptor: number, clock: Clock) {
    this.#clock = clock;
    this.#socket = new Socket({ fd: descriptor, readable: false, writable: true });
    this.#socket.unref();
    // If the reader is gone, the member continues without logging.
    this.#socket.on('error', () => (this.#broken = true));
  }

  get droppedLines(): number {
    return this.#dropped;
  }

  write(line: string): void {
    if (this.#broken || this.#socket.writableLength + line.length > logBufferBytesMax) {
      this.#dropped += 1;
      return;
    }
    this.#gather();
    this.#socket.write(line);
  }

  /** Batches the lines of one event loop turn: a write costs more than formatting a line. */
  #gather(): void {
    if (this.#isGathering) return;
    this.#isGathering = true;
    this.#socket.cork();
    this.#clock.nextTurn(() => {
      this.#isGathering = false;
      this.#socket.uncork();
    });
  }

  close(graceMs: number): Promise<void> {
    if (this.#broken) return Promise.resolve();
    return within(this.#clock, graceMs, (done) => {
      this.#socket.on('error', done);
      this.#socket.write('', done);
      this.#socket.uncork();
    });
  }
}

class FileDestination implements LogDestination {
  readonly #file: ReturnType<typeof fileDestination>;
  readonly #clock: Clock;
  #dropped = 0;
  #isWriting = false;

  constructor(descriptor: number, clock: Clock) {
    this.#clock = clock;
    this.#file = fileDestination({ dest: descriptor, sync: false, maxLength: logBufferBytesMax });
    this.#file.on('drop', () => (this.#dropped += 1));
    this.#file.on('drain', () => (this.#isWriting = false));
    // Typically a full disk. The storage layer detects that separately.
    this.#file.on('error', () => {
      this.#dropped += 1;
      this.#isWriting = false;
    });
  }

  get droppedLines(): number {
    return this.#dropped;
  }

  write(line: string): void {
    this.#isWriting = true;
    this.#file.write(line);
  }

  close(graceMs: number): Promise<void> {
    if (!this.#isWriting) return Promise.resolve();
    // `flush` does not wait without a minimum length, and pino flushes at exit only on the main thread.
    return within(this.#clock, graceMs, (done) => this.#file.once('drain', done).once('error', done));
  }
}

class TerminalDestination implements LogDestination {
  readonly #terminal: NodeJS.WriteStream;
  readonly droppedLines = 0;

  constructor(terminal: NodeJS.WriteStream) {
    this.#terminal = terminal;
  }

  write(line: string): void {
    this.#terminal.write(line);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function within(clock: Clock, graceMs: number, start: (done: () => void) => void): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.setTimer(graceMs, resolve);
    start(() => {
      timer.cancel();
      resolve();
    });
  });
}
