import { expect, it } from 'vitest';
import { boxHeight, boxWidth, layOut } from '../../../src/ui/map-layout.ts';

/** 'ab' is an edge from a to b. */
function laidOut(...pairs: readonly string[]) {
  const links = pairs.map((pair) => ({ from: pair.charAt(0), to: pair.charAt(1) }));
  return layOut([...new Set(links.flatMap(({ from, to }) => [from, to]))].sort(), links);
}

it('places callers to the left of their targets', () => {
  const { boxes } = laidOut('cb', 'ba', 'ca');
  expect(boxes.map(({ name }) => name)).toEqual(['c', 'b', 'a']);
  expect(new Set(boxes.map(({ x }) => x)).size).toBe(3);
});

it('avoids unnecessary edge crossings', () => {
  const order = laidOut('ab', 'ac', 'bz', 'cy').boxes.map(({ name }) => name);
  expect(['abczy', 'acbyz']).toContain(order.join(''));
});

it("points a cycle's back edge towards the entry point", () => {
  expect(laidOut('ab', 'bc', 'cb').boxes.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
});

it('leaves no empty space between components', () => {
  expect(laidOut('ab', 'cb', 'db', 'ef', 'eg', 'eh', 'ij').height).toBeLessThan(7 * boxHeight);
});

it.each([
  ['a service that calls itself', ['aa']],
  ['cycles', ['ab', 'ba', 'bc', 'cd', 'da', 'dd']],
  ['parts that no arrow joins', ['ab', 'cb', 'de', 'df', 'gh', 'hi', 'jj', 'kl']],
  ['a long ring', ['ab', 'bc', 'cd', 'de', 'ef', 'fg', 'ga', 'af', 'bg']],
  ['many callers', ['az', 'bz', 'cz', 'dz', 'ez', 'ab']],
])('keeps boxes apart and inside the picture, with %s', (_, pairs) => {
  const { boxes, height, paths, width } = laidOut(...pairs);
  for (const box of boxes) {
    expect(Math.min(box.x, box.y, width - box.x - boxWidth, height - box.y - boxHeight)).toBeGreaterThan(0);
    expect(boxes.filter(({ x, y }) => Math.abs(x - box.x) < boxWidth && Math.abs(y - box.y) < boxHeight)).toEqual([
      box,
    ]);
  }
  expect(paths).toHaveLength(pairs.length);
  for (const { head, line } of paths) for (const path of [head, line]) expect(path).toMatch(/^M[-\d. eCLMclmhvz]+$/);
});
