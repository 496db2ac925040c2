import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { linkSignals } from '../../../src/client/linked-signal.ts';
import { countKept } from '../../kit/support/collect-garbage.ts';

it('aborts all links through one listener, and leaves their other sources', () => {
  const [first, second] = [new AbortController(), new AbortController()];
  const links = Array.from({ length: 20 }, () => linkSignals(first.signal, undefined, second.signal));
  expect(getEventListeners(first.signal, 'abort')).toHaveLength(1);
  second.abort('stop');
  expect(links.map(({ signal }) => signal.reason as unknown)).toEqual(Array(20).fill('stop'));
  expect(getEventListeners(first.signal, 'abort')).toEqual([]);
});

it("aborts although the program's own listener stops the event", () => {
  const source = new AbortController();
  source.signal.addEventListener('abort', (event) => event.stopImmediatePropagation());
  const { signal } = linkSignals(source.signal);
  source.abort();
  expect(signal.aborted).toBe(true);
});

it('has the reason of the first source that has already aborted', () => {
  const { signal } = new AbortController();
  expect(linkSignals(signal, AbortSignal.abort('a'), AbortSignal.abort('b')).signal.reason).toBe('a');
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

it('frees unlinked signals, and still aborts the others', async () => {
  const source = new AbortController();
  const unlinked = () => {
    const { signal, unlink } = linkSignals(source.signal);
    unlink();
    return new WeakRef(signal);
  };
  const [before, kept, after] = [unlinked(), linkSignals(source.signal), unlinked()];
  expect(await countKept([before, after])).toBe(0);
  source.abort();
  expect(kept.signal.aborted).toBe(true);
});
