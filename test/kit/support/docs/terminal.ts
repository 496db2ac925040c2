import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { until } from '../../fixtures/waiting.ts';
import { killOnExit } from '../../processes/launcher.ts';

const graceMs = 15_000;

export function isInstalled(program: string): boolean {
  return spawnSync('sh', ['-c', `command -v ${program}`]).status === 0;
}

/** Runs a command as a terminal would: both outputs go to one place, and Ctrl-C also reaches its child processes. */
export class TerminalCommand {
  output = '';
  readonly line: string;
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;
  #exitCode: number | null | undefined;

  constructor(line: string, cwd: string, env: NodeJS.ProcessEnv) {
    this.line = line;
    this.#child = spawn('sh', ['-c', `exec 2>&1\n${line}`], {
      cwd,
      env,
      stdio: ['ignore', 'pipe', 'ignore'],
      detached: true,
    });
    killOnExit(this.#child);
    this.#child.stdout?.on('data', (text: Buffer) => (this.output += text.toString()));
    this.#ended = once(this.#child, 'close').then(([code]) => (this.#exitCode = code as number | null));
  }

  get isRunning(): boolean {
    return this.#exitCode === undefined;
  }

  /** Waits until the condition is true or the command exits. */
  async until(what: string, holds: () => boolean, timeoutMs?: number): Promise<void> {
    try {
      await until(() => holds() || !this.isRunning, what, timeoutMs);
    } catch (cause) {
      throw new Error(`\`${this.line}\` has printed:\n${this.output}`, { cause });
    }
  }

  /** Resolves with its exit code once it has ended by itself. */
  async exitCode(): Promise<number | null> {
    await this.until('its end', () => false);
    return this.#ended;
  }

  /** Resolves with the output. Rejects if the exit code is not the expected one. */
  async outputAtEnd(expected = 0): Promise<string> {
    const exitCode = await this.exitCode();
    if (exitCode !== expected) throw new Error(`\`${this.line}\` ended with ${exitCode}:\n${this.output}`);
    return this.output;
  }

  /** Ctrl-C, or another signal. Resolves with its exit code. */
  async interrupt(signal: NodeJS.Signals = 'SIGINT'): Promise<number | null> {
    this.#signal(signal);
    return this.exitCode();
  }

  /** Sends Ctrl-C, then SIGKILL after a grace period. */
  async end(): Promise<void> {
    const last = setTimeout(() => this.#signal('SIGKILL'), graceMs);
    await this.interrupt();
    clearTimeout(last);
  }

  #signal(signal: NodeJS.Signals): void {
    if (this.isRunning && this.#child.pid !== undefined) process.kill(-this.#child.pid, signal);
  }
}
