import { importsOf } from './project.ts';
import type { SourceFile } from './source-text.ts';

/**
 * The tests that a change touches, the nearest first: those that changed, or that import what changed, themselves or
 * through shared test code. What a test reaches only through other files of src/ has tests of its own.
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
  // Grows while it is read: what is added is looked at too.
  for (const path of touched) for (const importer of importers.get(path) ?? []) touched.add(importer);
  const present = new Set(files.map(({ path }) => path));
  return [...touched].filter((path) => path.endsWith('.test.ts') && present.has(path));
}
