import { ChildCommand } from './child-command.ts';
import type { PassedSignal } from '../context.ts';
import { exitCodes } from '../exit-codes.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { jsonLine } from '../output/output.ts';

type WatchState = JsonFields<'rollcall.present.v1'>;

interface Change {
  /** The input of the run, read when it starts. */
  readonly state: () => WatchState;
  /** The command has succeeded. @param isLatest Nothing has changed since it started. */
  readonly onApplied: (state: WatchState, isLatest: boolean) => void;
}

export interface ChangeRunnerOptions {
  readonly command: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
  /** From the signal to SIGKILL, ms. */
  readonly graceMs: number;
  readonly endsWithFirst: boolean;
  readonly endsWithFailure: boolean;
  readonly report: (text: string) => void;
  /** Called once, when no further run will start. */
  readonly onOver: () => void;
}

/**
 * Runs a command after changes, one run at a time. Changes during a run are coalesced into one more run, which gets the
 * instances as of its start.
 */
export class ChangeRunner {
  readonly #options: ChangeRunnerOptions;
  #child: ChildCommand | undefined;
  #working: Promise<void> | undefined;
  #next: Change | undefined;
  #over = false;
  #stopping = false;
  #exitCode: number = exitCodes.ok;
  #failure: Error | undefined;

  constructor(options: ChangeRunnerOptions) {
    this.#options = options;
  }

  changed(change: Change): void {
    this.#next = change;
    this.#working ??= this.#work();
  }

  /** Passes on SIGUSR1 and SIGUSR2. Other signals end the runs, and a second one kills the current run. */
  onSignal(signal: PassedSignal): void {
    if (signal === 'SIGUSR1' || signal === 'SIGUSR2') {
      this.#child?.signal(signal);
      return;
    }
    if (this.#stopping) {
      // A closed terminal sends SIGHUP more than once.
      if (signal !== 'SIGHUP') this.#child?.kill();
      return;
    }
    this.#stopping = true;
    this.#end();
    void this.#child?.stop(signal);
  }

  /** Resolves when no command is running. */
  async drained(): Promise<void> {
    await this.#working;
  }

  /** The exit code of the whole watch. @throws CliError if the command could not be started. */
  result(): number {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#exitCode;
  }

  async #work(): Promise<void> {
    try {
      while (this.#next !== undefined && !this.#over) await this.#run(this.#next);
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(String(error));
      this.#end();
    } finally {
      this.#working = undefined;
    }
  }

  async #run({ onApplied, state }: Change): Promise<void> {
    const present = state();
    this.#next = undefined;
    const { command, environment, endsWithFirst, endsWithFailure, graceMs, report } = this.#options;
    const child = await ChildCommand.start({
      command,
      environment: { ...environment, ROLLCALL_REVISION: String(present.revision) },
      input: `${jsonLine('rollcall.present.v1', present)}\n`,
      graceMs,
      warn: report,
    });
    this.#child = child;
    // The signal may have come while it was being started.
    if (this.#stopping) void child.stop('SIGTERM');
    const exitCode = await child.ended();
    this.#child = undefined;
    if (this.#stopping) return;
    if (exitCode === 0) onApplied(present, this.#next === undefined);
    const last = endsWithFirst || (endsWithFailure && exitCode !== 0);
    if (exitCode !== 0) report(`${command[0]} exited with ${exitCode}${last ? '' : '; waiting for the next change'}`);
    if (!last) return;
    this.#exitCode = exitCode;
    this.#end();
  }

  #end(): void {
    if (this.#over) return;
    this.#over = true;
    this.#options.onOver();
  }
}
