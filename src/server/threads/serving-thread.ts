// V8 fixes the heap limit of the main thread before any of our code runs, at about half of a container's memory. A
// worker's limit can be chosen, so a member with a memory budget runs in one, and the main thread only supervises it.
import { constants } from 'node:os';
import { parentPort, type Worker, workerData } from 'node:worker_threads';
import type { MemberConfig } from '../config/config.ts';
import { tuneAllocator } from '../memory/allocator.ts';
import { chooseBudget, usableHeapShare } from '../memory/budget.ts';
import { containerLimit } from '../memory/container-limit.ts';
import { isCompiled, startServingWorker } from './worker-start.ts';

const mib = 1024 * 1024;
/** Only the main thread receives signals. */
const passedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
type PassedSignal = (typeof passedSignals)[number];

/** The member has ended, and must be started again. EX_TEMPFAIL of sysexits.h. */
export const restartExitCode = 75;

/** In a serving thread, returns the configuration that the main thread has read, and starts receiving its signals. */
export function joinServingThread(): MemberConfig | undefined {
  const { memberConfig } = (workerData ?? {}) as { memberConfig?: MemberConfig };
  if (memberConfig === undefined) return undefined;
  parentPort?.on('message', (signal: PassedSignal) => {
    if (!process.emit(signal, signal) && signal !== 'SIGHUP') process.exit(128 + constants.signals[signal]);
  });
  parentPort?.unref();
  return memberConfig;
}

/**
 * Runs this command again in a serving thread, and resolves with its exit code. Resolves with undefined if the member
 * has no budget, and so runs on the calling thread.
 */
export async function runInServingThread(memberConfig: MemberConfig): Promise<number | undefined> {
  // First, so that the threads share few arenas.
  tuneAllocator();
  const budgetMib = Math.floor(chooseBudget(memberConfig.limits.memoryBytes, containerLimit()).bytes / mib);
  if (budgetMib === Infinity || !isCompiled) return undefined;
  // A thread that exits unloads the addons that only it has loaded, while LevelDB's background thread still runs.
  await import('level');
  // The budget stops growth long before the heap reaches this limit.
  const limits = {
    maxOldGenerationSizeMb: Math.ceil(budgetMib / usableHeapShare),
    maxYoungGenerationSizeMb: youngMib(budgetMib),
  };
  let worker: Worker | undefined;
  let isStopping = false;
  for (const signal of passedSignals) {
    process.on(signal, () => {
      isStopping ||= signal !== 'SIGHUP';
      worker?.postMessage(signal);
    });
  }
  for (;;) {
    const started = (worker = startServingWorker({ memberConfig }, limits));
    const exitCode = await new Promise<number>((resolve, reject) => started.on('error', reject).on('exit', resolve));
    if (exitCode !== restartExitCode) return exitCode;
    if (isStopping) return 0;
  }
}

/** The size of V8's young generation. Two thirds of it stay resident after a burst. */
function youngMib(budgetMib: number): number {
  if (budgetMib < 1_024) return 12;
  return budgetMib < 2_048 ? 24 : 48;
}
