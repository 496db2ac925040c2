// Rebuilds dist/ if its sources have changed. Runs after an install, before the first `npx rollcall` in a checkout, and
// on `npm start`.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hasCache } from '../../src/base/system-program.ts';

const root = join(import.meta.dirname, '../..');
const sources = ['package-lock.json', 'package.json', 'proto', 'scripts', 'src', 'tsconfig.types.json'];
const program = join(root, 'dist/cli/main.cjs');

/** Returns the latest modification time under `path`. Includes folders, to detect deleted files. */
function newestMs(path: string): number {
  const below = statSync(path).isDirectory() ? readdirSync(path, { recursive: true, encoding: 'utf8' }) : [];
  return Math.max(...['', ...below].map((name) => statSync(join(path, name)).mtimeMs));
}

function isBuilt(): boolean {
  const madeMs = existsSync(program) ? statSync(program).mtimeMs : 0;
  return sources.every((source) => newestMs(join(root, source)) < madeMs) && hasCache(program);
}

if (!isBuilt()) {
  process.stderr.write('Building dist/, which takes ten seconds or more\n');
  await import('./build.ts');
}
