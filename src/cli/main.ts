import { spawn } from 'node:child_process';
import { existsSync, fstatSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { keepPoolAwake } from '../base/system-pool.ts';
import { isTerminalClosed, withoutDuplicateSignals } from '../base/system-signals.ts';
import type { CliIo, PassedSignal } from './context.ts';
import { passedSignals } from './context.ts';
import { runCli } from './program.ts';
import { promptOnTerminal, screenOf } from './output/terminal.ts';

/** Aborted when standard output is no longer writable, as with `| head` or a full disk. */
const outputOver = new AbortController();
let failure: Error | undefined;
const signalled = new AbortController();

function interrupted(kind?: 'server'): AbortSignal {
  const abort = (): void => signalled.abort();
  process.once('SIGINT', abort).once('SIGTERM', abort);
  // A closed terminal sends SIGHUP more than once.
  process.on('SIGHUP', () => {
    if (kind !== 'server' || isTerminalClosed()) abort();
  });
  return AbortSignal.any([signalled.signal, outputOver.signal]);
}

function readerGone(): AbortSignal {
  watchReader(() => outputOver.abort());
  return outputOver.signal;
}

async function outputFailure(): Promise<Error | undefined> {
  // A write error arrives asynchronously, after the command has finished.
  await nextTurn();
  return failure;
}

function onSignal(listener: (signal: PassedSignal) => void): () => void {
  const heard = withoutDuplicateSignals(listener);
  for (const signal of passedSignals) process.on(signal, heard);
  return () => {
    for (const signal of passedSignals) process.off(signal, heard);
  };
}

// Empty counts as not set, as after `ROLLCALL_SERVER=${UNSET}` in a Compose file.
for (const [name, value] of Object.entries(process.env)) {
  if (name.startsWith('ROLLCALL_') && value === '') delete process.env[name];
}

const launcher = join(import.meta.dirname, 'launcher.cjs');

const io: CliIo = {
  stdout: process.stdout,
  stderr: process.stderr,
  workingDirectory: process.cwd(),
  // npm sets this for programs that `npx` starts.
  programName: process.env['npm_lifecycle_event'] === 'npx' ? 'npx rollcall' : 'rollcall',
  launcherPath: existsSync(launcher) ? launcher : undefined,
  stdin: () => process.stdin,
  environment: process.env,
  prompt: isatty(0) && isatty(2) ? promptOnTerminal : undefined,
  screen: isatty(0) && isatty(1) ? screenOf(process.stdin, process.stdout) : undefined,
  interrupted,
  readerGone,
  outputFailure,
  onSignal,
};

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') failure ??= error;
  outputOver.abort();
});
// There is nowhere left to report this error.
process.stderr.on('error', () => {});

async function run(): Promise<void> {
  keepPoolAwake();
  const exitCode = await runCli(process.argv.slice(2), io);
  process.exitCode = exitCode;
  // A failed member leaves sockets and timers open, which must not keep the process alive. After a signal, do not wait
  // for a reader that has stopped.
  if (exitCode !== 0 || signalled.signal.aborted) process.exit();
}

void run();

/**
 * Calls `onGone` when standard output is a pipe and its reader closes it. Node notices that only at the next write. GNU
 * tail notices it at once: started on the same pipe, it ends by SIGPIPE. Without GNU tail, the next write fails.
 */
function watchReader(onGone: () => void): void {
  if (!fstatSync(1).isFIFO()) return;
  const args = ['-f', `--pid=${process.pid}`, '/dev/null'];
  const tail = spawn('tail', args, { stdio: ['ignore', 'inherit', 'ignore'] });
  tail.unref();
  tail.once('error', () => {});
  tail.once('exit', (_, signal) => {
    if (signal === 'SIGPIPE') onGone();
  });
  process.once('exit', () => tail.kill());
}
