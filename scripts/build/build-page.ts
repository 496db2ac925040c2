// Builds the web UI in dist/ui: scripts, styles, a font and an icon, with hashed names. Dynamic imports become separate
// chunks that load on demand.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build, type Metafile } from 'esbuild';

export async function buildPage(
  root: string,
  target: string,
): Promise<{ readonly files: readonly string[]; readonly metafile: Metafile }> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: {
      page: 'src/ui/main.tsx',
      layout: 'src/ui/views/map/layout-worker.ts',
      style: 'src/ui/style.css',
      icon: 'src/ui/icon.svg',
    },
    outdir: target,
    entryNames: '[name]-[hash]',
    bundle: true,
    splitting: true,
    minify: true,
    charset: 'utf8',
    format: 'esm',
    platform: 'browser',
    target: ['chrome123', 'firefox120', 'safari17.5'],
    loader: { '.svg': 'copy', '.woff2': 'file' },
    tsconfig: 'src/ui/tsconfig.json',
    metafile: true,
    logLevel: 'warning',
  });
  const names = Object.keys(metafile.outputs).map((path) => basename(path));
  const start = join(target, 'index.html');
  const page = readFileSync(join(root, 'src/ui/index.html'), 'utf8').replace(
    /\b(?:page\.js|layout\.js|style\.css|icon\.svg)\b/g,
    (name) => {
      const [stem = '', ending = ''] = name.split('.');
      return names.find((each) => each.startsWith(`${stem}-`) && each.endsWith(`.${ending}`)) ?? name;
    },
  );
  writeFileSync(start, page);
  return { files: [start, ...names.map((name) => join(target, name))], metafile };
}
