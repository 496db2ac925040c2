import { type Clock, nextTurn } from './clock.ts';

/** About a millisecond, if a step examines one instance or service. */
const stepsPerTurn = 500;

/** Runs the work in slices, yielding to the event loop between them. */
export async function inTurns<T>(work: Generator<void, T>, clock: Clock): Promise<T> {
  for (let steps = 1; ; steps++) {
    const step = work.next();
    if (step.done === true) return step.value;
    if (steps % stepsPerTurn === 0) await nextTurn(clock);
  }
}
