import { onTestFinished, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';

/**
 * Advances time by at most 1 ms per turn of the event loop, until the test ends. A pause of the process then cannot
 * use up a timeout. For timers inside libraries such as grpc-js, with both ends of the connection in this process.
 */
export function paceTime(): void {
  const startMs = new SystemClock().monotonicMs();
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'],
    shouldAdvanceTime: true,
    advanceTimeDelta: 1,
  });
  const now = vi.spyOn(SystemClock.prototype, 'monotonicMs').mockImplementation(() => startMs + performance.now());
  onTestFinished(() => {
    now.mockRestore();
    vi.useRealTimers();
  });
}
