// Checks that the commands, options, configuration keys and files mentioned in the docs exist.
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { clientLimits } from '../../../src/client/limits.ts';
import { gatewayConfigOf } from '../../../src/gateway/config.ts';
import { configKeys } from '../../../src/server/config/config-schema.ts';
import { syncConfigOf } from '../../../src/sync/config.ts';
import { commands } from '../../kit/support/cli/reference-pages.ts';
import { readText, repositoryPaths } from '../../kit/project/project.ts';

const known = new Map(
  commands().flatMap((command) => {
    const { aliases, path } = command;
    return [path, ...aliases.map((alias) => path.replace(/\S+$/, alias))].map((each) => [each, command] as const);
  }),
);
const files = repositoryPaths();
const pages = files.filter((path) => /^(?:README|(?:docs|examples)\/.+)\.md$/.test(path));

/** All configuration keys and their parents, such as `listen.client` and `listen`. List keys have no brackets. */
const keys = new Set(
  configKeys().flatMap(({ path }) => {
    const parts = path.replace('[]', '').split('.');
    return parts.map((_, i) => parts.slice(0, i + 1).join('.'));
  }),
);
const groups = [...keys].filter((key) => [...keys].some((other) => other.startsWith(`${key}.`)));

/** Extracts code blocks and inline code, joining continuation lines. */
function codeOf(text: string): { readonly blocks: readonly string[]; readonly spans: readonly string[] } {
  const block = /^ *```(\w*)\n(.*?)^ *```$/gms;
  const blocks = [...text.matchAll(block)].map(([, , code = '']) => code.replaceAll(/ *\\\n */g, ' '));
  return { blocks, spans: [...text.replaceAll(block, '').matchAll(/`([^`\n]+)`/g)].map(([, code = '']) => code) };
}

/** Returns the problems with the commands in a line of code. */
function commandFaults(line: string): string[] {
  const plain = line.replaceAll(/'[^']*'|"[^"]*"/g, 'TEXT').replace(/(?:^| )#.*/, '');
  // A word after another program's option is that option's value, not a command.
  const typed = /(?<![\w./-]|--[\w-]+ )(?:rollcall|\S*launcher\.cjs) (?=[a-z-])([^;)&>`]*)/g;
  return [...plain.matchAll(typed)].flatMap(([, args = '']) => {
    const words = (args.split(/ (?:--|\||\.\.\.)(?: |$)/)[0] ?? '').split(' ').filter((word) => word !== '');
    return faultsOf(words);
  });
}

function faultsOf(words: readonly string[]): string[] {
  let command = known.get('');
  const faults: string[] = [];
  for (let i = 0; i < words.length; i++) {
    const [word = ''] = (words[i] ?? '').split('=');
    if (/^--?\w/.test(word)) {
      const option = command?.options.find(({ names }) => names.includes(word));
      if (option === undefined) faults.push(`${command?.path} ${word}`.trim());
      else if (option.value !== 'none' && !words[i]?.includes('=')) i++;
    } else if (command !== undefined && command.commands.length > 0 && /^[a-z]/.test(word)) {
      // `add|promote` stands for either.
      const paths = word.split('|').map((name) => `${command?.path} ${name}`.trim());
      faults.push(...paths.filter((path) => !known.has(path) && path !== 'help'));
      command = known.get(paths[0] ?? '') ?? command;
      if (paths.length > 1 || !known.has(paths[0] ?? '')) break;
    }
  }
  return faults;
}

/** Options that may be mentioned without a command: those of any command or repository script. */
const options = new Set([...known.values()].flatMap((command) => command.options.flatMap(({ names }) => names)));
const scripts = files.filter((path) => /^(?:scripts|examples)\/.*\.(?:ts|sh|py|go)$/.test(path)).map(readText);

function optionFaults(spans: readonly string[]): string[] {
  const named = spans.flatMap((span) => /^--[a-z][\w-]+/.exec(span)?.[0] ?? []);
  const isOfScript = (name: string): boolean =>
    scripts.some((text) => text.includes(name) || text.includes(`'${name.slice(2)}': {`));
  return named.filter((name) => !options.has(name) && !isOfScript(name));
}

const chartValues = parse(readText('cluster-configs/helm/rollcall/values.yaml')) as unknown;

function isChartValue(path: string): boolean {
  const below = (group: unknown, key: string): unknown => (group as Record<string, unknown> | undefined)?.[key];
  return path.split('.').reduce(below, chartValues) !== undefined;
}

/** Checks dotted configuration keys, and on operator pages also keys without a dot. */
function keyFaults(page: string, spans: readonly string[]): string[] {
  const isKey = (span: string): boolean => {
    if (page === 'docs/operating/helm.md' && isChartValue(span)) return true;
    const [group = '', ...below] = span.split('.');
    if (below.length > 0) return !groups.includes(group) || keys.has(span);
    return !page.startsWith('docs/operating/') || keys.has(span) || span in clientLimits;
  };
  return spans.filter((span) => /^[a-z]+(?:(?:[A-Z][a-z]*)+|\.\w+)$/.test(span) && !isKey(span));
}

/** Checks the keys in a code block that holds a full or partial configuration. */
function configFaults(block: string): string[] {
  // Scenarios have `limits` too, and a schema of their own.
  if (/^steps:/m.test(block)) return [];
  if (/^services:/m.test(block)) return faultsOfFile(block, gatewayConfigOf);
  if (/^registries:/m.test(block)) return faultsOfFile(block, syncConfigOf);
  if (!/^(?:memberId|dataDirectory|initialMembers|listen|raft|limits|storage|log):/m.test(block)) return [];
  const faults: string[] = [];
  const visit = (value: unknown, path: string): void => {
    if (Array.isArray(value)) for (const each of value) visit(each, path);
    else if (typeof value === 'object' && value !== null) {
      for (const [name, below] of Object.entries(value)) {
        const key = path === '' ? name : `${path}.${name}`;
        if (keys.has(key)) visit(below, key);
        else faults.push(key);
      }
    }
  };
  visit(parse(block), '');
  return faults;
}

function faultsOfFile(block: string, read: (...args: Parameters<typeof syncConfigOf>) => unknown): string[] {
  try {
    read(block, 'file.yaml', '/', {});
    return [];
  } catch (error) {
    return [(error as Error).message];
  }
}

function faultsIn(page: string, text: string): string[] {
  const { blocks, spans } = codeOf(text);
  const configs = [...text.matchAll(/\bcluster-configs\/[\w./-]+\.yaml\b/g)].map(([path]) => path);
  return [
    ...[...blocks.flatMap((block) => block.split('\n')), ...spans].flatMap(commandFaults),
    ...optionFaults(spans),
    ...keyFaults(page, spans),
    ...blocks.flatMap(configFaults),
    ...configs.filter((path) => !files.includes(path)),
  ];
}

describe('commands, options and keys in the docs', () => {
  it.each(pages)('exist: %s', (page) => {
    expect(faultsIn(page, readText(page))).toEqual([]);
  });

  it('are scanned, and invalid ones are detected', () => {
    expect(pages).toEqual(expect.arrayContaining(['docs/operating/membership.md', 'examples/README.md']));
    const wrong = `Use \`rollcall find web\`, \`--wides\`, \`limits.callsMax\` and \`stopGraceMS\`.
\`\`\`
npx rollcall --server a:1 cluster promote d --learner   # takes --force
rollcall register web --id 'a --b' \\
    --for-ever --ttl 10s && rollcall run web -- node --inspect
node dist/cli/launcher.cjs serve --config cluster-configs/none.yaml
\`\`\`
\`\`\`yaml
listen:
  client: 127.0.0.1:7400
  clients: 127.0.0.1:7400
\`\`\`
\`\`\`yaml
anonymous: true
services: { web: { timeout: 1 } }
\`\`\`
`;
    expect(faultsIn('docs/operating/x.md', wrong)).toEqual([
      'cluster promote --learner',
      'register --for-ever',
      'find',
      '--wides',
      'limits.callsMax',
      'stopGraceMS',
      'listen.clients',
      expect.stringContaining('services.web.timeout'),
      'cluster-configs/none.yaml',
    ]);
  });
});
