import { expect, it } from 'vitest';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import { readText } from '../../kit/project/project.ts';

const read = (entries: string): unknown => {
  const text = readText('cluster-configs/single.yaml').replace('skipEntries: []', `skipEntries: ${entries}`);
  return memberConfigOf(text, 'm.yaml', '/srv').storage.skipEntries;
};

it('parses skipEntries in the format of the log message', () => {
  expect(read('[692:0a5574ca09b751c2, 7:1234567890123456]')).toEqual([
    { index: 692, hash: '0a5574ca09b751c2' },
    { index: 7, hash: '1234567890123456' },
  ]);
});

it.each(['[692]', '[692:0a55]', '[0:0a5574ca09b751c2]', '692:0a5574ca09b751c2'])('rejects %s', (entries) => {
  expect(() => read(entries)).toThrow(/skipEntries.*such as \[?1234:0123456789abcdef/);
});
