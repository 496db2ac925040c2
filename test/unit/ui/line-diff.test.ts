import { diffLines } from 'diff';
import { expect, it } from 'vitest';
import { changedLines } from '../../../ui/line-diff.ts';

const msMax = 60_000;
const textOf = (letters: string): string => letters.replace(/./g, '$&\n');

it('shows three equal lines around each change', () => {
  const lines = changedLines(textOf('abcdeXfghijklYmnopq'), textOf('abcdeZfghijklmnopq'), msMax);
  expect(lines?.join('|')).toBe(' c| d| e|-X|+Z| f| g| h|…| j| k| l|-Y| m| n| o');
});

it('has no lines for equal texts, and sees a change of the last line end', () => {
  expect(changedLines('a\nb', 'a\nb', msMax)).toEqual([]);
  expect(changedLines('a', 'a\n', msMax)).toEqual(['-a', '+a']);
});

it('gives up when its time is over', () => {
  expect(changedLines('a', 'b', -1_000)).toBeUndefined();
});

it('changes as few lines as the package diff, for all short texts', () => {
  const texts = [''];
  for (const text of texts) if (text.length < 6) texts.push(`${text}a\n`, `${text}b\n`, `${text}c\n`);
  for (const before of texts) {
    for (const after of texts.filter((each) => each !== before)) {
      const lines = changedLines(before, after, msMax) ?? [];
      const without = (sign: string): string =>
        lines.flatMap((line) => (line[0] === sign ? [] : `${line.slice(1)}\n`)).join('');
      const fewest = diffLines(before, after).reduce(
        (sum, { added, count, removed }) => sum + (added || removed ? count : 0),
        0,
      );
      expect(lines.filter((line) => line[0] !== ' ')).toHaveLength(fewest);
      expect(before).toContain(without('+'));
      expect(after).toContain(without('-'));
    }
  }
});
