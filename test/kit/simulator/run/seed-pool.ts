import { type ChildProcess, fork } from 'node:child_process';
import type { SeedReport, SeedRun } from './run-seed.ts';

export type WorkerMessage =
  | { readonly kind: 'report'; readonly report: SeedReport }
  | { readonly kind: 'ready' }
  /** The CPU time that the run has used. */
  | { readonly kind: 'busy'; readonly cpuMs: number };

export interface SeedPoolOptions {
  /** The script that is also the worker: see `serveSeeds`. */
  readonly script: string;
  readonly workers: number;
  /** The next run, or undefined where there is none any more. */
  readonly next: () => SeedRun | undefined;
  readonly onReport: (report: SeedReport) => void;
  /**
   * A run counts as hung if it uses more CPU time than this, or is silent for this long. Elapsed time alone is
   * unreliable on a busy machine. Default: `seedMsMaxDefault`.
   */
  readonly seedMsMax?: number;
}

/** The environment variable that marks a worker process. */
export const workerEnvName = 'ROLLCALL_SIMULATE_WORKER';

/** Far more than any seed needs. Virtual timeouts cannot end a loop in which no virtual time passes. */
export const seedMsMaxDefault = 3 * 60_000;

/** A worker reports each time that it has used this much CPU time. A hung or idle worker is silent. */
const busyEveryMs = 1_000;

/** A run whose worker died. */
interface LostRun {
  readonly run: SeedRun;
  readonly how: string;
}

/**
 * Runs seeds in worker processes, one at a time each. A seed that crashes or hangs its worker is reported as a
 * violation of the checker `worker`, and the worker is replaced.
 */
export class SeedPool {
  readonly #options: SeedPoolOptions;
  readonly #children = new Set<ChildProcess>();
  #stopped = false;

  constructor(options: SeedPoolOptions) {
    this.#options = options;
  }

  /** Resolves when `next` is exhausted, or after `stop`. Rejects if a worker exits before its first seed. */
  async run(): Promise<void> {
    const { workers } = this.#options;
    try {
      await Promise.all(Array.from({ length: workers }, () => this.#lane()));
    } finally {
      this.stop();
    }
  }

  /** Kills all workers by process id. Their current runs are not reported. */
  stop(): void {
    this.#stopped = true;
    for (const child of this.#children) child.kill('SIGKILL');
  }

  async #lane(): Promise<void> {
    for (let lost = await this.#work(); lost !== undefined; lost = await this.#work()) {
      this.#options.onReport(lostReport(lost));
      if (this.#stopped) return;
    }
  }

  #work(): Promise<LostRun | undefined> {
    const { next, onReport, seedMsMax = seedMsMaxDefault } = this.#options;
    return new Promise((resolve, reject) => {
      const child = this.#fork();
      let current: SeedRun | undefined;
      let isDone = false;
      let overdue = '';
      let timer: NodeJS.Timeout | undefined;
      const end = (how: string): void => {
        overdue = how;
        child.kill('SIGKILL');
      };
      const expectWord = (): void => {
        clearTimeout(timer);
        timer = setTimeout(() => end(`made no progress for ${seedMsMax} ms`), seedMsMax);
      };
      const give = (): void => {
        clearTimeout(timer);
        current = this.#stopped ? undefined : next();
        if (current === undefined) {
          isDone = true;
          if (child.connected) child.disconnect();
          return;
        }
        expectWord();
        child.send(current);
      };
      child.on('message', (response: WorkerMessage) => {
        if (this.#stopped || overdue !== '') return;
        if (response.kind === 'busy') {
          if (response.cpuMs > seedMsMax) end(`has not ended in ${seedMsMax} ms of processor time`);
          else expectWord();
          return;
        }
        if (response.kind === 'report') onReport(response.report);
        give();
      });
      child.on('exit', (code, signal) => {
        clearTimeout(timer);
        this.#children.delete(child);
        const how = overdue === '' ? `has ended its process with ${code ?? signal}` : overdue;
        if (this.#stopped || isDone) resolve(undefined);
        else if (current !== undefined) resolve({ run: current, how });
        else reject(new Error(`a worker ${how} before its first seed`));
      });
      child.on('error', reject);
    });
  }

  #fork(): ChildProcess {
    // Most of what a run makes is garbage at once: a larger young generation saves a tenth of the time.
    const execArgv = [...process.execArgv, '--max-semi-space-size=32'];
    const child = fork(this.#options.script, [], {
      execArgv,
      env: { ...process.env, [workerEnvName]: '1' },
      stdio: ['ignore', 2, 2, 'ipc'],
    });
    this.#children.add(child);
    return child;
  }
}

/** The report for an aborted run, of which nothing else is known. */
function lostReport({ run: { seed, profile }, how }: LostRun): SeedReport {
  return {
    seed,
    profile,
    breach: { checker: 'worker', text: `the run ${how}`, atMs: 0 },
    virtualMs: 0,
    wallMs: 0,
    steps: 0,
    events: 0,
    operations: { ok: 0, refused: 0, failed: 0, unknown: 0 },
    watchSteps: 0,
    faults: [],
    situations: [],
    traceHash: '',
    undecided: '',
  };
}

/** The worker's loop: responds to each run with its report until the parent disconnects. */
export function serveSeeds(run: (run: SeedRun) => Promise<SeedReport>): void {
  const tell = (response: WorkerMessage): void => void process.send?.(response);
  process.on('message', (message: SeedRun) => {
    const stopTelling = reportCpuTime((cpuMs) => tell({ kind: 'busy', cpuMs }));
    run(message).then(
      (report) => {
        stopTelling();
        tell({ kind: 'report', report });
      },
      (error: unknown) => {
        process.stderr.write(`${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
        process.exit(1);
      },
    );
  });
  // A terminal signals the whole process group. Leave it to the parent to stop this worker.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => undefined);
  // Nobody is waiting for the result any more.
  process.on('disconnect', () => process.exit(0));
  tell({ kind: 'ready' });
}

/** Reports the CPU time used since the call, once per `everyMs` of it. Returns a function that stops the reports. */
export function reportCpuTime(tell: (cpuMs: number) => void, everyMs = busyEveryMs): () => void {
  const before = process.cpuUsage();
  let toldMs = 0;
  const timer = setInterval(() => {
    const { user, system } = process.cpuUsage(before);
    const cpuMs = (user + system) / 1_000;
    if (cpuMs < toldMs + everyMs) return;
    toldMs = cpuMs;
    tell(cpuMs);
  }, everyMs);
  return () => clearInterval(timer);
}
