import type { Model, Operation } from './types.ts';

/** All states that one operation can lead to, including spontaneous changes before it. */
export type Successors<Input, Output, State> = (
  state: State,
  input: Input,
  output: Output | undefined,
) => readonly State[];

export function successorsOf<Input, Output, State>(
  model: Model<Input, Output, State>,
): Successors<Input, Output, State> {
  return (state, input, output) => {
    const next = model.step(state, input, output);
    return next === undefined ? [] : [next];
  };
}

/**
 * A brute-force reference checker for one key and few operations. It tries every order of the completed operations,
 * with every choice of open ones at every position.
 */
export function isOrderable<Input, Output, State>(
  operations: readonly Operation<Input, Output>[],
  initial: State,
  successors: Successors<Input, Output, State>,
): boolean {
  if (operations.every(({ end }) => end === Infinity)) return true;
  return operations.some((next) => {
    const rest = operations.filter((other) => other !== next);
    const isTooLate = rest.some((other) => endOf(other) < next.start);
    if (isTooLate) return false;
    const inTime = rest.filter((other) => (other.latest ?? Infinity) >= next.start);
    return successors(initial, next.input, next.output).some((state) => isOrderable(inTime, state, successors));
  });
}

function endOf({ end }: Operation<unknown, unknown>): number {
  return end;
}
