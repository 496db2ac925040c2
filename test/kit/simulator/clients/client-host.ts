import type { KeyText } from '../types.ts';
import { MachineClock } from '../world/process-clock.ts';
import type { World } from '../world/world-clock.ts';
import type { ClientWorld } from './client-process.ts';
import { ClientProcess } from './client-process.ts';
import { seedFor } from './draw.ts';
import { SimSession } from './sim-session.ts';
import type { WatchScope } from './sim-watch.ts';
import { SimWatch } from './sim-watch.ts';

/** How the processes of one host are made. */
export interface HostOptions {
  readonly name: string;
  /** Its processes never fail, and its clock is never touched. */
  readonly isSteady: boolean;
  readonly world: ClientWorld;
  readonly clock: World;
  readonly seed: number;
  /** The rate of its clock relative to true time. */
  readonly rate: number;
  readonly callTimeoutMs: number;
  readonly attemptTimeoutMs: number;
  readonly windowBytes: number;
}

/** A client's machine: its clock, its current process, and possibly a zombie process. */
export class ClientHost {
  readonly name: string;
  readonly isSteady: boolean;
  readonly machine: MachineClock;
  readonly #options: HostOptions;
  #process: ClientProcess;
  #started = 0;
  /** A paused process that was replaced and will resume later. */
  #former: ClientProcess | undefined;

  constructor(options: HostOptions) {
    this.#options = options;
    this.name = options.name;
    this.isSteady = options.isSteady;
    this.machine = new MachineClock(options.clock, options.rate);
    this.#process = this.#start();
  }

  get process(): ClientProcess {
    return this.#process;
  }

  get processes(): readonly ClientProcess[] {
    return this.#former === undefined ? [this.#process] : [this.#process, this.#former];
  }

  /** Crashes the process and starts a replacement after a delay. */
  crash(restartAfterMs: number, newValue: () => number): void {
    const left = leftBy(this.#process);
    this.#process.crash();
    this.#options.clock.setTimer(restartAfterMs, () => {
      if (!this.#process.isOver) return;
      this.#process = this.#start();
      void takeOver(this.#process, left, newValue);
    });
  }

  freeze(forMs: number): void {
    const process = this.#process;
    process.clock.freeze();
    this.#options.clock.setTimer(forMs, () => process.clock.thaw());
  }

  /**
   * Pauses the process and starts a replacement. The old process later resumes and runs alongside the new one for a
   * while. It must not take any instance back.
   */
  replace(frozenMs: number, besideMs: number, newValue: () => number): void {
    if (this.#former !== undefined) return;
    const former = this.#process;
    const left = leftBy(former);
    former.clock.freeze();
    this.#former = former;
    this.#process = this.#start();
    void takeOver(this.#process, left, newValue);
    const { clock } = this.#options;
    clock.setTimer(frozenMs, () => former.clock.thaw());
    clock.setTimer(frozenMs + besideMs, () => this.#endFormer());
  }

  /** Heals all faults, leaving one running process whose readers keep up. */
  mend(): void {
    this.#endFormer();
    this.machine.setRate(1);
    if (this.#process.isOver) this.#process = this.#start();
    this.#process.clock.thaw();
    this.#process.watchPauseMs = 0;
    for (const watch of [...this.#process.watches, ...this.#process.settingsWatches]) watch.pauseMs = 0;
  }

  #endFormer(): void {
    this.#former?.crash();
    this.#former = undefined;
  }

  #start(): ClientProcess {
    const { name, world, seed, callTimeoutMs, attemptTimeoutMs, windowBytes } = this.#options;
    this.#started += 1;
    return new ClientProcess({
      world,
      host: name,
      number: this.#started,
      machine: this.machine,
      seed: seedFor(seed, this.#started),
      callTimeoutMs,
      attemptTimeoutMs,
      windowBytes,
    });
  }
}

/** The most session instances of its predecessor that a process registers again explicitly. */
const takenOverMax = 3;

/** The state that a process passes to its replacement. */
interface Legacy {
  readonly keys: readonly KeyText[];
  /** The scope and resume point of a watch. */
  readonly watch: WatchScope | undefined;
}

function leftBy({ sessions, watches }: ClientProcess): Legacy {
  const keys = sessions.flatMap(({ started }) => [...started]).slice(-takenOverMax);
  const watch = watches.find(({ revision }) => revision > 0);
  return { keys, watch: watch === undefined ? undefined : { ...watch.scope, since: watch.revision } };
}

async function takeOver(process: ClientProcess, { keys, watch }: Legacy, newValue: () => number): Promise<void> {
  if (watch !== undefined) new SimWatch(process, watch, 0);
  if (keys.length === 0) return;
  const session = new SimSession(process, 2_000, true);
  await Promise.all(keys.map((key) => session.register(key, newValue())));
}
