// Writes the generated pages of docs/reference. With `--check`, fails if one is out of date.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { commandsPage } from './docs-api/commands-page.ts';
import { configurationPage } from './docs-api/configuration-page.ts';
import { publicFiles, readInterface } from './docs-api/interface.ts';
import { jsonPage } from './docs-api/json-page.ts';
import { problemsPage } from './docs-api/problems-page.ts';
import { renderPage } from './docs-api/render.ts';
import { typescriptPage } from './docs-api/typescript-page.ts';

const root = join(import.meta.dirname, '../..');
const pages: Readonly<Record<string, (committed: string) => string>> = {
  'docs/reference/api.md': () => renderPage(readInterface(root, publicFiles)),
  'docs/reference/json.md': jsonPage,
  'docs/reference/problems.md': problemsPage,
  'docs/reference/commands.md': commandsPage,
  'docs/reference/configuration.md': () => configurationPage(root),
  'docs/reference/typescript.md': () => typescriptPage(root),
};

for (const [path, generate] of Object.entries(pages)) {
  const committed = readFileSync(join(root, path), 'utf8');
  const page = generate(committed);
  if (!process.argv.includes('--check')) {
    writeFileSync(join(root, path), page);
  } else if (committed !== page) {
    process.stderr.write(`${path} is out of date; run \`npm run docs:api\` and commit the result\n`);
    process.exitCode = 1;
  }
}
