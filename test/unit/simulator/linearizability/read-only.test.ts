import { expect, it } from 'vitest';
import { Draw } from '../../../kit/simulator/clients/draw.ts';
import { checkLinearizable } from '../../../kit/simulator/linearizability/check-linearizable.ts';
import {
  type RegisterInput,
  registerModel,
  type RegisterOutput,
} from '../../../kit/simulator/linearizability/register-model.ts';
import type { Operation } from '../../../kit/simulator/linearizability/types.ts';

const withShortcut: typeof registerModel = {
  ...registerModel,
  isReadOnly: (_, output) => output.kind === 'value' || (output.kind === 'swapped' && !output.swapped),
};

function randomOperation(draw: Draw): Operation<RegisterInput, RegisterOutput> {
  const value = draw.below(3);
  const { input, output } = draw.pick<{ input: RegisterInput; output: RegisterOutput }>([
    { input: { kind: 'read' }, output: { kind: 'value', value } },
    { input: { kind: 'write', value }, output: { kind: 'written' } },
    { input: { kind: 'cas', from: draw.below(3), to: value }, output: { kind: 'swapped', swapped: draw.chance(0.5) } },
  ]);
  const start = draw.below(10);
  const outcome = draw.chance(0.25) ? { end: Infinity, output: undefined } : { end: start + draw.below(10), output };
  return { client: 'c', key: 'k', start, input, ...outcome };
}

it('reaches the same verdict if it orders read-only operations first', () => {
  const verdicts = Array.from({ length: 1_000 }, (_, seed) => {
    const draw = new Draw(seed, 0);
    const history = Array.from({ length: 10 }, () => randomOperation(draw));
    const { ok } = checkLinearizable(history, registerModel);
    expect({ seed, ok: checkLinearizable(history, withShortcut).ok }).toEqual({ seed, ok });
    return ok;
  });
  expect(new Set(verdicts)).toEqual(new Set([true, false]));
});
