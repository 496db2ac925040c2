// Checks that messages quoted in the docs match the output of members and commands.
import { describe, expect, it } from 'vitest';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { readText, repositoryPaths } from '../../kit/project/project.ts';

/** The first cells of the table that follows the text. */
function cellsBehind(page: string, text: string): string[] {
  const [, table = ''] =
    readText(page)
      .split(text)[1]
      ?.match(/\n((?:\|.*\n)+)/) ?? [];
  return [...table.matchAll(/^\| (`?[\w-]+`?(?:, `[\w-]+`)*) \|/gm)].slice(1).map(([, cell = '']) => cell);
}

describe('messages', () => {
  const sources = repositoryPaths().filter((path) => /^(?:src|test\/(?!.*\/docs\/)[^/]+)\/.*\.ts$/.test(path));
  // Joins string literals that span source lines. A message assembled at run time appears whole in its test.
  const said = sources.map((path) => readText(path).replaceAll(/['`"] \+\s+['`"]/g, '')).join('\n');

  /** Returns the fixed parts of a message that appear in no source file. */
  function unsaid(text: string): string[] {
    return text.split('...').filter((part) => part.trim().length > 1 && !said.includes(part.trim()));
  }

  const operating = ['containers', 'membership', 'metrics', 'troubleshooting', 'upgrades'];

  it.each([...operating.map((name) => `operating/${name}`), 'guides/why-did-my-call-fail'])(
    'in %s.md exist',
    (name) => {
      const page = readText(`docs/${name}.md`).replaceAll(/^ *```.*?^ *```$/gms, '');
      const spans = [...page.matchAll(/`([^`\n]+)`/g)].map(([, span = '']) => span);
      const quoted = spans.filter(
        (span) => span.split(' ').length > 3 && !/^(?:npx |docker |curl |(?:\S+\/)?rollcall )/.test(span),
      );
      expect(quoted.flatMap(unsaid)).toEqual([]);
    },
  );

  it('are searched for, and a misquote is detected', () => {
    expect(unsaid('member ... was removed from cluster ... for good')).toEqual([]);
    expect(unsaid('member ... was thrown out of cluster ... for good')).toEqual([' was thrown out of cluster ']);
  });
});

describe('tables', () => {
  const page = 'docs/operating/troubleshooting.md';

  it('have each problem of `rollcall status`', () => {
    const { kind } = jsonDocuments['rollcall.status.v1'].shape.problems.unwrap().element.shape;
    expect(cellsBehind(page, '## What `rollcall status` reports')).toEqual(kind.options.map((name) => `\`${name}\``));
  });

  it('have each reason of /healthz', () => {
    const [, type = ''] = /NotServingReason =(.*?);/s.exec(readText('src/frontends/http/health-report.ts')) ?? [];
    const reasons = type.match(/[\w-]+/g) ?? [];
    const told = cellsBehind(page, '## A member waits').flatMap((cell) => cell.match(/[\w-]+/g) ?? []);
    expect(new Set(told)).toEqual(new Set(reasons));
    expect(reasons.length).toBeGreaterThan(5);
  });

  it('have each feature level', () => {
    const levels = Array.from({ length: supportedLevels.max }, (_, i) => String(i + 1));
    expect(cellsBehind('docs/operating/upgrades.md', '## Feature levels')).toEqual(levels);
  });
});
