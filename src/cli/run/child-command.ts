import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { spawn, spawnSync } from 'node:child_process';
import { constants } from 'node:os';
import { CliError } from '../exit-codes.ts';
import { groupEnded, isGroupRunning, processesThat, send } from './process-group.ts';
import { formatDuration } from '../values.ts';

/** The exit codes of shells for a command that cannot be started. */
const notExecutable = 126;
const notFound = 127;
/** Keyboard signals, which a terminal sends to the whole foreground process group. */
const ofKeyboard: ReadonlySet<string> = new Set(['SIGINT', 'SIGQUIT']);
/** Shells report death by a signal as this plus the signal number. */
const signalBase = 128;
/** Stopping a process with several threads takes a moment. */
const stoppedMs = 50;
/** A process that still runs this long after SIGKILL belongs to another user, or hangs in the kernel. */
const killedMs = 2_000;

export interface ChildOptions {
  readonly command: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** Its standard input; undefined: it inherits ours. */
  readonly input?: string;
  /** Time between the stop signal and SIGKILL. */
  readonly graceMs: number;
  readonly warn: (text: string) => void;
}

/**
 * A child process that inherits our standard output and error. It has its own process group, so Ctrl-C reaches only
 * this program, which forwards it once, at the right time. Stopping it ends the whole group, including descendants: a
 * signal to a script often leaves the script's children running.
 */
export class ChildCommand {
  readonly #process: ChildProcess;
  readonly #options: ChildOptions;
  readonly name: string;
  /** Resolves with its exit code, or with 128 plus the number of the signal that killed it. The group may live on. */
  readonly exited: Promise<number>;
  #stopped: Promise<number> | undefined;
  #rest: Promise<void> | undefined;
  #killedAtMs = Number.POSITIVE_INFINITY;
  /** Its process group has ended, or was left alone. */
  #isOver = false;

  /** @throws CliError 126 or 127 if it cannot be started. */
  static async start(options: ChildOptions): Promise<ChildCommand> {
    const { command, environment, input } = options;
    const [file = '', ...args] = command;
    const started = spawned(file, args, {
      stdio: [input === undefined ? 'inherit' : 'pipe', 'inherit', 'inherit'],
      env: environment,
      detached: true,
    });
    const child = new ChildCommand(file, started, options);
    await new Promise<void>((resolve, reject) => {
      started.once('spawn', resolve);
      started.once('error', (error) => reject(notStarted(file, error)));
    });
    process.on('SIGTSTP', child.#suspend);
    // A command need not read all of its input.
    started.stdin?.on('error', () => {});
    started.stdin?.end(input);
    return child;
  }

  /**
   * Finds out whether the system would start a command now, without starting it.
   *
   * @throws CliError as `start`.
   */
  static check({ command, environment }: Pick<ChildOptions, 'command' | 'environment'>): void {
    const [file = '', ...args] = command;
    // Pass the real arguments and environment, because the OS limits their size.
    const script = 'found=$(command -v -- "$0") || exit 127; case $found in */*) test -x "$found" || exit 126;; esac';
    const { error, status } = spawnSync('/bin/sh', ['-c', script, file, ...args], {
      env: environment,
      stdio: 'ignore',
    });
    if (error !== undefined) throw notStarted(file, error);
    if (status === notFound) throw notStarted(file, { code: 'ENOENT', message: 'not found' });
    if (status === notExecutable) throw notStarted(file, { code: 'EACCES', message: 'permission denied' });
  }

  private constructor(name: string, started: ChildProcess, options: ChildOptions) {
    this.name = name;
    this.#process = started;
    this.#options = options;
    this.exited = new Promise((resolve) => {
      started.once('exit', (code, signal) => {
        resolve(code ?? signalBase + (signal === null ? 0 : constants.signals[signal]));
      });
    });
  }

  get running(): boolean {
    return this.#process.exitCode === null && this.#process.signalCode === null;
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  /**
   * Like `exited`, but also waits for the whole process group if the command was stopped or killed. A command that
   * exits by itself may have started a background server on purpose, which is left running.
   */
  async ended(): Promise<number> {
    const exitCode = await this.exited;
    if (this.#stopped !== undefined || this.#process.signalCode !== null) return this.#stopped ?? this.stop('SIGTERM');
    if (isGroupRunning(this.pid)) {
      this.#options.warn(`${this.name} has exited, but processes that it started still run in the background`);
    }
    this.#over();
    return exitCode;
  }

  /** Keyboard signals go to the whole process group, as in a terminal. */
  signal(signal: NodeJS.Signals): void {
    if (ofKeyboard.has(signal)) this.#signalGroup(signal);
    else if (this.running) this.#process.kill(signal);
  }

  /**
   * Sends a reload signal. It would kill a command that has no handler for it, so in that case it goes to the processes
   * in the group that have one. Returns false if none does.
   */
  notify(signal: NodeJS.Signals): boolean {
    const listening = processesThat('handle', signal, this.pid);
    if (listening === undefined || listening.includes(this.pid)) this.signal(signal);
    else for (const pid of listening) send(signal, pid);
    return listening?.length !== 0;
  }

  /** Sends SIGKILL to its process group. Returns false if that has ended. */
  kill(): boolean {
    this.#killedAtMs = Math.min(this.#killedAtMs, performance.now());
    return this.#signalGroup('SIGKILL');
  }

  /**
   * Signals the command, and then the rest of its group. Sends SIGKILL after `graceMs`.
   *
   * @returns As `exited`, when the whole process group has ended.
   */
  stop(signal: NodeJS.Signals, graceMs = this.#options.graceMs): Promise<number> {
    const stopped = this.#stop(signal, graceMs);
    this.#stopped ??= stopped;
    return stopped;
  }

  async #stop(signal: NodeJS.Signals, graceMs: number): Promise<number> {
    this.signal(signal);
    const timer = setTimeout(() => {
      const what = this.running ? `${this.name} (pid ${this.pid})` : `what ${this.name} has started`;
      this.#options.warn(`${what} still runs ${formatDuration(graceMs)} after ${signal}: killing it`);
      this.kill();
    }, graceMs);
    try {
      const exitCode = await this.exited;
      await (this.#rest ??= this.#endRest(signal));
      return exitCode;
    } finally {
      clearTimeout(timer);
    }
  }

  async #endRest(signal: NodeJS.Signals): Promise<void> {
    if (this.#isOver) return;
    // Ctrl-C has reached the whole group, but a shell's background jobs ignore it.
    const deaf = ofKeyboard.has(signal) ? processesThat('ignore', signal, this.pid) : undefined;
    for (const pid of deaf ?? [-this.pid]) send('SIGTERM', pid);
    await groupEnded(this.pid, () => performance.now() - this.#killedAtMs > killedMs);
    this.#over();
  }

  #over(): void {
    this.#isOver = true;
    process.off('SIGTSTP', this.#suspend);
  }

  #signalGroup(signal: NodeJS.Signals): boolean {
    // If the group belongs to another user, the first process may still be ours.
    return !this.#isOver && (send(signal, -this.pid) || (this.running && this.#process.kill(signal)));
  }

  /** Ctrl-Z in a terminal reaches only this program: the command stops and continues with it. */
  readonly #suspend = (): void => {
    this.#signalGroup('SIGSTOP');
    // Without the listener, the signal stops this process, unless there is no shell that could continue it.
    process.off('SIGTSTP', this.#suspend);
    process.kill(process.pid, 'SIGTSTP');
    setTimeout(() => {
      this.#signalGroup('SIGCONT');
      if (!this.#isOver) process.on('SIGTSTP', this.#suspend);
    }, stoppedMs);
  };
}

/** @throws CliError if spawn fails synchronously, as with an oversized environment. */
function spawned(file: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  try {
    return spawn(file, args, options);
  } catch (error) {
    throw notStarted(file, error as NodeJS.ErrnoException);
  }
}

/** Why a command did not start, and what to do. */
const startFailures: ReadonlyMap<string, readonly [why: string, hint: string]> = new Map([
  ['ENOENT', ['not found', 'write the command as in a shell: a name in PATH, or a path']],
  ['E2BIG', ['its variables and arguments are too long together', 'shorten them, or pass long values in files']],
]);

function notStarted(file: string, error: Pick<NodeJS.ErrnoException, 'code' | 'message'>): CliError {
  const absent = error.code === 'ENOENT';
  const [why, hint] = startFailures.get(error.code ?? '') ?? [
    error.message,
    'check that it is a program and may be executed: `ls -l`',
  ];
  return new CliError(absent ? notFound : notExecutable, `${file} cannot be started: ${why}`, hint, {
    reason: absent ? 'COMMAND_NOT_FOUND' : 'COMMAND_NOT_STARTED',
    code: absent ? 'NOT_FOUND' : 'FAILED_PRECONDITION',
    field: 'CMD',
  });
}
