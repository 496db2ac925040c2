import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../../doubles/fake-member.ts';
import { launcher } from '../../processes/process-cluster.ts';

/** Shorter than the test timeout, so that the failure names the awaited text. */
const saysMsMax = 50_000;

/** Killed when the test process exits, in case a test did not clean up. */
const living = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of living) child.kill('SIGKILL');
});

/** `rollcall` in a process of its own, as a user starts it. */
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
    living.add(this.process);
    this.process.once('exit', () => living.delete(this.process));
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
    await until(() => has() || this.#isClosed, `${text}`, saysMsMax);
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
  try {
    await dev.says(devDocument);
  } catch (error) {
    await dev.kill();
    throw error;
  }
  const { server } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { server: string };
  return { process: dev, address: server };
}

/** A temporary directory for the files that commands write. */
export class Scratch {
  readonly path = mkdtempSync(join(tmpdir(), 'rollcall-cli-'));

  file(name: string): string {
    return join(this.path, name);
  }

  read(name: string): string {
    try {
      return readFileSync(this.file(name), 'utf8');
    } catch {
      return '';
    }
  }

  remove(): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
