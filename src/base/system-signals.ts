import { isatty } from 'node:tty';
import { SystemClock } from './system-clock.ts';

const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));

/** Distinguishes the SIGHUP of a closed terminal from that of logrotate or a supervisor, which requests a reload. */
export function isTerminalClosed(): boolean {
  return terminals.some((descriptor) => !isatty(descriptor));
}

/** A person who repeats a signal on purpose takes longer than this. */
export const duplicateSignalMs = 250;

/**
 * Drops an immediate duplicate of SIGTERM or SIGINT. `timeout` signals a process and then its group, and npx forwards
 * signals that its group also received. That is one stop request, not the second signal that forces an exit.
 */
export function withoutDuplicateSignals<S extends string>(
  listener: (signal: S) => void,
  clock: Pick<SystemClock, 'monotonicMs'> = new SystemClock(),
): (signal: S) => void {
  const heardMs = new Map<S, number>();
  return (signal) => {
    const nowMs = clock.monotonicMs();
    const isEcho = nowMs - (heardMs.get(signal) ?? Number.NEGATIVE_INFINITY) < duplicateSignalMs;
    if (signal === 'SIGTERM' || signal === 'SIGINT') heardMs.set(signal, nowMs);
    if (!isEcho) listener(signal);
  };
}
