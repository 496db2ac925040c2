import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { platform, tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';

const workersMax = 256;
/** A worker whose event loop is blocked for longer does not count. */
const responseMsMax = 2_000;
/** About the default time to live: after that, a blocked successor would let the instance expire. */
const silentRoundsMax = 5;
const messages = { query: '?', takeOver: '!', lost: 'X', holds: 'H', waits: 'W' } as const;
const silence = '';
type Question = (typeof messages)['query' | 'takeOver' | 'lost'];

export interface GroupWorker {
  /** Whether this worker is responsible for the registration. */
  holds(): boolean;
  takeOver(): void;
  /** Another worker has lost the instance, so this one must not register it. */
  giveUp(): void;
}

/**
 * The processes of this machine that serve one instance. Each listens on the first free one of some numbered local
 * sockets. That needs no code in the primary process, which belongs to a supervisor such as PM2, and no member.
 */
export class WorkerGroup {
  readonly #clock: Clock;
  readonly #prefix: string;
  readonly #hasFiles: boolean;
  readonly #server: Server;
  #slot = -1;
  #holder: number | undefined;

  constructor(name: string, clock: Clock, worker: GroupWorker) {
    const digest = `rollcall-${createHash('sha256').update(name).digest('hex').slice(0, 24)}-`;
    // Linux's abstract sockets need no writable directory, and belong to the network namespace, like the port.
    const start = { linux: '\0', win32: '\\\\?\\pipe\\' }[platform() as string];
    this.#hasFiles = start === undefined;
    this.#prefix = start === undefined ? join(tmpdir(), digest) : start + digest;
    this.#clock = clock;
    this.#server = createServer((socket) => {
      this.#limit(socket.unref()).once('data', (question) => {
        if (String(question) === messages.takeOver) worker.takeOver();
        if (String(question) === messages.lost) worker.giveUp();
        socket.end(worker.holds() ? messages.holds : messages.waits);
      });
    });
    // A failed accept must not end the program: the other worker queries again.
    this.#server.unref().on('error', () => undefined);
  }

  async join(): Promise<void> {
    for (let slot = 0; slot < workersMax; slot++) {
      const path = `${this.#prefix}${slot}`;
      if (this.#hasFiles && (await this.#send(slot, messages.query)) === 'ECONNREFUSED')
        await rm(path, { force: true });
      try {
        await once(this.#server.listen({ path, exclusive: true }), 'listening');
        this.#slot = slot;
        return;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
      }
    }
    throw new Error(`at most ${workersMax} workers can share an instance`);
  }

  leave(): void {
    this.#slot = -1;
    if (this.#server.listening) this.#server.close();
  }

  /** Whether another worker is responsible for the registration. */
  async hasHolder(): Promise<boolean> {
    const known = this.#holder;
    if (known !== undefined && (await this.#send(known, messages.query)) === messages.holds) return true;
    this.#holder = await this.#find([messages.holds], known);
    return this.#holder !== undefined;
  }

  /** Like `hasHolder`, but waits for a blocked worker, and counts one that stays silent. */
  async mayHaveHolder(): Promise<boolean> {
    for (let round = 0; round < silentRoundsMax; round++) {
      const others = [...Array(workersMax).keys()].filter((slot) => slot !== this.#slot);
      const responses = await Promise.all(others.map((slot) => this.#send(slot, messages.query)));
      if (responses.includes(messages.holds)) return true;
      if (!responses.includes(silence)) return false;
    }
    return true;
  }

  /** Makes another worker responsible. False if none is left. */
  async handOver(): Promise<boolean> {
    // The chosen worker may be stopping too.
    for (let attempt = 0; attempt < 3; attempt++) {
      const slot = await this.#find([messages.holds, messages.waits]);
      if (slot === undefined) break;
      if ((await this.#send(slot, messages.takeOver)) === messages.holds) return true;
    }
    return false;
  }

  async announceLoss(): Promise<void> {
    await Promise.all(Array.from({ length: workersMax }, (_, slot) => this.#send(slot, messages.lost)));
  }

  #find(responses: readonly string[], except?: number): Promise<number | undefined> {
    return new Promise((resolve) => {
      const queries = Array.from({ length: workersMax }, async (_, slot) => {
        if (slot === this.#slot || slot === except) return;
        if (responses.includes(await this.#send(slot, messages.query))) resolve(slot);
      });
      void Promise.all(queries).then(() => resolve(undefined));
    });
  }

  /** Resolves with the response, an error's code, or `silence`. */
  #send(slot: number, question: Question): Promise<string> {
    return new Promise((resolve) => {
      const socket = this.#limit(connect(`${this.#prefix}${slot}`, () => socket.write(question)));
      socket.once('data', (response) => resolve(String(response)));
      socket.once('error', ({ code = '' }: NodeJS.ErrnoException) => resolve(code));
      socket.once('close', () => resolve(silence));
    });
  }

  #limit(socket: Socket): Socket {
    const expire = (): void => void this.#clock.nextTurn(() => socket.destroy());
    const timer = this.#clock.setTimer(responseMsMax, expire, { unref: true });
    return socket.on('error', () => undefined).once('close', () => timer.cancel());
  }
}
