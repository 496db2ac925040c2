import type { Clock } from '../../../base/clock.ts';
import type { Container } from './docker-api.ts';

/** By the numbers of Linux, where the containers run even if this process does not. */
const signals = 'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM'.split(' ');
const laterSignals: Readonly<Record<string, number>> = { WINCH: 28, PWR: 30, RTMIN: 34 };
const defaultStopSeconds = 10;
const marginMs = 5_000;

/** The containers that were signalled to stop. Until they end, the engine describes them as running and healthy. */
export class StopSignals {
  readonly #clock: Clock;
  readonly #signalled = new Map<string, { readonly startedAt: string; readonly untilMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Ignores other signals, such as SIGHUP for a reload. */
  add({ Config, Id, State }: Container, signal: string): void {
    if (![numberOf('KILL'), numberOf(String(Config.StopSignal || 'TERM'))].includes(numberOf(signal))) return;
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { untilMs }] of this.#signalled) if (untilMs <= nowMs) this.#signalled.delete(id);
    const seconds = Config.StopTimeout ?? 0;
    // With a negative timeout, Docker waits without end.
    const timeoutMs = seconds < 0 ? Infinity : Math.max(seconds, defaultStopSeconds) * 1_000;
    this.#signalled.set(Id, { startedAt: State.StartedAt, untilMs: nowMs + timeoutMs + marginMs });
  }

  forget(id: string): void {
    this.#signalled.delete(id);
  }

  /** False again once the container has restarted, or has survived its stop timeout. */
  has({ Id, State }: Container): boolean {
    const signalled = this.#signalled.get(Id);
    return signalled?.startedAt === State.StartedAt && this.#clock.monotonicMs() < signalled.untilMs;
  }
}

/** @param signal Such as `15`, `SIGTERM` or `RTMIN+3`. */
function numberOf(signal: string): number {
  if (/^\d+$/.test(signal)) return Number(signal);
  const [name = '', offset = '0'] = signal.toUpperCase().replace(/^SIG/, '').split('+');
  return (laterSignals[name] ?? signals.indexOf(name) + 1) + Number(offset);
}
