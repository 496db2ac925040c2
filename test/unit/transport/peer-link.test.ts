import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import { type LinkOwner, PeerLink } from '../../../src/core/transport/peer-link.ts';
import type { PeerWire } from '../../../src/core/transport/peer-wire.ts';
import { transportDefaults as limits } from '../../../src/core/transport/transport-limits.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

it('a link drops a message above the size limit, and sends one at the limit', () => {
  const clock = new ManualClock();
  const head = new Uint8Array(10);
  const written: number[] = [];
  const openMessages: PeerWire['openMessages'] = (_address, events) => {
    clock.nextTurn(() => events.onAccepted(head));
    return { write: (batch) => void written.push(batch.length), end: () => undefined, cancel: () => undefined };
  };
  const owner = {
    batchHead: () => head,
    onResponse: () => undefined,
    onConnected: () => undefined,
  } as unknown as LinkOwner;
  const wire = { openMessages } as PeerWire;
  const link = new PeerLink({ to: 'b', address: 'b:1', wire, clock, random: new SeededRandom(1), limits, owner });
  link.start();
  clock.advance(1);
  const send = (bytes: number): boolean => link.send([{ bytes, parts: [new Uint8Array(bytes)] }]);
  expect([send(limits.messageBytesMax - 9), send(limits.messageBytesMax - 10)]).toEqual([false, true]);
  clock.advance(1);
  expect(written).toEqual([10, limits.messageBytesMax]);
});
