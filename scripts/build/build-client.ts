// Builds dist/client as one CommonJS file for both ESM and CommonJS programs, so that a process has one ClientError
// class. It bundles a private protobufjs, whose settings do not affect the application's.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, posix, relative } from 'node:path';
import { build, type Metafile } from 'esbuild';
import { movedDeclarations, publicModules } from './public-modules.ts';

/** The package's entry points. Each has type declarations in the library's folder. */
const entries = ['src/client/index.ts', 'src/client/grpc.ts', 'src/testkit/index.ts'];

export async function buildClient(
  root: string,
  target: string,
): Promise<{ readonly files: readonly string[]; readonly metafile: Metafile }> {
  const modules = new Map(Object.entries(publicModules).map(([name, path]) => [name, `src/client/${path}`]));
  const exported = await exportsOf(root, modules);
  const { metafile } = await build({
    absWorkingDir: root,
    stdin: { contents: [...modules.values()].map((path) => `export * from './${path}';`).join('\n'), resolveDir: root },
    outfile: join(target, 'library.cjs'),
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node24',
    // Jest has no `import()` by default.
    supported: { 'dynamic-import': false },
    // webpack would run the AMD branch of a bundled package, and replace the exports of the whole file.
    define: { define: 'undefined' },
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

/** Emits declarations for the entry points and their imports, for compilers that read `index.cjs` as CommonJS. */
function declarations(root: string, target: string): readonly string[] {
  const args = ['--declaration', '--emitDeclarationOnly', '--noEmit', 'false', '--rootDir', 'src', '--outDir', target];
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  const run = spawnSync(process.execPath, [tsc, '-p', 'tsconfig.types.json', ...args], { cwd: root, encoding: 'utf8' });
  if (run.status !== 0) throw new Error(`the types of ${entries.join(' and ')} cannot be made:\n${run.stdout}`);
  const files = new Map<string, string>();
  const read = (path: string): void => {
    if (files.has(path)) return;
    // TypeScript before 5.7 cannot resolve these imports with a .ts extension.
    const text = readFileSync(path, 'utf8').replace(/(from '\.[^']+)\.ts'/g, "$1.js'");
    files.set(path, text);
    for (const [, module = ''] of text.matchAll(/from '(\.[^']+)\.js'/g)) read(join(dirname(path), `${module}.d.ts`));
  };
  for (const entry of entries) read(join(target, relative('src', entry).replace(/\.ts$/, '.d.ts')));
  // Programs may also import a module's types by a path without its subfolder.
  for (const [name, source] of Object.entries(publicModules)) {
    const path = source.slice(0, -'.ts'.length);
    if (path === name || !files.has(join(target, `client/${path}.d.ts`))) continue;
    files.set(join(target, `client/${name}.d.ts`), `export * from './${path}.js';\n`);
  }
  for (const [released, source] of Object.entries(movedDeclarations)) {
    read(join(target, `${source}.d.ts`));
    mkdirSync(join(target, dirname(released)), { recursive: true });
    files.set(join(target, `${released}.d.ts`), `export * from '${posix.relative(dirname(released), source)}.js';\n`);
  }
  files.set(join(target, 'package.json'), '{ "type": "commonjs" }\n');
  for (const [path, text] of files) writeFileSync(path, text);
  return [...files.keys()];
}
