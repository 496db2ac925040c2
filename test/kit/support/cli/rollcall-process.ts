import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cleanUp } from '../../fixtures/cleanup.ts';
import { until } from '../../fixtures/waiting.ts';
import { killOnExit, launcher } from '../../processes/launcher.ts';

/** `rollcall` in a process of its own, as a user starts it. It is stopped after its test or file. */
export class RollcallProcess {
  readonly process: ChildProcess;
  stdout = '';
  stderr = '';
  readonly #ended: Promise<number>;
  #isClosed = false;

  constructor(args: readonly string[], environment: NodeJS.ProcessEnv = {}, input?: string) {
    this.process = spawn(process.execPath, [launcher, ...args], {
      stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
      env: { ...process.env, ...environment },
      // A process group of its own, as from a shell with job control.
      detached: true,
    });
    this.process.stdout?.on('data', (chunk: Buffer) => (this.stdout += chunk.toString('utf8')));
    this.process.stderr?.on('data', (chunk: Buffer) => (this.stderr += chunk.toString('utf8')));
    this.process.stdin?.end(input);
    killOnExit(this.process);
    cleanUp(() => this.kill());
    this.process.once('close', () => (this.#isClosed = true));
    this.#ended = once(this.process, 'close').then(([code]) => code as number);
  }

  /** Resolves with the exit code once all output has been read. */
  get exitCode(): Promise<number> {
    return this.#ended;
  }

  get running(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null;
  }

  signal(signal: NodeJS.Signals): void {
    this.process.kill(signal);
  }

  /** Waits until standard output or error contains the text. */
  async says(text: string | RegExp): Promise<void> {
    const has = (): boolean => {
      const all = this.stdout + this.stderr;
      return typeof text === 'string' ? all.includes(text) : text.test(all);
    };
    await until(() => has() || this.#isClosed, `${text}`);
    if (!has()) throw new Error(`ended without saying ${text}:\n${this.stdout}${this.stderr}`);
  }

  /** Stops the process and its command. Sends a second signal in case the first is ignored. */
  async kill(): Promise<void> {
    if (this.running) this.process.kill('SIGTERM');
    const again = setTimeout(() => this.process.kill('SIGTERM'), 1_000);
    const last = setTimeout(() => this.process.kill('SIGKILL'), 10_000);
    await this.#ended;
    clearTimeout(again);
    clearTimeout(last);
  }
}

/** Finds the JSON document of `rollcall dev` among its log lines. */
export const devDocument = /^\{"schema":"rollcall\.dev\.v1".*\}\n/m;

/** Starts `rollcall dev`, and returns it with its address. */
export async function startDev(
  port = 0,
  ...more: string[]
): Promise<{ readonly process: RollcallProcess; readonly address: string }> {
  const dev = new RollcallProcess(['dev', '--port', String(port), '--output', 'json', ...more]);
  await dev.says(devDocument);
  const { server } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { server: string };
  return { process: dev, address: server };
}
