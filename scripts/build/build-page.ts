// Builds the web UI in dist/ui: a script, a style sheet and an icon, with hashed names. Dynamic imports become separate
// chunks that load on demand.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build, type Metafile, type Plugin } from 'esbuild';

/**
 * Compiles JSX to `h` calls, which are shorter than those of the automatic runtime that src/ui/tsconfig.json uses for
 * types. The `inject` option would also add `h` to lazy chunks, which would split preact into its own file.
 */
const classicJsx: Plugin = {
  name: 'classic-jsx',
  setup: (build) => {
    build.onLoad({ filter: /\.tsx$/ }, ({ path }) => ({
      contents: `${readFileSync(path, 'utf8')}\nimport { Fragment as jsxFragment, h as jsxElement } from 'preact';`,
      loader: 'tsx',
    }));
  },
};

export async function buildPage(
  root: string,
  target: string,
): Promise<{ readonly files: readonly string[]; readonly metafile: Metafile }> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: { page: 'src/ui/main.tsx', style: 'src/ui/style.css', icon: 'src/ui/icon.svg' },
    outdir: target,
    entryNames: '[name]-[hash]',
    bundle: true,
    splitting: true,
    minify: true,
    charset: 'utf8',
    format: 'esm',
    platform: 'browser',
    target: ['chrome123', 'firefox120', 'safari17.5'],
    loader: { '.svg': 'copy' },
    tsconfigRaw: { compilerOptions: { jsx: 'react', jsxFactory: 'jsxElement', jsxFragmentFactory: 'jsxFragment' } },
    plugins: [classicJsx],
    metafile: true,
    logLevel: 'warning',
  });
  const names = Object.keys(metafile.outputs).map((path) => basename(path));
  const start = join(target, 'index.html');
  const page = readFileSync(join(root, 'src/ui/index.html'), 'utf8').replace(
    /\b(?:page\.js|style\.css|icon\.svg)\b/g,
    (name) => {
      const [stem = '', ending = ''] = name.split('.');
      return names.find((each) => each.startsWith(`${stem}-`) && each.endsWith(`.${ending}`)) ?? name;
    },
  );
  writeFileSync(start, page);
  return { files: [start, ...names.map((name) => join(target, name))], metafile };
}
