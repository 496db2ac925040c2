import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';
import { cleanUp } from '../fixtures/cleanup.ts';
import { closedPort } from '../fixtures/free-ports.ts';

const program = `
  const { createServer } = require('node:net');
  const { parentPort, workerData } = require('node:worker_threads');
  const server = createServer();
  server.listen({ host: '127.0.0.1', port: workerData.port, backlog: 1 }, () => {
    parentPort.postMessage('listening');
    Atomics.wait(workerData.halted, 0, 0);
    process.exit();
  });
`;

/**
 * A local port whose process is blocked forever. The kernel accepts two connections, which stay silent, and drops later
 * ones as a powered-off machine would.
 */
export class QuietPort {
  readonly address: string;
  readonly #worker: Worker;
  readonly #halted: Int32Array;
  readonly #sockets: Socket[] = [];

  private constructor(port: number, worker: Worker, halted: Int32Array) {
    this.address = `127.0.0.1:${port}`;
    this.#worker = worker;
    this.#halted = halted;
    cleanUp(() => this.stop());
  }

  /** Accepts connections but never responds. */
  static async mute(): Promise<QuietPort> {
    const halted = new Int32Array(new SharedArrayBuffer(4));
    // The kernel reuses its ports, and late retries of an earlier test would count as connections to this one.
    const port = await closedPort();
    const worker = new Worker(program, { eval: true, workerData: { halted, port } });
    await once(worker, 'message');
    return new QuietPort(port, worker, halted);
  }

  /** Drops all connection attempts. */
  static async off(): Promise<QuietPort> {
    const port = await QuietPort.mute();
    await Promise.all([port.#take(), port.#take()]);
    return port;
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    Atomics.store(this.#halted, 0, 1);
    Atomics.notify(this.#halted, 0);
    await this.#worker.terminate();
  }

  #take(): Promise<void> {
    const socket = connect(Number(this.address.split(':')[1]), '127.0.0.1');
    this.#sockets.push(socket);
    socket.on('error', () => undefined);
    return new Promise((resolve) => socket.once('connect', resolve));
  }
}
