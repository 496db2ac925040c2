import type { Clock } from '../base/clock.ts';
import { untilCalled } from '../base/until-called.ts';
import type { ProblemsListed } from '../client/types.ts';
import { AlertGroup, isFiring, isNews, type Timing, type TrackedAlert } from './alert-group.ts';
import { type Filter, type Observation, Observer } from './alerts.ts';
import { readState, writeState } from './state-file.ts';

/** A failure to deliver a message. Its text has no secret. */
export class TargetError extends Error {
  readonly retryAfterMs: number;

  constructor(message: string, retryAfterMs: number = 0) {
    super(message);
    this.retryAfterMs = retryAfterMs;
  }
}

/** Resolves once the target has the message. */
export type Sender = (alerts: readonly TrackedAlert[], cluster: string, nowMs: number) => Promise<void>;

export interface Target {
  /** For the log. */
  readonly name: string;
  readonly send: Sender;
  readonly timing: Timing;
  readonly statePath: string;
}

export interface NotifierOptions {
  readonly targets: readonly Target[];
  readonly filter: Filter;
  readonly cluster: string;
  readonly everyMs: number;
  readonly read: () => Promise<ProblemsListed | Error>;
  readonly clock: Clock;
  readonly log: (text: string) => void;
}

const pauseMsMin = 5_000;
const pauseMsMax = 60_000;

/** Reads the list until the signal is aborted. No target waits for another. */
export async function runNotifier(options: NotifierOptions, signal: AbortSignal): Promise<void> {
  const { clock, everyMs, filter, log, read, targets } = options;
  const observer = new Observer(filter, clock.wallMs());
  const deliveries = await Promise.all(
    targets.map(
      async (each) => new Delivery(each, new AlertGroup(each.timing, await readState(each.statePath, log)), options),
    ),
  );
  let hasFailed = false;
  while (!signal.aborted) {
    const pause = untilCalled<void>((listener) => {
      const timer = clock.setTimer(everyMs, listener);
      return () => timer.cancel();
    }, signal).catch(() => undefined);
    const result = await read();
    if (result instanceof Error !== hasFailed)
      log(
        result instanceof Error
          ? `the list of problems cannot be read: ${result.message}`
          : 'the list can be read again',
      );
    hasFailed = result instanceof Error;
    const observation = observer.observe(result, clock.wallMs());
    if (!signal.aborted) for (const each of deliveries) each.update(observation);
    await pause;
  }
  // A message that is on its way must be recorded, or a restart would repeat it.
  await Promise.all(deliveries.map(async ({ sending }) => sending));
}

class Delivery {
  sending: Promise<void> | undefined;
  readonly #target: Target;
  readonly #group: AlertGroup;
  readonly #options: NotifierOptions;
  #failures = 0;
  #retryMs = 0;

  constructor(target: Target, group: AlertGroup, options: NotifierOptions) {
    this.#target = target;
    this.#group = group;
    this.#options = options;
  }

  update(observation: Observation): void {
    const { clock } = this.#options;
    if (this.sending !== undefined) return;
    this.#group.observe(observation, clock.wallMs());
    if (clock.monotonicMs() < this.#retryMs || !this.#group.isDue(clock.wallMs())) return;
    this.sending = this.#send().finally(() => (this.sending = undefined));
  }

  async #send(): Promise<void> {
    const [{ clock, cluster, log }, { name, send, statePath }] = [this.#options, this.#target];
    const { alerts } = this.#group;
    try {
      await send(alerts, cluster, clock.wallMs());
    } catch (error) {
      const wantedMs = error instanceof TargetError ? error.retryAfterMs : 0;
      const pauseMs = Math.max(wantedMs, Math.min(pauseMsMin * 2 ** this.#failures++, pauseMsMax));
      this.#retryMs = clock.monotonicMs() + pauseMs;
      return log(`${name}: ${(error as Error).message}; next attempt in ${pauseMs / 1_000} s`);
    }
    const open = alerts.filter(isFiring).length;
    if (this.#failures > 0 || alerts.some(isNews))
      log(`${name}: sent; alerts: ${open} open, ${alerts.length - open} ended`);
    this.#failures = 0;
    await writeState(statePath, this.#group.sent(clock.wallMs())).catch((error: Error) =>
      log(`${statePath} cannot be written, so a restart may repeat a message: ${error.message}`),
    );
  }
}

/** Sends one alert that ends by itself. Resolves with each target's error, or undefined. */
export function sendTest({ clock, cluster, filter, targets }: NotifierOptions): Promise<(Error | undefined)[]> {
  const texts = { title: 'this is a test of `rollcall notify`', evidence: '', next: 'nothing', changes: [] };
  const problem = { id: 'test', kind: 'test', sinceMs: clock.wallMs(), recurrences: 0, ...texts };
  const service = filter.targets[0]?.replace(/\*$/, 'test') ?? '';
  const alert = {
    service,
    topic: 'test',
    severity: filter.severity,
    problem,
    state: 'open',
    seenMs: 0,
  } as const;
  return Promise.all(
    targets.map(({ send }) =>
      send([alert], cluster, clock.wallMs()).then(
        () => undefined,
        (error: Error) => error,
      ),
    ),
  );
}
