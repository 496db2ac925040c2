import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import type { Timer } from '../../base/clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Lock } from '../../client/locks/lock-types.ts';
import { ChildCommand } from './child-command.ts';
import type { CliContext, PassedSignal } from '../context.ts';
import { clockOf, environmentFor, silentMs } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { ownerText } from './lock-text.ts';
import { failureSummary } from '../output/retry-text.ts';
import { formatDuration } from '../values.ts';
import { send } from './process-group.ts';

/** The options of `rollcall lock`. Times in ms. */
export interface LockPlan {
  readonly name: string;
  readonly command: readonly string[];
  readonly reason: string;
  readonly ttlMs: number;
  /** Undefined: wait indefinitely. */
  readonly waitMs: number | undefined;
  /** From the signal to SIGKILL. */
  readonly graceMs: number;
  /** Print only problems. */
  readonly quiet: boolean;
}

/** The fraction of a lost lock's remaining lease time that the command gets to exit gracefully. */
const lastShare = 0.7;
/** The guard kills the command this long before the lease can expire. */
const guardMs = 500;

/** Deadlines closer than this count as equal. */
const deadlineToleranceMs = 100;
/**
 * On some systems `sleep` accepts only whole seconds. The trap lets the shell reap `sleep` before exiting: otherwise
 * PID 1 would have to, and in some containers it does not.
 */
const guardScript = 'trap exit TERM; sleep "$0" && kill -s KILL -- "-$1"';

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
    if (untilMs < this.#untilMs + deadlineToleranceMs) return;
    this.#untilMs = untilMs;
    const former = this.#shell;
    const seconds = Math.max(0, Math.floor(ms / 1_000));
    this.#shell = spawn('/bin/sh', ['-c', guardScript, `${seconds}`, `${this.#group}`], {
      detached: true,
      stdio: 'ignore',
    });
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

/** Runs one command while it holds a lock. */
export class LockRunner {
  readonly #plan: LockPlan;
  readonly #context: CliContext;
  readonly #client: RollcallClient;
  readonly #interrupted = new AbortController();
  #interruptedBy: PassedSignal | undefined;
  #child: ChildCommand | undefined;
  #isStopping = false;

  constructor(plan: LockPlan, context: CliContext, client: RollcallClient) {
    this.#plan = plan;
    this.#context = context;
    this.#client = client;
  }

  /** @returns The exit code of the command. @throws CliError if it did not run, or had to stop without the lock. */
  async run(): Promise<number> {
    const stopListening = this.#context.io.onSignal((signal) => this.#onSignal(signal));
    try {
      const lock = await this.#lock();
      if (lock === undefined) return 128 + constants.signals[this.#interruptedBy ?? 'SIGTERM'];
      try {
        return await this.#runWith(lock);
      } finally {
        await this.#unlock(lock);
      }
    } finally {
      stopListening();
    }
  }

  /** Returns undefined if a signal interrupted the wait. */
  async #lock(): Promise<Lock | undefined> {
    const { name, reason, ttlMs, waitMs } = this.#plan;
    const { namespace } = this.#context;
    const timer = clockOf(this.#context).setTimer(silentMs, () => void this.#reportHolder());
    const limit = waitMs === undefined ? {} : { waitMs };
    try {
      return await this.#client.lock(name, { namespace, reason, ttlMs, signal: this.#interrupted.signal, ...limit });
    } catch (error) {
      if (this.#interruptedBy !== undefined) return undefined;
      throw error instanceof ClientError ? cliErrorOf(error) : error;
    } finally {
      timer.cancel();
    }
  }

  async #runWith(lock: Lock): Promise<number> {
    const { command, graceMs, name, ttlMs } = this.#plan;
    const { io, namespace } = this.#context;
    const environment = {
      ...io.environment,
      ...environmentFor(this.#context),
      ROLLCALL_LOCK: name,
      ROLLCALL_FENCE: `${lock.fence}`,
    };
    this.#notice(`locked ${namespace}/${name}: fencing token ${lock.fence}`);
    const child = await ChildCommand.start({ command, environment, graceMs, warn: (text) => this.#warn(text) });
    this.#child = child;
    const guard = new LockGuard(child.pid);
    let renewing: Timer | undefined;
    const guardLock = (): void => {
      guard.allow(lock.remainingMs - guardMs);
      renewing = clockOf(this.#context).setTimer(ttlMs / 6, guardLock);
    };
    guardLock();
    const onLost = (): void => {
      renewing?.cancel();
      this.#stopWithout(child, lock);
    };
    const { lost } = lock;
    lost.addEventListener('abort', onLost);
    if (lost.aborted) onLost();
    if (this.#interruptedBy !== undefined) this.#onSignal(this.#interruptedBy);
    const exitCode = await child.ended();
    renewing?.cancel();
    guard.end();
    lost.removeEventListener('abort', onLost);
    if (!lock.lost.aborted) return exitCode;
    const message = `${lostText(lost)}; ${child.name} was stopped, and may not be done`;
    const hint = `see who has it now: \`rollcall locks ${name}\`; then run the command again`;
    throw new CliError(exitCodes.conflict, message, hint, { reason: 'UNKNOWN_LEASE', code: 'ABORTED' });
  }

  /** Stops the command after the lock is lost, before the next holder can start. */
  #stopWithout(child: ChildCommand, lock: Lock): void {
    this.#isStopping = true;
    const leftMs = Math.min(this.#plan.graceMs, lock.remainingMs * lastShare);
    this.#warn(`${lostText(lock.lost)}; stopping ${child.name}`);
    void child.stop('SIGTERM', leftMs);
  }

  #onSignal(signal: PassedSignal): void {
    const child = this.#child;
    const ends = signal === 'SIGTERM' || signal === 'SIGINT';
    if (child === undefined) {
      if (signal === 'SIGUSR1' || signal === 'SIGUSR2') return;
      this.#interruptedBy ??= signal;
      this.#interrupted.abort();
    } else if (!ends) {
      child.signal(signal);
    } else if (this.#isStopping) {
      this.#warn(`second signal: killing ${child.name}`);
      child.kill();
    } else {
      this.#isStopping = true;
      void child.stop(signal);
    }
  }

  async #unlock(lock: Lock): Promise<void> {
    try {
      await lock.unlock();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const { name, ttlMs } = this.#plan;
      this.#warn(
        `could not confirm the release (${failureSummary(error)}); ${name} is free within ${formatDuration(ttlMs)}`,
      );
    }
  }

  /** Prints who holds the lock. */
  async #reportHolder(): Promise<void> {
    const { name } = this.#plan;
    const { namespace } = this.#context;
    const listed = await this.#client.listLocks({ namespace, prefix: name }).catch(() => undefined);
    const lock = listed?.locks.find((each) => each.name === name);
    if (lock === undefined || this.#child !== undefined) return;
    this.#notice(`waiting for ${name}, held by ${ownerText(lock.holder)}`);
  }

  #notice(text: string): void {
    if (!this.#plan.quiet) this.#warn(text);
  }

  #warn(text: string): void {
    this.#context.output.message(`rollcall: ${text}`);
  }
}

function lostText({ reason }: AbortSignal): string {
  return reason instanceof Error ? reason.message : 'the lock is lost';
}

function end(shell: ChildProcess | undefined): void {
  if (shell?.pid === undefined || shell.exitCode !== null || shell.signalCode !== null) return;
  // Signal the group, to end its `sleep` too.
  send('SIGTERM', -shell.pid);
}
