import { basename, join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { root } from '../../project/project.ts';

const builds = new Map<string, Promise<unknown>>();

/** Drivers take their types from the sources, but run the built package, which has only the public entry points. */
const builtPackage: Plugin = {
  name: 'built-package',
  setup: (bundler) =>
    bundler.onResolve({ filter: /\/src\// }, ({ path }) => ({
      path: join(root, 'dist/client', `${basename(path, '.ts')}.cjs`),
      external: true,
    })),
};

/** The command for a file in `../drivers`. It is compiled once, since a loader would slow down each start. */
export async function nodeDriver(name: string): Promise<string[]> {
  const outfile = join(root, 'node_modules/.cache/scenarios', `${name}.cjs`);
  if (!builds.has(name)) {
    const entryPoints = [join(import.meta.dirname, '../drivers', `${name}.ts`)];
    builds.set(
      name,
      build({ entryPoints, outfile, bundle: true, platform: 'node', packages: 'external', plugins: [builtPackage] }),
    );
  }
  await builds.get(name);
  return [process.execPath, outfile];
}
