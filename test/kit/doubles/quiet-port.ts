import type { Socket } from 'node:net';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';

const program = `
  const { createServer } = require('node:net');
  const { parentPort, workerData } = require('node:worker_threads');
  const server = createServer();
  server.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
    parentPort.postMessage(server.address().port);
    Atomics.wait(workerData, 0, 0);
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
  }

  /** Accepts connections but never responds. */
  static async mute(): Promise<QuietPort> {
    const halted = new Int32Array(new SharedArrayBuffer(4));
    const worker = new Worker(program, { eval: true, workerData: halted });
    const port = await new Promise<number>((resolve, reject) => {
      worker.once('message', resolve);
      worker.once('error', reject);
    });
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
