import { expect, it } from 'vitest';
import type { ReplicaEvent } from '../../../../src/core/replica/events.ts';
import { Losses } from '../../../kit/simulator/run/losses.ts';

it('detects data loss that no fault explains, once per unrepaired loss', () => {
  const breaches: string[] = [];
  const suffered = new Set<string>();
  const violation = (_checker: string, text: string): void => void breaches.push(text);
  const losses = new Losses(
    { nowMs: 0, clockRateMax: 1, clockRateMin: 1, breach: violation },
    { member: () => ({ suffered }) },
  );
  const tell = (event: ReplicaEvent): void => losses.see({ kind: 'replica', member: 'a', life: 1, event });
  const damaged: ReplicaEvent = { kind: 'log-damaged', lastIndex: 1, problem: 'a bad page' };
  suffered.add('data');
  tell(damaged);
  suffered.clear();
  tell(damaged);
  expect(breaches).toEqual([]);
  tell({ kind: 'state-restored', index: 1 });
  // The member is killed before it reads the corrupt data, and reports it after the fault.
  suffered.add('data');
  losses.see({ kind: 'started', member: 'a', life: 1 });
  suffered.clear();
  tell(damaged);
  tell({ kind: 'state-restored', index: 1 });
  expect(breaches).toEqual([]);
  losses.see({ kind: 'loaded', member: 'a', life: 1, index: 1, revision: 1, hash: '' });
  tell(damaged);
  expect(breaches).toEqual(['a has lost data, and nothing was done to its disk: a bad page']);
});
