import { must } from '../../../src/base/assert.ts';
import type { Layers } from './layers.ts';
import { isSimulated } from './layers.ts';
import { importsOf, sourceFolder } from '../../kit/project/project.ts';
import type { SourceFile } from '../../kit/project/source-text.ts';
import { lineOf } from '../../kit/project/source-text.ts';

/** A banned code pattern and its replacement. */
type Ban = { readonly pattern: RegExp; readonly instead: string };

/** A banned import and its replacement. */
type ImportBan = { readonly specifier: RegExp; readonly instead: string };

const clock = 'take a Clock (src/base/clock.ts)';
const random = 'take a Random (src/base/random.ts)';
const setting = 'take the value as an argument; configuration is read in src/server';

const everywhere: readonly Ban[] = [
  { pattern: /\bconsole\s*\./g, instead: 'take a logger; src/cli prints with process.stdout.write' },
  { pattern: /\bas any\b/g, instead: 'narrow from unknown' },
  { pattern: /\bexport\s+\*/g, instead: 'export names where they are defined; no barrel files' },
];

/** Layers 0 to 4 and `client`, save src/base/system-*.ts. */
const simulated: readonly Ban[] = [
  { pattern: /\bDate\s*\.\s*now\b/g, instead: `${clock}: wallMs()` },
  { pattern: /\bnew\s+Date\s*(?:\(\s*\)|(?!\s*\())/g, instead: `${clock}: wallMs()` },
  { pattern: /(?<!\bnew\s+)\bDate\s*\(/g, instead: `${clock}: wallMs()` },
  { pattern: /\bperformance\s*\./g, instead: `${clock}: monotonicMs()` },
  { pattern: /\b(?:setTimeout|setInterval)\b/g, instead: `${clock}: setTimer()` },
  { pattern: /\bsetImmediate\b/g, instead: `${clock}: nextTurn()` },
  { pattern: /\bMath\s*\.\s*random\b/g, instead: `${random}: below()` },
  {
    pattern: /\b(?:randomBytes|randomUUID|randomInt|randomFill|randomFillSync|getRandomValues)\b/g,
    instead: `${random}: bytes()`,
  },
  { pattern: /\bprocess\s*[.[]/g, instead: 'go through src/base/system-*.ts, or take the value as an argument' },
];

/** `raft` and `state-machine`: the same input must give the same output on every member and at every time. */
const pure: readonly Ban[] = [
  { pattern: /\b(?:async|await|Promise|queueMicrotask)\b/g, instead: 'return what the host is to do' },
  { pattern: /\bDate\b/g, instead: 'take time from ticks or from the command' },
  { pattern: /\bIntl\b|\.\s*toLocale\w*|\.\s*localeCompare\b/g, instead: 'compare by code unit or by byte' },
  {
    pattern: /\.\s*(?:toLowerCase|toUpperCase|normalize)\b/g,
    instead: 'compare bytes; Unicode tables differ by version',
  },
  { pattern: /\b(?:globalThis|WeakRef|FinalizationRegistry)\b/g, instead: 'keep state in fields of the object' },
];

const noMath: Ban = { pattern: /\bMath\b/g, instead: 'use integers and comparisons; results of Math may differ' };
const littleMath: Ban = {
  pattern: /\bMath\s*\.\s*(?!(?:abs|ceil|floor|imul|max|min|trunc)\b)\w+/g,
  instead: 'use integers, or what the language defines to the last bit: abs, ceil, floor, imul, max, min, trunc',
};

const outsideTheRoot: readonly Ban[] = [{ pattern: /\bprocess\s*\.\s*(?:env|argv)\b/g, instead: setting }];

const pureImports: readonly ImportBan[] = [{ specifier: /^(?!\.)/, instead: 'import from src/base and src/domain' }];

const simulatedImports: readonly ImportBan[] = [
  { specifier: /^(?:node:)?(?:timers|perf_hooks)(?:\/|$)/, instead: clock },
  { specifier: /^(?:node:)?process$/, instead: 'go through src/base/system-*.ts' },
];

const frontImports: readonly ImportBan[] = [
  { specifier: /^(?:node:)?https?2?$/, instead: 'HTTP belongs to src/frontends/http' },
  { specifier: /^@grpc\//, instead: 'gRPC belongs to src/frontends/grpc, src/core/transport and src/client' },
];

const grpcFolders: ReadonlySet<string> = new Set(['core/transport', 'client']);

/** Reports calls and imports that are banned in a file's folder, each with its replacement. */
export function bannedCalls(files: readonly SourceFile[], layers: Layers): string[] {
  return files.flatMap((file) => [
    ...bansFor(file.path, layers).flatMap((ban) => violations(file, ban)),
    ...importViolations(file, importBansFor(file.path, layers)),
  ]);
}

function bansFor(path: string, layers: Layers): Ban[] {
  const folder = sourceFolder(path);
  // Tests and scripts may print and wait in real time; the other global bans still apply.
  if (folder === undefined) return everywhere.filter(({ pattern }) => !pattern.source.includes('console'));
  const bans = [...everywhere];
  if (isSystemAccess(path)) return bans;
  if (isSimulated(layers, folder)) bans.push(...simulated);
  if (folder === 'core/raft') bans.push(...pure, littleMath);
  if (folder === 'core/state-machine') bans.push(...pure, noMath);
  if (!['server', 'cli'].includes(folder) && !isSimulated(layers, folder)) bans.push(...outsideTheRoot);
  return bans;
}

function importBansFor(path: string, layers: Layers): ImportBan[] {
  const folder = sourceFolder(path);
  if (folder === undefined || isSystemAccess(path)) return [];
  const bans: ImportBan[] = [];
  if (folder === 'core/raft' || folder === 'core/state-machine') bans.push(...pureImports);
  if (isSimulated(layers, folder)) bans.push(...simulatedImports);
  if (isSimulated(layers, folder) && !grpcFolders.has(folder)) bans.push(...frontImports);
  return bans;
}

function isSystemAccess(path: string): boolean {
  return /^src\/base\/system-[\w-]+\.ts$/.test(path);
}

function violations(file: SourceFile, { pattern, instead }: Ban): string[] {
  return [...file.code.matchAll(pattern)].map((match) => {
    const found = must(match[0], 'match').trim();
    return `${file.path}:${lineOf(file.text, match.index)}: "${found}" is banned here; ${instead}`;
  });
}

function importViolations(file: SourceFile, bans: readonly ImportBan[]): string[] {
  return importsOf(file).flatMap(({ specifier, line }) =>
    bans
      .filter((ban) => ban.specifier.test(specifier))
      .map(({ instead }) => `${file.path}:${line}: import of "${specifier}" is banned here; ${instead}`),
  );
}
