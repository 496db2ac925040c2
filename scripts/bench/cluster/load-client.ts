import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { must } from '../../../src/base/assert.ts';
import { killOnExit } from '../../../test/kit/processes/launcher.ts';
import { usageOf } from './member-figures.ts';

/** A job for the load generator in `load/`. The kinds are defined in `load/kinds.go`. */
export interface Job {
  /** The name of the cluster. */
  readonly store: string;
  readonly kind:
    | 'register'
    | 'session'
    | 'paced'
    | 'stale'
    | 'linearizable'
    | 'watch'
    | 'keep-alive'
    | 'fill'
    | 'await';
  /** Assigned to connections round-robin. Single writes go to the first address. */
  readonly addresses: readonly string[];
  readonly connections?: number;
  /** Concurrent calls or streams per connection. */
  readonly lanes?: number;
  /** The number of instances that `fill` writes, or that `await` expects. */
  readonly instances?: number;
  /** The number of services over which `fill` spreads them. */
  readonly services?: number;
  /** The writes a second of `paced`. */
  readonly rate?: number;
  readonly warmMs?: number;
  readonly measuredMs?: number;
}

/** All values cover only the measurement period. */
export interface JobResult {
  readonly operations: number;
  readonly seconds: number;
  readonly serversCpuMs: number;
  readonly clientCpuMs: number;
  /** The median and the 99th percentile. Only `paced` measures them. */
  readonly latenciesMs: readonly number[];
}

/** Leaves time to write a million instances on a slow machine. */
const spareMs = 600_000;

/** Builds the program, and returns its path. It borrows the pinned modules of the Go library. */
export function buildClient(directory: string): string {
  const program = join(directory, 'load');
  const folder = join(import.meta.dirname, 'load');
  const sources = readdirSync(folder).filter((name) => name.endsWith('.go'));
  const args = ['build', '-o', program, ...sources.map((name) => join(folder, name))];
  const built = spawnSync('go', args, { cwd: join(import.meta.dirname, '../../../clients/go'), stdio: 'inherit' });
  if (built.status !== 0) throw new Error('Go did not build the client', { cause: built.error });
  return program;
}

/**
 * @param serversCpuMs Reads the processor time that the members have used so far.
 * @param onBegin Runs when the measured time has begun.
 */
export async function runJob(
  program: string,
  job: Job,
  serversCpuMs: () => number,
  onBegin?: () => void,
): Promise<JobResult> {
  const timeout = Math.ceil((job.warmMs ?? 0) + (job.measuredMs ?? 0) + spareMs);
  const child = spawn(program, [JSON.stringify(job)], { stdio: ['pipe', 'pipe', 'inherit'], timeout });
  killOnExit(child);
  const gone = once(child, 'exit');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const nextLine = async (): Promise<{ line: string; servers: number; client: number }> => {
    const next = await lines.next();
    if (next.done === true) throw new Error(`the job ${job.kind} has failed with ${job.store}`);
    return { line: next.value, servers: serversCpuMs(), client: usageOf(must(child.pid, 'the client')).cpuMs };
  };
  try {
    const before = await nextLine();
    onBegin?.();
    const after = await nextLine();
    const [operations = 0, seconds = 0, ...latencies] = after.line.split(' ').map(Number);
    const clientCpuMs = after.client - before.client;
    const latenciesMs = latencies.map((each) => each * 1_000);
    return { operations, seconds, serversCpuMs: after.servers - before.servers, clientCpuMs, latenciesMs };
  } finally {
    child.stdin.destroy();
    await gone;
  }
}
