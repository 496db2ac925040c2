#!/usr/bin/env node
// The `rollcall` executable. CommonJS on purpose: the statements below run before any module of ours is loaded,
// and so before anything can have started libuv's thread pool, whose size is read once, at its first use.

const nodeMajorMin = 26;

// File syncs, LevelDB and name lookups share this pool; with the default of four threads a log write waits behind
// them for seconds (measured: 5.6 s), long enough to lose leadership.
process.env['UV_THREADPOOL_SIZE'] ??= '16';

// By default, SIGUSR1 opens Node's debugger to every local user. `run` and `watch` forward the signal.
process.on('SIGUSR1', () => undefined);

// The executable sets this flag for the main thread, whose heap exists by now. It would override the limits of workers.
if (__dirname.startsWith('/:rollcall:/')) {
  (require('node:v8') as { setFlagsFromString(flags: string): void }).setFlagsFromString('--max-semi-space-size=0');
}

/**
 * PID 1 of a container receives only signals that it handles. A stop signal during loading would be lost, and the
 * container killed after its grace period. Handlers that are installed later take precedence.
 */
function endWhileLoading(): void {
  const exitCodes = { SIGINT: 130, SIGTERM: 143 } as const;
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(exitCodes[signal]);
    });
  }
}

/**
 * When a container's memory runs out, the kernel kills its largest process, which may be a member beside this command.
 * The highest score makes it choose the command. Raising it needs no privilege, and child processes inherit it.
 */
function raiseOomScore(): void {
  const { writeFileSync } = require('node:fs') as { writeFileSync: (path: string, text: string) => void };
  try {
    if (process.platform === 'linux') writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {
    // A sandbox may lack the file.
  }
}

// The executable brings its own version; see scripts/release/node-binary.ts.
if (Number.parseInt(process.versions.node, 10) < nodeMajorMin && !process.getBuiltinModule?.('node:sea')?.isSea()) {
  process.stderr.write(
    `rollcall needs Node.js ${nodeMajorMin} or newer, this is ${process.versions.node} ` +
      `(${process.execPath}). Install a newer one and try again.\n`,
  );
  process.exitCode = 2;
} else {
  if (process.pid === 1) endWhileLoading();
  try {
    const { runProgram } = require('../base/system-program.ts') as { runProgram: (file: string) => unknown };
    const { bundleFor, isShortLived } = require('./command-table.ts') as {
      bundleFor: (args: readonly string[]) => string;
      isShortLived: (args: readonly string[]) => boolean;
    };
    const args = process.argv.slice(2);
    if (isShortLived(args)) raiseOomScore();
    runProgram(`${__dirname}/${bundleFor(args)}.cjs`);
  } catch (error) {
    process.stderr.write(`rollcall could not start: ${error instanceof Error ? error.stack : String(error)}\n`);
    process.exitCode = 1;
  }
}
