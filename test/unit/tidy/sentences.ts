import { lineOf, type SourceFile } from '../../kit/project/source-text.ts';

/** They read the texts of released versions, or of other programs and libraries that give no code. */
const readers = [
  'src/domain/released-texts.ts',
  'src/agent/config/config-files.ts',
  'src/base/net/connect-failure.ts',
  'src/base/text/yaml-text.ts',
  'src/cli/cluster/cluster-health.ts',
  'src/cli/program.ts',
  'src/client/client-error.ts',
  'src/client/follow/',
  'src/client/resolve/fetch-attempt.ts',
  'src/domain/call-failure.ts',
  'src/frontends/http/json-api.ts',
  'src/relay/relay-connections.ts',
  'src/sync/registries/',
];

const twoWords = '[a-z]{2} [a-z]{2}';
const search = new RegExp(
  `\\.(?:includes|startsWith|endsWith|indexOf)\\(\\s*['"\`][^'"\`\\n]*${twoWords}|` +
    `(?:[!=]==|case) '[^'\\n]*${twoWords}|` +
    `/[^/\\n]*${twoWords}[^\\n]*/[a-z]*\\.(?:test|exec)\\(`,
  'g',
);

/** Reports searches for words in a text: rewording it would change what the program does. */
export function sentenceSearches(files: readonly SourceFile[]): string[] {
  return files
    .filter(({ path }) => path.startsWith('src/') && !readers.some((each) => path.startsWith(each)))
    .flatMap(({ codeWithStrings, path, text }) =>
      Array.from(
        codeWithStrings.matchAll(search),
        ({ index }) => `${path}:${lineOf(text, index)}: searches for words; decide by a field, a reason or a fact`,
      ),
    );
}
