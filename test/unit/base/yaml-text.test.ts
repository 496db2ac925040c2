import { describe, expect, it } from 'vitest';
import { FileError, formatFileProblem } from '../../../src/base/text/file-text.ts';
import { readYaml } from '../../../src/base/text/yaml-text.ts';

const valuesIn = (text: string): unknown[] => readYaml(text, 'f').map(({ value }) => value);

function problemsIn(text: string): string[] {
  try {
    readYaml(text, 'f');
  } catch (error) {
    if (error instanceof FileError) return error.problems.map(formatFileProblem);
    throw error;
  }
  return [];
}

describe('YAML', () => {
  it('merges maps, preferring own keys and then earlier merges', () => {
    const text = 'a: &a { x: 1, y: 1 }\nb: &b { y: 2, z: 2 }\nc: { z: 3, <<: [*a, *b] }\nd:\n  <<: *a\n  w: 4\n';
    expect(valuesIn(text)).toMatchObject([{ c: { x: 1, y: 1, z: 3 }, d: { x: 1, y: 1, w: 4 } }]);
  });

  it('keeps keys as they are written, and << where it merges nothing', () => {
    expect(valuesIn('{ 007: a, 1.10: b, true: c, "<<": {}, __proto__: d }')).toEqual([
      Object.fromEntries([...Object.entries({ '007': 'a', '1.10': 'b', true: 'c', '<<': {} }), ['__proto__', 'd']]),
    ]);
    expect(valuesIn('<<: text')).toEqual([{ '<<': 'text' }]);
  });

  it('expands an alias that is used many times', () => {
    const [value] = valuesIn(`- &a { x: [1] }\n${'- *a\n'.repeat(5_000)}`);
    expect(value).toHaveLength(5_001);
  });

  it.each([
    ['aliases that multiply', (i: number) => `a${i}: &a${i} [*a${i - 1}, *a${i - 1}, *a${i - 1}, *a${i - 1}]\n`],
    [
      'merge keys that multiply',
      (i: number) => `a${i}: &a${i} { k${i}: 1, <<: [*a${i - 1}, *a${i - 1}, *a${i - 1}] }\n`,
    ],
  ])('rejects %s at once', (_, line) => {
    const text = `a0: &a0 { x: 1 }\n${Array.from({ length: 60 }, (__, i) => line(i + 1)).join('')}`;
    expect(problemsIn(text)[0]).toMatch(
      /^f:\d+: \*a\d+: aliases repeat more than 64 MiB of text; write a smaller file$/,
    );
  });

  it.each([
    ['service:\u00a0db\nid: a\n', /^f:1: has a no-break space \(U\+00A0\), which counts as a letter; write a normal/],
    ['service: db\n\u00a0 id: a\n', /^f:2: has a no-break space/],
    ['tags: [a,\u2003b]\n', /^f:1: has a special space \(U\+2003\)/],
    ['- -\u00a0a\n', /^f:1: has a no-break space/],
    ['zone: a\u00a0\n', /^f:1: has a no-break space/],
    ['zone: a\u00a0# b\n', /^f:1: has a no-break space/],
    ['a: 1\n\ufeffb: 2\n', /^f:2: has a special space \(U\+FEFF\)/],
    ['a: 1\nzone: !env ZONE\n', /^f:2: a word after "!" is not a supported tag; write the value itself, in quotes$/],
    ['at: !!timestamp 2020-01-01\n', /^f:1: !!timestamp is not a supported tag/],
    ['a: *b\nb: &b 1\n', /^f:1: an alias .* has no anchor/],
    ['a: &a [*a]\n', /^f:1: an alias .* has no anchor/],
    ['? [a]\n: 1\n', /^f:1: has a list or a map as a key/],
    ['a: "\\ud800"\n', /^f:1: has a lone surrogate/],
    ['```yaml\na: 1\n```\n', /^f:1: is a Markdown code fence; remove it$/],
    ['[', /^f:1: is not valid YAML: /],
  ])('rejects %j and names the cause', (text, problem) => {
    expect(problemsIn(text)[0]).toMatch(problem);
  });

  it('rejects excessive nesting', () => {
    expect(problemsIn('['.repeat(100_000))[0]).toMatch(/^f:1: is nested too deeply; write fewer levels$/);
  });

  it.each(['a: 10\u00a0000\n', 'a: "x\u00a0"\n', 'a: |\n  \u00a0x\n', 'a: Preis:\u00a05\n', 'a: “best”\n'])(
    'leaves %j as it is',
    (text) => {
      expect(problemsIn(text)).toEqual([]);
    },
  );
});
