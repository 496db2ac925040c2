import { Readable, Writable } from 'node:stream';
import type { CliIo } from '../../../../src/cli/context.ts';
import { runCli } from '../../../../src/cli/program.ts';

/** A stream that captures its output. */
export class Captured extends Writable {
  text = '';

  override _write(chunk: Buffer, _encoding: string, callback: () => void): void {
    this.text += chunk.toString('utf8');
    callback();
  }
}

export interface CliRun {
  readonly exitCode: Promise<number>;
  /** The output so far. */
  stdout(): string;
  stderr(): string;
  /** Simulates Ctrl-C. */
  interrupt(): void;
}

/** Starts a command in this process, with streams and signal of its own. */
export function startCli(...args: readonly string[]): CliRun {
  return startCliWith('', args);
}

function startCliWith(stdin: string, args: readonly string[]): CliRun {
  const stdout = new Captured();
  const stderr = new Captured();
  const controller = new AbortController();
  const exitCode = runCli(args, testIo({ stdin, stdout, stderr, signal: controller.signal }));
  return {
    exitCode,
    stdout: () => stdout.text,
    stderr: () => stderr.text,
    interrupt: () => controller.abort(),
  };
}

export interface TestIo {
  readonly stdin?: string;
  readonly stdout?: Writable;
  readonly stderr?: Writable;
  readonly signal?: AbortSignal;
  readonly launcherPath?: string;
  readonly prompt?: CliIo['prompt'];
  readonly screen?: CliIo['screen'];
  readonly runtime?: CliIo['runtime'];
}

/** Builds a CliIo, with defaults for anything not given. */
export function testIo(given: TestIo = {}): CliIo {
  const { stdin = '', stdout, stderr, signal = new AbortController().signal, launcherPath } = given;
  return {
    launcherPath,
    stdin: () => Readable.from([stdin]),
    stdout: stdout ?? new Captured(),
    stderr: stderr ?? new Captured(),
    workingDirectory: process.cwd(),
    programName: 'rollcall',
    environment: process.env,
    prompt: given.prompt,
    screen: given.screen,
    runtime: given.runtime,
    interrupted: () => signal,
    readerGone: () => new AbortController().signal,
    outputFailure: () => Promise.resolve(undefined),
    onSignal: (listener) => {
      const pass = (): void => listener('SIGINT');
      signal.addEventListener('abort', pass);
      return () => signal.removeEventListener('abort', pass);
    },
  };
}

export interface CliResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

export function cli(...args: readonly string[]): Promise<CliResult> {
  return cliWith('', ...args);
}

/** Like `cli`, with standard input. */
export async function cliWith(stdin: string, ...args: readonly string[]): Promise<CliResult> {
  const run = startCliWith(stdin, args);
  const exitCode = await run.exitCode;
  return { exitCode, stdout: run.stdout(), stderr: run.stderr() };
}
