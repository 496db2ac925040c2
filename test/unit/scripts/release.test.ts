import { describe, expect, it } from 'vitest';
import { notesOf, webAddress, withAbsoluteLinks } from '../../../scripts/release/texts.ts';

describe('webAddress', () => {
  it.each([
    'https://code.example/team/rollcall.git',
    'https://code.example/team/rollcall/',
    'git@code.example:team/rollcall.git',
    'ssh://git@code.example/team/rollcall.git',
  ])('finds the page of %s', (remote) => {
    expect(webAddress(remote)).toBe('https://code.example/team/rollcall');
  });

  it.each(['', '/srv/git/rollcall', 'file:///srv/rollcall'])('finds none for "%s"', (remote) => {
    expect(webAddress(remote)).toBeUndefined();
  });
});

it('withAbsoluteLinks changes links to files, and no others', () => {
  const text = '[a](docs/a.md) [b](#b) [c](https://c.example/)';
  const absolute = '[a](https://r.example/x/blob/v1.2.3/docs/a.md) [b](#b) [c](https://c.example/)';
  expect(withAbsoluteLinks(text, 'https://r.example/x', '1.2.3')).toBe(absolute);
});

it('notesOf takes the section of the version, or else what is unreleased', () => {
  const log = '# Changelog\n\n## Unreleased\n\n- new\n\n## 0.1.0 - 2026-12-01\n\n- first\n';
  expect(notesOf(log, '0.2.0')).toBe('# Rollcall 0.2.0\n\n- new\n\n');
  expect(notesOf(log, '0.1.0')).toBeUndefined();
  expect(notesOf(log.replace('- new', ''), '0.1.0')).toBe('# Rollcall 0.1.0\n\n- first\n');
});
