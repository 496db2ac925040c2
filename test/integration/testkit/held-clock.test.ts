import { expect, it } from 'vitest';
import { HeldClock } from '../../../src/testkit/held-clock.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('runs overdue callbacks in order after release, except cancelled ones', () => {
  const time = new ManualClock();
  const clock = new HeldClock(time);
  const ran: string[] = [];
  clock.setTimer(10, () => ran.push('early'));
  clock.setTimer(30, () => ran.push('timer'));
  clock.nextTurn(() => ran.push('turn'));
  const cancelled = clock.setTimer(30, () => ran.push('cancelled'));
  time.advance(10);
  clock.hold();
  clock.nextTurn(() => ran.push('turn of the pause'));
  time.advance(100);
  cancelled.cancel();
  expect(ran).toEqual(['turn', 'early']);
  expect(clock.monotonicMs()).toBe(110);
  clock.release();
  time.advance(0);
  expect(ran).toEqual(['turn', 'early', 'turn of the pause', 'timer']);
});
