import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { send } from './process-group.ts';

/** Deadlines closer than this count as equal. */
const sameMs = 100;
/**
 * On some systems `sleep` accepts only whole seconds. The trap lets the shell reap `sleep` before exiting: otherwise
 * PID 1 would have to, and in some containers it does not.
 */
const script = 'trap exit TERM; sleep "$0" && kill -s KILL -- "-$1"';

/**
 * A watchdog that kills a process group at a deadline, even if this program has died or stalled. A separate shell waits
 * for the deadline, and is replaced whenever the deadline is extended.
 */
export class LockGuard {
  readonly #group: number;
  #shell: ChildProcess | undefined;
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(group: number) {
    this.#group = group;
  }

  /** Extends the deadline to `ms` from now. Never shortens it. */
  allow(ms: number): void {
    const untilMs = performance.now() + ms;
    if (untilMs < this.#untilMs + sameMs) return;
    this.#untilMs = untilMs;
    const former = this.#shell;
    const seconds = Math.max(0, Math.floor(ms / 1_000));
    this.#shell = spawn('/bin/sh', ['-c', script, `${seconds}`, `${this.#group}`], { detached: true, stdio: 'ignore' });
    // Without a shell, only this program stops the command.
    this.#shell.on('error', () => undefined);
    this.#shell.unref();
    end(former);
  }

  /** Cancels the watchdog after the command has ended. */
  end(): void {
    end(this.#shell);
    this.#shell = undefined;
  }
}

function end(shell: ChildProcess | undefined): void {
  if (shell?.pid === undefined || shell.exitCode !== null || shell.signalCode !== null) return;
  // Signal the group, to end its `sleep` too.
  send('SIGTERM', -shell.pid);
}
