// Makes what a maintainer publishes: `npm run release -- --help`.
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { readOptions, exitWithError } from '../command-line.ts';
import { type BundledPackage, noticeOf, packageAt } from '../build/licences.ts';
import { libraryFolderOf, makeArchive, makeDebianPackage, makeImage, sha256Of } from './archives.ts';
import { type Architecture, makeExecutable } from './executable.ts';
import { nodeVersion, unpackNode } from './node-binary.ts';
import { notesOf, webAddress, withAbsoluteLinks } from './texts.ts';

const usage = `Usage: npm run release -- [options]

Makes the npm package, and the executable for Linux x64 and arm64 as archive,
Debian package and image. Adds the libraries for Go, Python and Java,
checksums, a list of contents, and the notes.
Needs Debian or Ubuntu; docs/architecture/releases.md names the packages.

  --repository URL   where the sources are, https://...; the package's links lead
                     there (default: the remote "origin")
  --out DIR          default: release
  --node DIR         has the archives node-v${nodeVersion}-linux-*.tar.gz of nodejs.org
                     (default: the copies on npm, checked by their hashes)
  --development      allows a version that ends in -dev
  --only-executable  makes only DIR/rollcall, for this machine, of any version
`;

const download =
  'The manual says [which file to download, and how to verify it](docs/guides/install.md#from-a-release).';

const root = join(import.meta.dirname, '../..');
const architectures: readonly Architecture[] = ['x64', 'arm64'];

type Manifest = { readonly version: string; readonly dependencies: Readonly<Record<string, string>> };

function run(program: string, args: readonly string[], cwd = root): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 26 });
  if (status !== 0) exitWithError(`${[program, ...args].join(' ')} failed:\n${error?.message ?? `${stdout}${stderr}`}`);
  return stdout;
}

function pack(out: string, repository: string, version: string): string {
  const stage = mkdtempSync(join(tmpdir(), 'rollcall-release-'));
  try {
    const [listed] = JSON.parse(run('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'])) as {
      files: { path: string }[];
    }[];
    for (const { path } of listed?.files ?? []) cpSync(join(root, path), join(stage, path));
    const manifest = JSON.parse(readFileSync(join(stage, 'package.json'), 'utf8')) as Record<string, unknown>;
    const { scripts: _scripts, devDependencies: _tools, allowScripts: _allowed, ...kept } = manifest;
    const links = {
      repository: { type: 'git', url: `git+${repository}.git` },
      homepage: `${repository}#readme`,
      bugs: `${repository}/issues`,
    };
    writeFileSync(join(stage, 'package.json'), `${JSON.stringify({ ...kept, ...links }, undefined, 2)}\n`);
    const readme = join(stage, 'README.md');
    writeFileSync(readme, withAbsoluteLinks(readFileSync(readme, 'utf8'), repository, version));
    return run('npm', ['pack', '--ignore-scripts', '--pack-destination', out], stage).trim();
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

function contentsOf(manifest: Manifest, added: readonly BundledPackage[]): string {
  const direct = Object.keys(manifest.dependencies).map((name) => packageAt(join(root, 'node_modules', name)));
  const notice = readFileSync(join(root, 'dist/third-party-licences.txt'), 'utf8');
  const lineOf = ({ name, version, licence }: BundledPackage): string => `${name} ${version} (${licence})`;
  const libraries = run('dpkg-query', ['--show', 'libc6', 'libc6-*-cross', 'libstdc++6', 'libstdc++6-*-cross']);
  const parts = {
    'In the npm package and in the executables': [...notice.matchAll(/^-{80}\n\n(.*)$/gm)].map(([, line = '']) => line),
    'Installed with the npm package': direct.map(lineOf),
    'Only in the executables': added.map(lineOf),
    'Only in the images, from these packages of the distribution': libraries.match(/^\S+\t\S+$/gm) ?? [],
  };
  return Object.entries(parts)
    .map(([title, lines]) => `${title}:\n${[...new Set(lines)].join('\n')}\n`)
    .join('\n');
}

/** Collects the documents shipped with each executable, and returns their folder. */
function gatherDocuments(folder: string, added: readonly BundledPackage[]): string {
  for (const name of ['LICENSE', 'CHANGELOG.md', 'cluster-configs', 'proto']) {
    cpSync(join(root, name), join(folder, name), { recursive: true });
  }
  const levelFolder = join(root, 'node_modules/classic-level/deps');
  const native = ['leveldb/leveldb-1.20/LICENSE', 'snappy/snappy/COPYING'].map((file) => join(levelFolder, file));
  const notices = [join(root, 'dist/third-party-licences.txt'), ...native].map((file) => readFileSync(file, 'utf8'));
  writeFileSync(join(folder, 'third-party-licences.txt'), [...notices, noticeOf(added)].join('\n'));
  return folder;
}

const { values } = readOptions({
  options: {
    repository: { type: 'string' },
    out: { type: 'string', default: 'release' },
    node: { type: 'string' },
    development: { type: 'boolean', default: false },
    'only-executable': { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
  process.exit();
}
const own = architectures.find((each) => each === process.arch && process.platform === 'linux');
if (own === undefined) exitWithError('executables are made on Linux, x64 or arm64');
const out = resolve(root, values.out);
const work = mkdtempSync(join(tmpdir(), 'rollcall-release-'));
process.once('exit', () => rmSync(work, { recursive: true, force: true }));

/** Builds dist/ with the executables' Node.js, and returns that Node.js's folder. Restores the old dist/ on exit. */
function buildWithNode(architecture: Architecture): string {
  const folder = unpackNode(architecture, work, values.node);
  const [dist, kept] = [join(root, 'dist'), join(work, 'dist')];
  const move = (from: string, to: string): void => {
    rmSync(to, { recursive: true, force: true });
    if (existsSync(from)) cpSync(from, to, { recursive: true, preserveTimestamps: true });
    rmSync(from, { recursive: true, force: true });
  };
  move(dist, kept);
  process.prependOnceListener('exit', () => move(kept, dist));
  run(join(folder, 'bin/node'), ['--import', 'tsx', 'scripts/build/build.ts']);
  mkdirSync(out, { recursive: true });
  return folder;
}

async function release(native: Architecture): Promise<void> {
  const remote =
    values.repository ?? spawnSync('git', ['remote', 'get-url', 'origin'], { cwd: root, encoding: 'utf8' }).stdout;
  const homepage = webAddress(remote.trim());
  if (homepage === undefined) exitWithError('no address of the sources; give --repository https://...');
  if (run('git', ['status', '--porcelain']) !== '') exitWithError('there are changes that are not committed');
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Manifest;
  const { version } = manifest;
  if (version.endsWith('-dev') && !values.development)
    exitWithError(`${version} is a development version: see docs/architecture/releases.md`);
  const notes = notesOf(readFileSync(join(root, 'CHANGELOG.md'), 'utf8'), version);
  if (notes === undefined)
    exitWithError(`${version} is released, and CHANGELOG.md has newer changes: raise the version`);
  if (existsSync(out) && readdirSync(out).length > 0) exitWithError(`${out} is not empty`);
  const missing = architectures.find((each) => libraryFolderOf(each) === undefined);
  if (missing !== undefined)
    exitWithError(`this machine has no libraries for ${missing}: see docs/architecture/releases.md`);
  const makerFolder = buildWithNode(native);
  pack(out, homepage, version);
  for (const language of ['go', 'python', 'java']) run('make', ['-C', `clients/${language}`, 'package', `OUT=${out}`]);
  for (const architecture of architectures) {
    const folder = architecture === native ? makerFolder : unpackNode(architecture, work, values.node);
    const [executable, node] = [join(work, `rollcall-${architecture}`), join(folder, 'bin/node')];
    const packages = await makeExecutable({
      out: executable,
      architecture,
      node,
      maker: join(makerFolder, 'bin/node'),
    });
    const text = readFileSync(join(folder, 'LICENSE'), 'utf8');
    const added = [{ name: 'Node.js', version: nodeVersion, licence: 'MIT and others', text }, ...packages];
    const documents = gatherDocuments(join(work, 'documents'), added);
    const made = { version, architecture, executable, documents, homepage, out, work };
    for (const make of [makeArchive, makeDebianPackage, makeImage]) make(made);
    writeFileSync(join(out, 'contents.txt'), contentsOf(manifest, added));
  }
  writeFileSync(join(out, 'notes.md'), withAbsoluteLinks(`${notes.trimEnd()}\n\n${download}\n`, homepage, version));
  const sums = readdirSync(out).map((name) => `${sha256Of(join(out, name))}  ${name}\n`);
  writeFileSync(join(out, 'SHA256SUMS'), sums.join(''));
}

if (values['only-executable']) {
  const node = join(buildWithNode(own), 'bin/node');
  await makeExecutable({ out: join(out, 'rollcall'), architecture: own, node, maker: node });
} else await release(own);
for (const name of readdirSync(out)) process.stdout.write(`${join(values.out, name)}\n`);
