import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { must } from '../../../src/base/assert.ts';
import type { SourceFile } from './source-text.ts';
import { lineOf, sourceFile } from './source-text.ts';

export const root = join(import.meta.dirname, '../../..');

/** An import of a file or package. */
export type Import = {
  readonly specifier: string;
  /** The file meant, from the root of the repository; undefined for a package or a module of Node. */
  readonly target: string | undefined;
  readonly line: number;
};

const skippedFolders: ReadonlySet<string> = new Set([
  'node_modules',
  'dist',
  '.git',
  '.rollcall',
  'coverage',
  // Dependencies, generated code and build output of other languages.
  '.venv',
  '__pycache__',
  '.mypy_cache',
  '.pytest_cache',
  '.ruff_cache',
  'target',
]);

/** Output of builds and of `rollcall init`. Deeper folders of these names belong to the repository. */
const skippedPaths: ReadonlySet<string> = new Set([
  'release',
  'rollcall-cluster',
  'clients/go/build',
  'test/release/mesh/istio/build',
  'test/release/mesh/tracing/build',
  'clients/java/build',
  'clients/python/build',
  'examples/mesh/go/build',
  'test/release/deployment/cert-manager/build',
  'test/release/http2/build',
  'test/release/sync/go/build',
]);

/** Paths, from the root, of all files that belong to the repository, sorted. */
export function repositoryPaths(): string[] {
  const found: string[] = [];
  const visit = (folder: string): void => {
    for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
      const path = posix.join(folder, entry.name);
      if (entry.isDirectory() && !skippedFolders.has(entry.name) && !skippedPaths.has(path)) visit(path);
      // In a linked worktree, `.git` is a file that points to the main repository.
      else if (entry.isFile() && path !== '.git') found.push(path);
    }
  };
  visit('');
  return found.sort();
}

export function readText(path: string): string {
  return readFileSync(join(root, path), 'utf8');
}

/** Reads the TypeScript in src, test and scripts, except generated code and TSX. */
export function readSources(): SourceFile[] {
  return repositoryPaths()
    .filter((path) => /^(?:src|test|scripts)\/.*\.c?ts$/.test(path) && !isGenerated(path))
    .map((path) => sourceFile(path, readText(path)));
}

export function isGenerated(path: string): boolean {
  return path.startsWith('src/gen/');
}

/** The folder of src/ that a path lies in, such as `client` or `core/raft`; undefined outside src/. */
export function sourceFolder(path: string): string | undefined {
  return /^src\/((?:(?:core|daemon|frontends|registry)\/)?[^/]+)\//.exec(path)?.[1];
}

const importForms = [
  /\b(?:import|export)\b[^'";=()]*?\bfrom\s*['"](?<from>[^'"]+)['"]/,
  /\bimport\s*\(?\s*['"](?<bare>[^'"]+)['"]/,
  /\bnew URL\(\s*['"](?<url>\.[^'"]+)['"]/,
];
const importPattern = new RegExp(importForms.map((form) => form.source).join('|'), 'g');

/** All imports of a file: static, type-only, dynamic, re-exports, and `new URL('./worker.ts', ...)`. */
export function importsOf(file: SourceFile): Import[] {
  return [...file.codeWithStrings.matchAll(importPattern)]
    .filter((match) => file.code.startsWith(match[0].slice(0, 3), match.index))
    .map((match) => {
      const groups = must(match.groups, 'groups of the import pattern');
      const specifier = must(groups['from'] ?? groups['bare'] ?? groups['url'], 'import specifier');
      const isRelative = specifier.startsWith('.');
      const target = isRelative ? posix.join(dirname(file.path), specifier) : undefined;
      return { specifier, target, line: lineOf(file.text, match.index) };
    });
}
