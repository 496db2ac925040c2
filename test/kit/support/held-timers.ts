import { onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { ManualClock } from '../fakes/manual-clock.ts';

/**
 * Moves the SystemClock timers of one duration to a manual clock, until the test ends. A test with real sockets can
 * then decide whether that timeout fires before or after a message.
 */
export function holdTimers(durationMs: number): ManualClock {
  const manual = new ManualClock();
  const system = new SystemClock();
  const setRealTimer = system.setTimer.bind(system);
  const spy = vi.spyOn(SystemClock.prototype, 'setTimer');
  spy.mockImplementation((ms, callback, options) =>
    ms === durationMs ? manual.setTimer(ms, callback) : setRealTimer(ms, callback, options),
  );
  onTestFinished(() => spy.mockRestore());
  return manual;
}
