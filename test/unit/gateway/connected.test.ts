import { expect, it, vi } from 'vitest';
import { retryLimits } from '../../../src/domain/balance/retries.ts';
import { setConnectTimer } from '../../../src/gateway/connected.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('destroys a connection after the connect timeout', () => {
  const clock = new ManualClock();
  const destroy = vi.fn<(error: Error) => void>();
  setConnectTimer(clock, { destroy });
  clock.advance(retryLimits.connectMsMax - 1);
  expect(destroy).not.toHaveBeenCalled();
  clock.advance(1);
  expect(destroy).toHaveBeenCalledOnce();
});

it('keeps a connection that was established during a process pause', () => {
  const clock = new ManualClock();
  const destroy = vi.fn<(error: Error) => void>();
  const timer = setConnectTimer(clock, { destroy });
  // The connect event follows the expired timer in the same turn.
  clock.setTimer(retryLimits.connectMsMax, () => timer.cancel());
  clock.advance(retryLimits.connectMsMax);
  expect(destroy).not.toHaveBeenCalled();
});
