import { expect, it } from 'vitest';
import { noteVersion } from '../../../src/cli/instances/version-text.ts';

it.each([
  ['1.1', true],
  ['v1.1', true],
  ['7', true],
  ['2026.12.22.1', true],
  ['1.1.0', false],
  ['v1.1.0-rc.1+5', false],
  ['3f2a1bc', false],
  ['latest', false],
  [undefined, false],
])('registering version %s warns only if no range can match it', (version, isNoted) => {
  const told: string[] = [];
  noteVersion({ message: (text) => void told.push(text) }, version);
  expect(told).toHaveLength(isNoted ? 1 : 0);
});
