import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { CallCost, provesNoSpeed, type WaitingCall } from '../../../../src/domain/balance/call-cost.ts';

type Step = { at: number } & (
  | { op: 'begin'; target: string; call: string }
  | { op: 'end'; call: string; status: number }
  | { op: 'cost'; target: string; share: number; cost: number }
  | { op: 'pick'; first: string; firstShare: number; second: string; secondShare: number; times: number; takes: string }
);

const file = new URL('../../../golden/slow-instance.json', import.meta.url);
const vectors = JSON.parse(readFileSync(file, 'utf8')) as { name: string; steps: Step[] }[];

it.each(vectors)('$name', ({ steps }) => {
  const costs = new Map(['a', 'b', 'c'].map((id) => [id, new CallCost()]));
  const of = (id: string): CallCost => must(costs.get(id), id);
  const calls = new Map<string, readonly [CallCost, WaitingCall]>();
  for (const step of steps) {
    if (step.op === 'begin') calls.set(step.call, [of(step.target), of(step.target).begin(step.at)]);
    else if (step.op === 'end') {
      const [cost, call] = must(calls.get(step.call), step.call);
      cost.end(call, step.at, step.status === 0 || provesNoSpeed(step.status));
    } else if (step.op === 'cost') expect(of(step.target).at(step.at, step.share)).toBeCloseTo(step.cost, 3);
    else {
      for (let i = 0; i < step.times; i++) {
        const yields = of(step.first).yieldsTo(of(step.second), step.at, step.firstShare, step.secondShare);
        expect(yields ? step.second : step.first).toBe(step.takes);
      }
    }
  }
});

it('remembers only the newest 100 waiting calls, and still measures the others', () => {
  const cost = new CallCost();
  const first = cost.begin(0);
  for (let i = 0; i < 150; i++) cost.begin(40);
  expect(cost.at(50, 1)).toBe(10 * 101);
  cost.end(first, 50, false);
  expect(cost.at(50, 1)).toBe(50 * 101);
});
