import { RollcallClient } from '../../src/client/client.ts';
import { commandsToTry, firstPort } from './hints.ts';
import type { Home } from './home.ts';
import { type Interruption, Interruptions } from './interruption.ts';
import { busyText, nextText, stepTimeoutMs } from './machine.ts';
import { isTaken } from './ports.ts';
import type { RunProcess } from './run-record.ts';
import type { Scene } from './scene.ts';
import { duration, type Screen, seconds } from './screen.ts';
import { Stage } from './stage.ts';
import { type Step, steps } from './steps.ts';

/** The fleet's lease TTL: short, to detect a crash quickly, except on a busy machine where a process may stall. */
const ttlMs = 3_000;
const busyTtlMs = 15_000;
/** The interval at which a slow step prints a progress message. */
const longMs = 20_000;
const logLines = 15;

type Outcome = { readonly step: Step; readonly held: boolean; readonly measured: string };

/** The overall outcome of the steps. `held` means that all passed. */
type Ending =
  { readonly kind: 'held' } | { readonly kind: 'failed' } | { readonly kind: 'interrupted'; readonly by: Interruption };

/** One run of the demo, from startup to shutdown. */
export class Run {
  readonly #screen: Screen;
  readonly #home: Home;
  readonly #stage: Stage;
  readonly #client: RollcallClient;
  readonly #scene: Scene;
  readonly #interruptions: Interruptions;
  readonly #outcomes: Outcome[] = [];
  /** Fails the current step when a process exits unexpectedly. */
  #onLoss: (error: Error) => void = () => undefined;
  /** Suppresses errors from a step that fails only because of the shutdown. */
  #ending = false;
  #playedMs = 0;

  constructor(screen: Screen, home: Home) {
    this.#screen = screen;
    this.#home = home;
    const busy = busyText();
    if (busy !== undefined) screen.alarm('npm start', `${busy}: everything takes longer`);
    const fleetTtlMs = busy === undefined ? ttlMs : busyTtlMs;
    this.#stage = new Stage({ home, ttlMs: fleetTtlMs, onLost: (name, how) => this.#lost(name, how) });
    this.#client = new RollcallClient({ servers: this.#stage.cluster.clientAddresses, callTimeoutMs: stepTimeoutMs });
    this.#scene = {
      screen,
      stage: this.#stage,
      client: this.#client,
      ttlMs: fleetTtlMs,
      watch: undefined,
      killed: undefined,
    };
    this.#interruptions = new Interruptions(() => process.exit(1));
    // Whatever way this process ends, short of SIGKILL, it takes its children with it.
    process.once('exit', () => this.#stage.killAll());
  }

  /** Resolves with the exit code once everything has ended. */
  async run(once: boolean): Promise<number> {
    let ending = await this.#play();
    this.#playedMs = this.#screen.elapsedMs;
    this.#summarize();
    if (ending.kind === 'failed') this.#explain();
    if (ending.kind === 'held' && !once) {
      await this.#invite();
      ending = { kind: 'interrupted', by: await this.#interruptions.first };
      if (ending.by.reason in { SIGINT: 0, SIGTERM: 0, SIGHUP: 0 }) ending = { kind: 'held' };
    }
    if (ending.kind === 'interrupted') this.#tell(ending.by);
    const left = await this.#end();
    if (ending.kind === 'interrupted') return ending.by.exitCode;
    return ending.kind === 'held' && left.length === 0 ? 0 : 1;
  }

  async #play(): Promise<Ending> {
    const interrupted = this.#interruptions.first.then((by): Ending => ({ kind: 'interrupted', by }));
    for (const [i, step] of steps.entries()) {
      const ending = await Promise.race([this.#playStep(step, `${i + 1}/${steps.length}`), interrupted]);
      if (ending === undefined) continue;
      this.#ending = true;
      return ending;
    }
    return { kind: 'held' };
  }

  /** Returns undefined if the step passed. */
  async #playStep(step: Step, position: string): Promise<Ending | undefined> {
    this.#screen.step(position, step.title);
    const loss = new Promise<never>((_resolve, reject) => {
      this.#onLoss = reject;
    });
    const slow = setInterval(() => {
      this.#screen.alarm('npm start', `still waiting; ${busyText() ?? 'the machine is not busy: see the logs'}`);
    }, longMs);
    try {
      const measured = await Promise.race([step.run(this.#scene), loss]);
      if (this.#ending) return undefined;
      this.#screen.held(measured);
      this.#outcomes.push({ step, held: true, measured });
      return undefined;
    } catch (error) {
      const measured = reasons(error);
      if (this.#ending) return undefined;
      this.#screen.failed(measured);
      this.#outcomes.push({ step, held: false, measured });
      return { kind: 'failed' };
    } finally {
      clearInterval(slow);
    }
  }

  #lost(name: string, how: string): void {
    this.#screen.alarm(name.replace(/^.*\//, ''), `has ended: ${how}`);
    this.#onLoss(new Error(`${name} exited unexpectedly: ${how}`));
  }

  #summarize(): void {
    this.#screen.title('Summary');
    for (const [i, { step, held, measured }] of this.#outcomes.entries()) {
      this.#screen.summary(held, `${i + 1}`, step.title, measured);
    }
  }

  /** Prints the log tails and the fleet's errors after a failure. */
  #explain(): void {
    for (const { id } of this.#stage.plans) {
      this.#screen.title(`The end of ${this.#stage.cluster.logFileOf(id)}`);
      this.#screen.faint(logTail(this.#stage, id));
    }
    for (const { name, errors } of this.#stage.fleet) {
      if (errors === '') continue;
      this.#screen.title(`Standard error of ${name}`);
      this.#screen.faint(errors.trimEnd());
    }
  }

  async #invite(): Promise<void> {
    const { size } = this.#scene.watch?.instances ?? { size: 0 };
    const [{ web } = { web: undefined }] = this.#stage.plans;
    const commands = commandsToTry(this.#stage, await isTaken(firstPort));
    this.#screen.title(`The cluster and its ${size} instances keep running until Ctrl-C.`);
    if (web !== undefined) this.#screen.text(`\nIn a browser: http://127.0.0.1:${web}/ui/`);
    this.#screen.text('In another terminal:');
    this.#screen.text('');
    for (const command of commands) this.#screen.text(`  ${command}`);
    this.#screen.text('');
    this.#screen.faint(`data and logs: ${this.#home.directory}; watch events appear below`);
    this.#screen.text('');
  }

  #tell({ reason, mute }: Interruption): void {
    if (mute) this.#screen.close();
    else this.#screen.alarm('npm start', `interrupted: ${reason}`);
  }

  /** Stops all processes and returns any that survived. */
  async #end(): Promise<readonly RunProcess[]> {
    const startMs = performance.now();
    this.#onLoss = () => undefined;
    this.#screen.step('end', 'The fleet deregisters itself, the members stop');
    await this.#stage.stopFleet();
    await this.#scene.watch?.close();
    this.#client.close();
    const left = await this.#stage.stopMembers();
    const tookMs = performance.now() - startMs;
    if (left.length > 0) {
      const names = left.map(({ name, pid }) => `${name} (pid ${pid})`).join(', ');
      this.#screen.failed(`still running: ${names}`);
    } else this.#screen.held(`${this.#stage.startedCount} processes were started, none is left; ${duration(tookMs)}`);
    const failed = this.#outcomes.find(({ held }) => !held);
    if (failed !== undefined) {
      this.#screen.failed(`FAILED: ${failed.step.title}: ${failed.measured}`);
      this.#screen.text(nextText(busyText()));
    } else if (this.#outcomes.length === steps.length) {
      this.#screen.held(`All ${steps.length} steps held, in ${seconds(this.#playedMs)}`);
    }
    return left;
  }
}

function logTail(stage: Stage, id: string): string {
  try {
    return stage.cluster.logTail(id, logLines);
  } catch (error) {
    return reasons(error);
  }
}

/** An error and what caused it, in one line. */
function reasons(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message} (${reasons(error.cause)})`;
}
