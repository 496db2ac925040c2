import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { onTestFailed, onTestFinished } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { killOnExit } from '../../kit/processes/launcher.ts';

/** Leaves time for several JVMs to start on a busy machine. */
export const timeout = 120_000;

/** The process must be the service itself, so that it gets signals. */
export interface ServiceCommand {
  readonly command: readonly string[];
  readonly cwd?: string;
}

/** A process of the service in `examples`, in any language. It is killed at the end of the test. */
export class ExampleService {
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;
  readonly #port: number;
  output = '';

  /** Resolves once the service is registered. */
  static async start(
    client: RollcallClient,
    program: ServiceCommand,
    variables: NodeJS.ProcessEnv & { ROLLCALL_SERVICE: string },
  ): Promise<ExampleService> {
    const [port = 0] = await freePorts(1);
    const service = variables.ROLLCALL_SERVICE;
    const started = new ExampleService(program, port, variables);
    await until(
      async () => {
        await sleep(200);
        assert.equal(started.#child.exitCode, null, `${service} has exited`);
        const { instances } = await client.discover({ service });
        return instances.find(({ callable, endpoints }) => callable && endpoints[0]?.port === port);
      },
      `the registration of ${service}`,
      timeout,
    );
    return started;
  }

  private constructor({ command: [file = '', ...args], cwd }: ServiceCommand, port: number, env: NodeJS.ProcessEnv) {
    const child = spawn(file, args, { cwd, env: { ...process.env, ...env, PORT: `${port}` } });
    killOnExit(child);
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (this.output += String(text)));
    this.#child = child;
    this.#closed = once(child, 'close');
    this.#port = port;
    onTestFinished(() => void child.kill('SIGKILL'));
    onTestFailed(() => void process.stderr.write(`${file} on port ${port}:\n${this.output.slice(-3_000)}\n`));
  }

  async get(): Promise<string> {
    return (await fetch(`http://127.0.0.1:${this.#port}/`)).text();
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    await this.#closed;
    // After a clean shutdown, the JVM exits with 143, and uvicorn raises the signal again.
    assert.match(String(this.#child.exitCode ?? this.#child.signalCode), /^(?:0|143|SIGTERM)$/);
  }
}
