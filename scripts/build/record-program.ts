// Runs a program of dist/ and saves its V8 code cache, so that later starts need not compile it:
//
//   record-program.ts PROGRAM ARGUMENT...
//
// scripts/build/build.ts calls it. A thread that the program starts is recorded likewise, once it has run for a moment.
import { writeFileSync } from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import threads from 'node:worker_threads';
import { cacheFileOf, runProgram } from '../../src/base/system-program.ts';

/** By then a member has elected itself and has served its first calls. */
const threadMs = 1_500;

const root = join(import.meta.dirname, '../..');
const [program = '', ...args] = process.argv.slice(2);
const file = join(root, 'dist', program);
const threadCache = cacheFileOf(join(root, 'dist/server/consensus-worker.cjs'));

class RecordedWorker extends threads.Worker {
  constructor(code: string, options: threads.WorkerOptions) {
    const write = `require('node:fs').writeFileSync(${JSON.stringify(threadCache)}, program.cache())`;
    super(`const program = ${code}; setTimeout(() => ${write}, ${threadMs}).unref();`, options);
  }
}

Object.assign(createRequire(import.meta.url)('node:worker_threads') as object, { Worker: RecordedWorker });
syncBuiltinESMExports();
process.argv = [process.execPath, join(root, 'dist/cli/launcher.cjs'), ...args];
const running = runProgram(file);
process.once('exit', () => writeFileSync(cacheFileOf(file), running.cache()));
