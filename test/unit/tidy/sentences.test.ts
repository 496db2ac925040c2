import { expect, it } from 'vitest';
import { sourceFile } from '../../kit/project/source-text.ts';
import { sentenceSearches } from './sentences.ts';

it.each([
  ['src/cli/a.ts', "message.includes('was restored');", 1],
  ['src/cli/a.ts', '/log in again/.test(message);', 1],
  ['src/cli/a.ts', "key.startsWith('config/'); // not.includes('these words')", 0],
  ['src/domain/released-texts.ts', '/log in again/.test(message);', 0],
])('in %s, %s has %i searches for words', (path, text, count) => {
  expect(sentenceSearches([sourceFile(path, text)])).toHaveLength(count);
});
