import type { Clock, Timer } from '../../../../src/base/clock.ts';
import type { World } from './world-clock.ts';

/**
 * The clock of one machine, as its processes read it: it may run fast or slow against true time, and its wall clock may
 * jump. It outlasts processes.
 */
export class MachineClock {
  readonly world: World;
  #rate: number;
  /** The time of the last rate change, by the world clock and by this one. */
  #sinceWorldMs = 0;
  #sinceMs = 0;
  #wallOffsetMs = 0;
  /** Each rate that it had, with where it began. */
  readonly #former: { readonly worldMs: number; readonly ms: number; readonly rate: number }[] = [];

  /** @param rate Milliseconds of this clock for each of the world. */
  constructor(world: World, rate: number = 1) {
    this.world = world;
    this.#rate = rate;
  }

  get rate(): number {
    return this.#rate;
  }

  nowMs(): number {
    return this.#sinceMs + (this.world.monotonicMs() - this.#sinceWorldMs) * this.#rate;
  }

  /** Converts a time of this clock to world time. */
  worldMsAt(ms: number): number {
    if (ms >= this.#sinceMs) return this.#sinceWorldMs + (ms - this.#sinceMs) / this.#rate;
    const former = this.#former.findLast((one) => one.ms <= ms);
    return former === undefined ? 0 : former.worldMs + (ms - former.ms) / former.rate;
  }

  wallMs(): number {
    return Math.floor(this.world.wallMs() + this.#wallOffsetMs);
  }

  setRate(rate: number): void {
    this.#former.push({ worldMs: this.#sinceWorldMs, ms: this.#sinceMs, rate: this.#rate });
    this.#sinceMs = this.nowMs();
    this.#sinceWorldMs = this.world.monotonicMs();
    this.#rate = rate;
  }

  /** Steps the wall clock, as a time server or an operator would. */
  jumpWall(ms: number): void {
    this.#wallOffsetMs += ms;
  }
}

/**
 * The clock of one process. Callbacks are dropped after the process ends, and held while it is frozen. On resuming, it
 * follows the order of Node.js: due timers, then sockets, then next-turn callbacks.
 */
export class ProcessClock implements Clock {
  readonly #machine: MachineClock;
  #ended = false;
  #held: Call[] | undefined;

  constructor(machine: MachineClock) {
    this.#machine = machine;
  }

  get isFrozen(): boolean {
    return this.#held !== undefined;
  }

  get isOver(): boolean {
    return this.#ended;
  }

  end(): void {
    this.#ended = true;
    this.#held = undefined;
  }

  freeze(): void {
    this.#held ??= [];
  }

  /** Runs the held callbacks. Socket reads follow them. */
  thaw(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const call of held) this.#run(call);
  }

  wallMs(): number {
    return this.#machine.wallMs();
  }

  monotonicMs(): number {
    return this.#machine.nowMs();
  }

  setTimer(ms: number, callback: () => void): Timer {
    if (this.#ended) return nothing;
    const { world, rate } = this.#machine;
    // A pending timer keeps its due time if the rate changes. The error is small.
    const dueMs = world.monotonicMs() + Math.max(1, Math.ceil(ms)) / rate;
    const call = new Call(callback);
    call.timer = world.at(dueMs, () => this.#run(call));
    return call;
  }

  nextTurn(callback: () => void): Timer {
    if (this.#ended) return nothing;
    const call = new Call(callback);
    call.timer = this.#machine.world.nextTurn(() => this.#run(call));
    return call;
  }

  #run(call: Call): void {
    if (this.#ended) return;
    if (this.#held === undefined) call.callback?.();
    else this.#held.push(call);
  }
}

/**
 * A scheduled callback, which cancelling clears. A held call can still be cancelled by one that runs before it when the
 * process resumes.
 */
class Call implements Timer {
  callback: (() => void) | undefined;
  timer: Timer | undefined;

  constructor(callback: () => void) {
    this.callback = callback;
  }

  cancel(): void {
    this.callback = undefined;
    this.timer?.cancel();
  }
}

const nothing: Timer = { cancel: () => undefined };
