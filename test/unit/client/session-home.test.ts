import { beforeEach, describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { clientLimits } from '../../../src/client/limits.ts';
import { SessionHome } from '../../../src/client/session/session-home.ts';

const { sessionHomeMsMin: min, sessionHomeMsMax: max } = clientLimits;
let clock: ManualClock;
let home: SessionHome;

beforeEach(() => {
  clock = new ManualClock();
  home = new SessionHome(clock, new SeededRandom(1));
});

/** Whether it is due between this delay and twice as much from now. */
function isDueAfter(delayMs: number): boolean {
  const inMs = home.dueMs - clock.monotonicMs();
  return inMs >= delayMs && inMs < 2 * delayMs;
}

describe('returning to the first member', () => {
  it('backs off after each failure, up to the limit', () => {
    home.away();
    for (let delayMs = min; delayMs < max; delayMs *= 2) {
      expect(isDueAfter(delayMs)).toBe(true);
      home.failed();
    }
    expect(isDueAfter(max)).toBe(true);
    home.failed();
    expect(isDueAfter(max)).toBe(true);
  });

  it('backs off after a stay shorter than the minimum delay, and resets after a longer one', () => {
    home.arrived();
    expect(home.dueMs).toBe(Number.POSITIVE_INFINITY);
    clock.advance(min - 1);
    home.away();
    expect(isDueAfter(2 * min)).toBe(true);
    home.arrived();
    clock.advance(min);
    home.away();
    expect(isDueAfter(min)).toBe(true);
  });
});
