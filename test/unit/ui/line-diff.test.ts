import { expect, it } from 'vitest';
import { changedLines } from '../../../src/ui/views/settings/line-diff.ts';

const msMax = 60_000;
const textOf = (letters: string): string => letters.replace(/./g, '$&\n');

it('shows three lines of context around each change', () => {
  const lines = changedLines(textOf('abcdeXfghijklYmnopq'), textOf('abcdeZfghijklmnopq'), msMax);
  expect(lines?.join('|')).toBe(' c| d| e|-X|+Z| f| g| h|…| j| k| l|-Y| m| n| o');
});

it('is empty for equal texts, and detects a changed final newline', () => {
  expect(changedLines('a\nb', 'a\nb', msMax)).toEqual([]);
  expect(changedLines('a', 'a\n', msMax)).toEqual(['-a', '+a']);
});

it('gives up after the timeout', () => {
  expect(changedLines('a\nb\n', 'b\na\n', -1_000)).toBeUndefined();
});
