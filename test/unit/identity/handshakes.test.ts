import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { HandshakeQueue } from '../../../src/relay/handshakes.ts';
import { relayLimits } from '../../../src/relay/limits.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('limits the concurrent handshakes of one address, until they end or stall', async () => {
  const { handshakeCountsMs, handshakesPerAddress: max } = relayLimits;
  const clock = new ManualClock();
  const queue = new HandshakeQueue(clock);
  const begun = { busy: 0, other: 0 };
  const settled = async () => {
    for (let turn = 0; turn < 3 * max; turn++) await nextTurn();
    return begun;
  };
  const ends = Array.from({ length: 3 * max }, () => queue.add('busy', () => begun.busy++));
  queue.add('other', () => begun.other++);
  expect(await settled()).toEqual({ busy: max, other: 1 });
  ends[0]?.();
  expect(await settled()).toEqual({ busy: max + 1, other: 1 });
  clock.advance(handshakeCountsMs);
  expect(await settled()).toEqual({ busy: 2 * max + 1, other: 1 });
});
