import { parseArgs } from 'node:util';

/** Prints a one-line usage error without a stack trace, and exits with code 1. */
export function exitWithError(text: string): never {
  process.stderr.write(`error: ${text}\n`);
  process.exit(1);
}

/** The shell's exit codes for a process killed by a signal. */
const interruptedCodes: { readonly [Signal in string]?: number } = { SIGINT: 130, SIGTERM: 143 };

/** npm forwards signals that the terminal also delivers directly. Duplicates arrive within this time. */
const sameSignalMs = 500;

/**
 * The first SIGINT or SIGTERM calls `stop` for a graceful shutdown. A second one exits at once and kills the child
 * processes. Returns a function that removes the handlers.
 *
 * @param clean Before a forced exit, removes resources that would outlive the process.
 */
export function onInterruption(
  stop: (signal: NodeJS.Signals) => void,
  clean: () => Promise<unknown> = async () => undefined,
): () => void {
  let firstMs: number | undefined;
  const interrupted = (signal: NodeJS.Signals): void => {
    if (firstMs !== undefined) {
      if (performance.now() - firstMs < sameSignalMs) return;
      const end = (): void => process.exit(interruptedCodes[signal] ?? 1);
      void clean().then(end, end);
      return;
    }
    firstMs = performance.now();
    process.stderr.write(`${signal}: shutting down; send it again to exit immediately\n`);
    stop(signal);
  };
  process.on('SIGINT', interrupted).on('SIGTERM', interrupted);
  return () => void process.off('SIGINT', interrupted).off('SIGTERM', interrupted);
}

/** Node's `parseArgs`, with a usage error for unknown options. */
export const readOptions: typeof parseArgs = (config) => {
  try {
    return parseArgs(config);
  } catch (error) {
    return exitWithError(error instanceof Error ? error.message : String(error));
  }
};

/** Parses an integer option of at least `least`, or exits with a usage error. */
export function integerOption(name: string, text: string, least = 0): number {
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= least) return value;
  return exitWithError(`--${name} is ${JSON.stringify(text)}, expected a whole number from ${least} on`);
}

/** Parses a positive number option, or exits with a usage error. */
export function positiveOption(name: string, text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  return exitWithError(`--${name} is ${JSON.stringify(text)}, expected a number above 0`);
}
