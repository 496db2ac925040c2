import { expect, it } from 'vitest';
import { type Behaviour, Shop } from './shop.ts';

it.each<[Behaviour, Behaviour, boolean]>([
  [{}, { open: [1, 5_000] }, true],
  [{}, { open: [0.3, Infinity] }, true],
  [{ open: [0.1, Infinity] }, { open: [1, 10_000] }, true],
  [{ open: [1, 10_000] }, { open: [1, Infinity] }, true],
  [{ open: [1, Infinity] }, { open: [1, Infinity] }, false],
  [{ open: [0.2, Infinity] }, { open: [0.3, Infinity] }, false],
  [{ open: [1, 10_000] }, { open: [1, 15_000] }, false],
  [{ ms: 10_000 }, { open: [1, 10_000] }, false],
  [{}, { open: [1, 1_500] }, false],
])('beside the open bodies %o, those of a canary, %o, hold its step: %s', async (v1, v2, isHeld) => {
  const shop = await Shop.start('v1', 'v2');
  Object.assign(shop.versions, { v1, v2 });
  const { code, text } = await shop.run('rollout web v2 --max-wait 1m');
  expect(text.includes('of its response bodies were still open after')).toBe(isHeld);
  expect([code === 0, await shop.route()]).toEqual(isHeld ? [false, 'v2=5'] : [true, 'v2=100']);
});
