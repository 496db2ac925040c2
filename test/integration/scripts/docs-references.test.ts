// Tests the generators of the references. `npm run docs:api:check` checks that the pages are up to date.
import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { agentRows } from '../../../scripts/generate/docs-api/agent-keys.ts';
import { commandsPage } from '../../../scripts/generate/docs-api/commands-page.ts';
import { page, prose } from '../../../scripts/generate/docs-api/markdown.ts';
import { describedKeys } from '../../../scripts/generate/docs-api/schema-keys.ts';
import { typescriptPage } from '../../../scripts/generate/docs-api/typescript-page.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { byteCount } from '../../../src/daemon/config/config-fields.ts';
import { readText, repositoryPaths, root } from '../../kit/project/project.ts';
import { commands } from '../../kit/support/cli/reference-pages.ts';

function sectionOf(text: string, heading: string): string | undefined {
  return text.split(/^#{2,} /m).find((section) => section.startsWith(`${heading}\n`));
}

describe('the configuration reference', () => {
  const cache = z.strictObject({ size: byteCount(1_024, 4_096).default(2_048) });
  const schema = z.strictObject({ caches: z.record(z.string(), cache).default({}) });
  const keysOf = (comment: string, key = 'size') =>
    describedKeys(schema, `# Caches. Default: {}\ncaches: {}\n#  a:\n#    ${comment}\n#    ${key}: 1\n`, 'a.yaml');

  it('joins the range of the schema with the comment of the example', () => {
    expect(keysOf('# Its size. Default: 2 KiB')[0]?.children).toMatchObject([
      { path: 'caches.NAME.size', values: 'size, 1 KiB to 4 KiB', byDefault: '`2 KiB`', meaning: 'Its size.' },
    ]);
  });

  it.each([
    ['', 'size', 'has no description'],
    ['# Default: 2 KiB', 'size', 'has no description'],
    ['# Its size. Default: 2 KiB', 'other', 'has no description'],
    ['# Its size.', 'size', 'has the default 2048'],
    ['# Its size. Default: 3 KiB', 'size', 'has the default 2048'],
  ])('rejects the comment "%s" above %s', (comment, key, problem) => {
    expect(() => keysOf(comment, key)).toThrow(`a.yaml: caches.NAME.size ${problem}`);
  });

  it("rejects missing and outdated descriptions of the agent's keys", () => {
    expect(() => agentRows({ ports: { dns: 'value' } }, { old: ['text', '', 'Gone.'] })).toThrow(
      'ports.dns has no description; old is not a key of the agent',
    );
  });
});

it('the command reference has every option of every command', () => {
  const text = commandsPage();
  const global = sectionOf(text, 'Global options');
  for (const { options, path } of commands().slice(1)) {
    const section = sectionOf(text, `rollcall ${path}`);
    expect(section).toContain('Examples:');
    const names = options.flatMap((option) => option.names).filter((name) => !['-h', '--help'].includes(name));
    expect(names.filter((name) => !`${global}${section}`.includes(name))).toEqual([]);
  }
});

describe('the TypeScript reference', () => {
  const text = typescriptPage(root);

  it('has every method of the client', () => {
    const methods = Object.getOwnPropertyNames(RollcallClient.prototype).filter((name) => name !== 'constructor');
    expect(methods.filter((name) => sectionOf(text, `client.${name}`) === undefined)).toEqual([]);
  });

  it('lists inherited options, and only the picked ones', () => {
    expect(sectionOf(text, 'ResolveOptions')).toContain('`consistency?`');
    expect(sectionOf(text, 'ResolverOptions')).toContain('`zone?`');
    expect(sectionOf(text, 'ResolverOptions')).not.toContain('`consistency?`');
  });

  it('hides internal members', () => {
    expect(sectionOf(text, 'client.config.get')).toBeDefined();
    expect(sectionOf(text, 'client.config.close')).toBeUndefined();
  });
});

it('text is escaped outside code, and two headings cannot share an anchor', () => {
  expect(prose('<CMD> * `a*` --wait')).toBe('\\<CMD> \\* `a*` `--wait`');
  expect(() => page(['## a.b', '### AB'])).toThrow('several headings have the anchor ab');
});

it('cli.md names exactly the variables of the product', () => {
  const variablesIn = (text: string): Set<string> => new Set(text.match(/\bROLLCALL_[A-Z_]+/g));
  const sources = repositoryPaths().filter((path) => /^src\/.*\.c?ts$/.test(path));
  expect(variablesIn(readText('docs/reference/cli.md'))).toEqual(variablesIn(sources.map(readText).join('\n')));
});
