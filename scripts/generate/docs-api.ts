// Writes the references of the gRPC API and of the commands' JSON. With `--check`, fails if one is out of date.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { publicFiles, readInterface } from './docs-api/interface.ts';
import { jsonPage } from './docs-api/json-page.ts';
import { renderPage } from './docs-api/render.ts';

const root = join(import.meta.dirname, '../..');
const pages: Readonly<Record<string, (committed: string) => string>> = {
  'docs/reference/api.md': () => renderPage(readInterface(root, publicFiles)),
  'docs/reference/json.md': jsonPage,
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
