// `npm run bench -- [NAME] [options]` runs the benchmark NAME.ts of this folder.
import { readdirSync } from 'node:fs';
import { exitWithError } from '../command-line.ts';

const names = readdirSync(import.meta.dirname)
  .filter((file) => file.endsWith('.ts') && file !== 'bench.ts')
  .map((file) => file.slice(0, -'.ts'.length));
const isNamed = process.argv[2]?.startsWith('-') === false;
// Each benchmark reads its options from the remaining arguments.
const [name = 'cluster'] = isNamed ? process.argv.splice(2, 1) : [];
if (!names.includes(name)) exitWithError(`unknown benchmark "${name}"; choose one of ${names.join(', ')}`);
if (!isNamed && process.argv.includes('--help')) process.stdout.write(`Benchmarks: ${names.join(', ')}\n\n`);
await import(`./${name}.ts`);
