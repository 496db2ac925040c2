import { describe, expect, it } from 'vitest';
import { mutatedSources, canaryName, parseMutant, loadMutants } from '../../../kit/simulator/mutation/mutants.ts';

const bugs = loadMutants();

describe('the mutants', () => {
  it('number at least 44 and include the canary', () => {
    expect(bugs.length).toBeGreaterThanOrEqual(44);
    expect(bugs.map(({ name }) => name)).toContain(canaryName);
  });

  it.each(bugs.map((bug) => [bug.name, bug] as const))('%s applies to these sources and changes them', (_name, bug) => {
    const broken = mutatedSources(bug);
    expect([...broken.keys()]).toEqual(bug.diff.files.map(({ path }) => path));
    for (const text of broken.values()) expect(text).toContain('\n');
  });

  it('differ from each other', () => {
    const seen = new Map<string, string>();
    for (const bug of bugs) {
      const result = JSON.stringify([...mutatedSources(bug)]);
      expect([bug.name, seen.get(result)]).toEqual([bug.name, undefined]);
      seen.set(result, bug.name);
    }
    expect(new Set(bugs.map(({ title }) => title)).size).toBe(bugs.length);
  });
});

const head = 'Title: It breaks\nBreaks: R1, and\nwhat follows.\nSeen by: a read.\n\n';
const diff = '--- a/src/a.ts\n+++ b/src/a.ts\n@@ -1,1 +1,1 @@\n-one\n+two\n';

describe('parseMutant', () => {
  it('parses a multi-line header', () => {
    const { title, breaks, seenBy } = parseMutant('bug', head + diff);
    expect({ title, breaks, seenBy }).toEqual({
      title: 'It breaks',
      breaks: 'R1, and what follows.',
      seenBy: 'a read.',
    });
  });

  it.each([
    ['an incomplete header', `Title: It breaks\n\n${diff}`, /^bug: its head has no line "Breaks/],
    ['a change of a test', head + diff.replaceAll('src/a.ts', 'test/a.ts'), /^bug: test\/a\.ts is no source/],
    ['a change of too many lines', head + manyLines(15), /^bug: 15 changed lines, at most 14/],
  ])('rejects %s', (_what, text, complaint) => {
    expect(() => parseMutant('bug', text)).toThrow(complaint);
  });

  it('accepts a change at the line limit', () => {
    expect(parseMutant('bug', head + manyLines(14)).diff.linesAdded).toBe(14);
  });
});

function manyLines(count: number): string {
  const added = Array.from({ length: count }, (_, i) => `+line ${i}\n`).join('');
  return `--- a/src/a.ts\n+++ b/src/a.ts\n@@ -1,1 +1,${count} @@\n-one\n${added}`;
}
