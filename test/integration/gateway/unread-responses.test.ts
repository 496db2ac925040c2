import { EventEmitter } from 'node:events';
import type { ServerResponse } from 'node:http';
import { expect, it } from 'vitest';
import { UnreadResponses, unreadLimits } from '../../../src/gateway/http/unread-responses.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

/** A caller that reads when it is told to. */
class Reader extends EventEmitter {
  isCutOff = false;

  read(): void {
    this.emit('close');
  }

  destroy(): void {
    this.isCutOff = true;
  }
}

it('limits the memory and lifetime of unread responses', () => {
  const clock = new ManualClock();
  const unread = new UnreadResponses(clock);
  const add = (bytes: number): Reader => {
    const reader = new Reader();
    unread.add(reader as unknown as ServerResponse, bytes);
    return reader;
  };
  const { bytesMax, msMax } = unreadLimits;
  const slow = add(bytesMax - 1);
  add(1).read();
  const last = add(1);
  expect(() => add(1)).toThrow('too many unread responses; try again');
  last.read();
  clock.advance(msMax);
  expect([slow.isCutOff, last.isCutOff]).toEqual([true, false]);
  slow.read();
  add(bytesMax);
  expect(() => add(1)).toThrow('too many unread responses');
});
