import { importsOf } from './project.ts';
import type { SourceFile } from './source-text.ts';

/**
 * Returns the affected tests, nearest first: changed tests, and tests that import a changed file directly or through
 * test helpers. Imports within src/ are not followed, because those files have their own tests.
 */
export function changedTests(files: readonly SourceFile[], changed: ReadonlySet<string>): string[] {
  const importers = new Map<string, string[]>();
  for (const { path, target } of files.flatMap((file) =>
    importsOf(file).map((each) => ({ ...each, path: file.path })),
  )) {
    if (target !== undefined && path.startsWith('test/'))
      importers.set(target, [...(importers.get(target) ?? []), path]);
  }
  const touched = new Set(changed);
  // Iterating a Set also visits the items added during the loop.
  for (const path of touched) for (const importer of importers.get(path) ?? []) touched.add(importer);
  const present = new Set(files.map(({ path }) => path));
  return [...touched].filter((path) => path.endsWith('.test.ts') && present.has(path));
}
