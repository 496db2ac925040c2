// Makes the client library of dist/client: one CommonJS file, which programs of both kinds can load, so that a process
// has one ClientError. It has a protobufjs of its own, whose settings do not reach the program's.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { build, type Metafile } from 'esbuild';

/** What programs import by the name of the package. Each has types in the folder of the library. */
const entries = ['src/client/index.ts', 'src/client/grpc.ts', 'src/testkit/index.ts'];

export async function buildClient(
  root: string,
  target: string,
): Promise<{ readonly files: readonly string[]; readonly metafile: Metafile }> {
  const modules = modulesOf(root);
  const exported = await exportsOf(root, modules);
  const { metafile } = await build({
    absWorkingDir: root,
    stdin: { contents: [...modules.values()].map((path) => `export * from './${path}';`).join('\n'), resolveDir: root },
    outfile: join(target, 'library.cjs'),
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    external: ['@grpc/grpc-js', 'undici'],
    metafile: true,
    logLevel: 'warning',
  });
  const made = [join(target, 'library.cjs')];
  const write = (name: string, text: string): void => {
    writeFileSync(join(target, name), text);
    made.push(join(target, name));
  };
  for (const entry of ['index', 'grpc']) {
    const lines = exported.get(entry)?.map((name) => `exports.${name} = library.${name};`) ?? [];
    write(`${entry}.cjs`, ["'use strict';", "const library = require('./library.cjs');", ...lines, ''].join('\n'));
  }
  // Programs import single modules of the library by their paths, such as dist/client/client.js.
  for (const [name, values] of exported) write(`${name}.js`, `export { ${values.join(', ')} } from './library.cjs';\n`);
  return { files: [...made, ...declarations(root, join(target, 'types'))], metafile };
}

/**
 * The path of each module by its name, without its folder: programs name modules alone, so these can move between
 * folders. Those of grpc-js are parts of `rollcall/grpc`, and have no paths of their own.
 */
function modulesOf(root: string): ReadonlyMap<string, string> {
  const files = readdirSync(join(root, 'src/client'), { recursive: true, encoding: 'utf8' }).sort();
  const paths = new Map<string, string>();
  for (const file of files.filter((each) => each.endsWith('.ts') && !each.startsWith('grpc-js'))) {
    const name = basename(file, '.ts');
    if (paths.has(name)) throw new Error(`src/client has two modules with the name ${name}`);
    paths.set(name, `src/client/${file}`);
  }
  return paths;
}

/** What each module exports at run time. */
async function exportsOf(
  root: string,
  modules: ReadonlyMap<string, string>,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: Object.fromEntries(modules),
    outdir: 'out',
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    write: false,
    metafile: true,
  });
  return new Map(
    Object.entries(metafile.outputs).map(([file, made]) => [relative('out', file).slice(0, -3), made.exports]),
  );
}

/** The types of the entries and of what they name, for compilers that read `index.cjs` as CommonJS. */
function declarations(root: string, target: string): readonly string[] {
  const args = ['--declaration', '--emitDeclarationOnly', '--noEmit', 'false', '--rootDir', 'src', '--outDir', target];
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  const run = spawnSync(process.execPath, [tsc, '-p', 'tsconfig.types.json', ...args], { cwd: root, encoding: 'utf8' });
  if (run.status !== 0) throw new Error(`the types of ${entries.join(' and ')} cannot be made:\n${run.stdout}`);
  const files = new Map<string, string>();
  const read = (path: string): void => {
    if (files.has(path)) return;
    // Compilers before version 5.7 do not find a file by its source's name.
    const text = readFileSync(path, 'utf8').replace(/(from '\.[^']+)\.ts'/g, "$1.js'");
    files.set(path, text);
    for (const [, module = ''] of text.matchAll(/from '(\.[^']+)\.js'/g)) read(join(dirname(path), `${module}.d.ts`));
  };
  for (const entry of entries) read(join(target, relative('src', entry).replace(/\.ts$/, '.d.ts')));
  // Programs name the types of a module without its folder too.
  for (const path of files.keys()) {
    const [, folder = 'grpc-js', name = ''] = /^client\/([\w-]+)\/(.+)\.d\.ts$/.exec(relative(target, path)) ?? [];
    const short = join(target, 'client', `${name}.d.ts`);
    if (folder !== 'grpc-js') files.set(short, `export * from './${folder}/${name}.js';\n`);
  }
  // Released paths of two modules that are now in src/base.
  mkdirSync(join(target, 'balance'), { recursive: true });
  for (const name of ['balancer', 'load-report']) {
    files.set(join(target, `balance/${name}.d.ts`), `export * from '../base/balance/${name}.js';\n`);
  }
  files.set(join(target, 'package.json'), '{ "type": "commonjs" }\n');
  for (const [path, text] of files) writeFileSync(path, text);
  return [...files.keys()];
}
