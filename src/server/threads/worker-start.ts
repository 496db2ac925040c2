import { join } from 'node:path';
import { type ResourceLimits, Worker, type WorkerOptions } from 'node:worker_threads';
import { readPackageFile } from '../../base/system-files.ts';

export const isCompiled = !import.meta.url.endsWith('.ts');

/** V8's default of 48 MiB stays resident after a burst, and these threads hold few objects. */
const resourceLimits = { maxYoungGenerationSizeMb: 12 };

/** A thread that loads its modules in parallel to this one, and is not in use yet. */
let early: Worker | undefined;

/** Starts the thread that the next member of this process takes. Until then it does not keep the process alive. */
export function startWorkerEarly(): void {
  early ??= startWorker();
  early.unref();
}

/** A thread that runs consensus-worker.ts and waits for its first message. */
export function takeWorker(): Worker {
  const worker = early ?? startWorker();
  early = undefined;
  worker.ref();
  return worker;
}

/** A thread that runs reader-worker.ts on this directory of LevelDB. */
export function startReaderWorker(path: string): Worker {
  if (isCompiled) return startProgram('server/reader-worker', { name: 'reader', workerData: path, resourceLimits });
  const options = { name: 'reader', workerData: path, execArgv: process.execArgv };
  return new Worker(new URL('./reader-worker.ts', import.meta.url), options);
}

/** A thread that runs the command line of this process. Only for the compiled programs. */
export function startServingWorker(workerData: unknown, limits: ResourceLimits): Worker {
  return startProgram('cli/member', {
    name: 'serving',
    workerData,
    resourceLimits: limits,
    argv: process.argv.slice(2),
  });
}

function startWorker(): Worker {
  if (isCompiled) return startProgram('server/consensus-worker', { name: 'consensus', resourceLimits });
  // The options of this process say how to run the sources.
  const options = { name: 'consensus', execArgv: process.execArgv };
  return new Worker(new URL('./consensus-worker.ts', import.meta.url), options);
}

function startProgram(path: string, options: WorkerOptions): Worker {
  // Relative to the parent folder: this module is also bundled into a program in a sibling folder.
  const program = JSON.stringify(join(import.meta.dirname, `../${path}.cjs`));
  // Passed as source text, since a worker in the single executable cannot `require` files.
  const source = readPackageFile(join(import.meta.dirname, '../base/system-program.cjs')).toString('latin1');
  const loader = `((module, __filename) => {${source}\nreturn module.exports;})({}, ${program})`;
  // The options of this process are only for the main program.
  return new Worker(`${loader}.runProgram(${program})`, { eval: true, execArgv: [], ...options });
}
