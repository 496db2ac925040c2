// Makes `rollcall` as one file: Node.js, with the programs of dist/ and their native libraries inside.
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { build, type BuildOptions, type Plugin } from 'esbuild';
import type protobuf from 'protobufjs';
import { executableRoot } from '../../src/base/system-files.ts';
import { packAsset, packOf, writePackOffset } from '../../src/base/system-pack.ts';
import { programFrame } from '../../src/base/system-program.ts';
import { asciiOnly } from '../build/ascii-only.ts';
import { type BundledPackage, packageAt, packagesOf } from '../build/licences.ts';
import { type Architecture, fetchPackage } from './node-binary.ts';

export type { Architecture };

export interface ExecutableOptions {
  readonly out: string;
  readonly architecture: Architecture;
  /** The Node.js that goes into the file. */
  readonly node: string;
  /** The same Node.js version for the build machine. It must have built dist/, or V8 rejects the code caches. */
  readonly maker: string;
}

/** By default, young objects may take four times as much memory. The launcher unsets it for other threads. */
const youngHeapFlag = '--max-semi-space-size=16';

const root = join(import.meta.dirname, '../..');
const fuse = 'NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2';
const addonLoader = 'src/cli/executable/addons.ts';
const addons = { x64: 'linux-x64/classic-level.node', arm64: 'linux-arm64/classic-level.armv8.node' };

/** Whether a program can be injected into this Node.js. Shared-library builds, as in most distributions, fail. */
export function canHoldProgram(node: string): boolean {
  return process.platform === 'linux' && readFileSync(node).includes(fuse);
}

/** Patches two packages that look for files next to their modules. */
const withoutFiles: Plugin = {
  name: 'without-files',
  setup: (bundle) => {
    bundle.onLoad({ filter: /classic-level\/binding\.js$/ }, () => ({
      contents: `module.exports = require('./${addonLoader}').loadAddon('level');`,
      resolveDir: root,
    }));
    bundle.onLoad({ filter: /@grpc\/reflection\/.*reflection-v1(?:alpha)?\.js$/ }, ({ path }) => {
      const [source, call] = [readFileSync(path, 'utf8'), 'loadSync(protoPath,'];
      const [, proto] = /'([^']*reflection\.proto)'/.exec(source) ?? [];
      if (proto === undefined || !source.includes(call)) throw new Error(`${path} reads its proto file in a new way`);
      const { Root } = createRequire(path)('protobufjs') as typeof protobuf;
      const types = JSON.stringify(new Root().loadSync(join(dirname(path), proto)).resolveAll());
      return { contents: source.replace(call, () => `fromJSON(${types},`) };
    });
  },
};

/** Resolves with the packages bundled in addition to those in dist/. */
export async function makeExecutable(options: ExecutableOptions): Promise<readonly BundledPackage[]> {
  const { architecture, maker, node, out } = options;
  const work = mkdtempSync(join(tmpdir(), 'rollcall-executable-'));
  try {
    const packages = await bundleInto(work);
    const files = {
      ...packageFiles(architecture === process.arch),
      'executable/level.cjs': join(work, 'level.js'),
      'executable/packages.cjs': join(work, 'packages.js'),
      'level.node': join(root, 'node_modules/classic-level/prebuilds', addons[architecture]),
      'koffi.node': join(koffiFolder(architecture, work), `linux_${architecture}/koffi.node`),
    };
    const pack = packOf(Object.entries(files).map(([name, path]) => [name, readFileSync(path)]));
    writeFileSync(join(work, packAsset), pack);
    const assets = { [packAsset]: packAsset };
    // NODE_OPTIONS is meant for the programs that `rollcall run` starts.
    const flags = {
      execArgv: ['--disable-sigusr1', youngHeapFlag],
      execArgvExtension: 'none',
      disableExperimentalSEAWarning: true,
    };
    writeFileSync(join(work, 'sea.json'), JSON.stringify({ main: 'launcher.js', output: 'blob', assets, ...flags }));
    execFileSync(maker, ['--experimental-sea-config', 'sea.json'], { cwd: work, stdio: 'pipe' });
    copyFileSync(node, out);
    chmodSync(out, 0o755);
    // Strip before injecting the program: stripping afterwards corrupts the file. These tools are optional.
    ['llvm-strip', 'strip'].some((strip) => spawnSync(strip, ['--strip-all', out]).status === 0);
    const inject = [join(root, 'node_modules/postject/dist/cli.js'), out, 'NODE_SEA_BLOB', join(work, 'blob')];
    execFileSync(process.execPath, [...inject, '--sentinel-fuse', fuse], { stdio: 'pipe' });
    writePackOffset(out, pack);
    return [...packages, packageAt(join(root, 'node_modules/koffi'))];
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** npm installs only the package for this machine. */
function koffiFolder(architecture: Architecture, work: string): string {
  const name = `@koromix/koffi-linux-${architecture}`;
  if (architecture === process.arch) return join(root, 'node_modules', name);
  type Lockfile = { packages: Record<string, { version: string; integrity: string } | undefined> };
  const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')) as Lockfile;
  const { integrity = '', version = '' } = packages[`node_modules/${name}`] ?? {};
  execFileSync('tar', ['-xzf', fetchPackage(`${name}@${version}`, integrity, work), '--no-same-owner', '-C', work]);
  return join(work, 'package');
}

async function bundleInto(outdir: string): Promise<readonly BundledPackage[]> {
  const common: BuildOptions = { absWorkingDir: root, outdir, bundle: true, platform: 'node', logLevel: 'warning' };
  const define = { __dirname: JSON.stringify(`${executableRoot}dist/cli`) };
  await build({ ...common, entryPoints: ['src/cli/launcher.cts'], define });
  const { metafile } = await build({
    ...common,
    entryPoints: ['src/cli/executable/level.ts', 'src/cli/executable/packages.ts'],
    plugins: [withoutFiles, asciiOnly],
    banner: { js: programFrame.begin },
    footer: { js: programFrame.end },
    minifyWhitespace: true,
    lineLimit: 200,
    metafile: true,
  });
  return packagesOf(root, Object.keys(metafile.inputs));
}

/** Maps the name of each file in the package to its path. */
function packageFiles(hasCaches: boolean): Record<string, string> {
  const paths = ['dist/base', 'dist/cli', 'dist/server', 'dist/ui', 'proto']
    .flatMap((folder) => readdirSync(join(root, folder), { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && (hasCaches || !entry.name.endsWith('.cache')))
    .map(({ name, parentPath }) => join(parentPath, name));
  return Object.fromEntries([join(root, 'package.json'), ...paths].map((path) => [relative(root, path), path]));
}
