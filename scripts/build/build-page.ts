// Makes the web UI, dist/ui: a script, a style sheet and an icon, whose names hold a hash. What the sources
// import by `import()` is in further scripts, which the page loads when it needs them.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build, type Metafile, type Plugin } from 'esbuild';

/**
 * Calls of `h` are shorter than those of the automatic runtime, which src/ui/tsconfig.json names for the types. The option
 * `inject` would give `h` to the late scripts too, and so move preact into a further file.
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
