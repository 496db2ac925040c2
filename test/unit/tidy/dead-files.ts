import { importsOf } from '../../kit/project/project.ts';
import type { SourceFile } from '../../kit/project/source-text.ts';

/** The files of src/ that package.json starts or exports: `dist/cli/launcher.cjs` comes from src/cli/launcher.cts. */
export function entryFiles(packageJson: string): string[] {
  return [...packageJson.matchAll(/"(?:\.\/)?dist\/([^"*]+)\.(c?)js"/g)].map(
    ([, name = '', common = '']) => `src/${name}.${common}ts`,
  );
}

/** The files of src/ in which a program begins that scripts/build.ts puts together. */
export function programFiles(buildScript: string): string[] {
  return [...buildScript.matchAll(/'(src\/[^']+\.ts)'/g)].map(([, path = '']) => path);
}

/** Complaints about files of src/ that no entry needs: what only tests or scripts import belongs to them. */
export function deadFiles(files: readonly SourceFile[], entries: readonly string[]): string[] {
  const used = new Set(entries);
  for (const file of files) {
    if (!file.path.startsWith('src/')) continue;
    for (const { target } of importsOf(file)) if (target !== undefined && target !== file.path) used.add(target);
  }
  return files
    .map((file) => file.path)
    .filter((path) => path.startsWith('src/') && !used.has(path))
    .map((path) => `${path}: nothing in src/ imports it`);
}
