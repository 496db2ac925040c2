import { expect, it } from 'vitest';
import { changedLines } from '../../../src/ui/line-diff.ts';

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
