// Builds dist/ from scratch: a bundle and a V8 code cache per program, the libraries with types, and the web UI.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { build, type Metafile, type Plugin } from 'esbuild';
import { hasCache, programFrame } from '../../src/base/system-program.ts';
import { asciiOnly } from './ascii-only.ts';
import { buildClient } from './build-client.ts';
import { buildPage } from './build-page.ts';
import { lateModules } from './late-modules.ts';
import { noticeOf, packagesOf } from './licences.ts';

const root = join(import.meta.dirname, '../..');
const target = join(root, 'dist');

/** How long a member runs to fill the code cache, and the timeout for that run. */
const recordedMs = 2_000;
const recordMsMax = 60_000;

/** The bundles in dist/ and their entry points. */
const programs = {
  'cli/main': 'src/cli/main.ts',
  'cli/member': 'src/cli/main.ts',
  'cli/agent': 'src/cli/main.ts',
  'cli/hcl': 'js-hcl-parser',
  'server/consensus-worker': 'src/server/threads/consensus-worker.ts',
  'server/reader-worker': 'src/server/threads/reader-worker.ts',
  'base/system-program': 'src/base/system-program.ts',
  'testkit/library': 'src/testkit/index.ts',
};

/** The launcher starts the commands that need a member's code from `cli/member`. */
const withoutMember: Plugin = {
  name: 'without-member',
  setup: (build) => {
    const server =
      'config|config-schema|former-state|member-rules|restored-content|run-member|serving-thread|stopped-member';
    const others = 'sync/(?:config|once|run-sync)|authority|restoration';
    const late = new RegExp(`/(?:server/(?:\\w+/)?(?:${server})|gateway/\\w[\\w-]*|${others})\\.ts$`);
    build.onResolve({ filter: late }, ({ path }) => ({ path: path.replace(/\.ts$/, '.js'), external: true }));
  },
};

const withoutAgent: Plugin = {
  name: 'without-agent',
  setup: (build) => build.onResolve({ filter: /\/run-agent\.ts$/ }, ({ path }) => ({ path, external: true })),
};

interface BundleOptions {
  readonly plugins?: Plugin[];
  /** Packages that are not bundled. */
  readonly installed?: readonly string[];
  /** 'spaces' keeps the names, which stack traces show. */
  readonly minify?: 'all' | 'spaces';
  /** Whether the bundle is loaded by `runProgram`. */
  readonly isProgram?: boolean;
}

/** Bundles each program into one CommonJS file: resolving some 800 modules would take longer than startup itself. */
async function bundle(): Promise<readonly Metafile[]> {
  const bundleOf = async (
    names: readonly (keyof typeof programs)[],
    { plugins = [], installed = [], minify, isProgram = true }: BundleOptions,
  ): Promise<Metafile> => {
    // As globals, both are getters that V8 calls at each use.
    const globals = 'const { Buffer, process } = globalThis;';
    const moduleUrl = "const moduleUrl = require('node:url').pathToFileURL(__filename).href;";
    const { metafile } = await build({
      absWorkingDir: root,
      entryPoints: Object.fromEntries(names.map((name) => [name, programs[name]])),
      outdir: target,
      outExtension: { '.js': '.cjs' },
      bundle: true,
      format: 'cjs',
      platform: 'node',
      target: 'node24',
      // Compile `import()` to `require`, which loads both ESM and CommonJS: runProgram provides no other loader.
      supported: { 'dynamic-import': false },
      // classic-level looks for its native library next to its own modules.
      external: ['classic-level', ...installed],
      // Its default build hides its `require` calls from a bundler.
      alias: { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' },
      plugins: [...plugins, asciiOnly],
      define: {
        'import.meta.dirname': '__dirname',
        'import.meta.filename': '__filename',
        'import.meta.url': 'moduleUrl',
      },
      banner: { js: isProgram ? `${programFrame.begin}${globals}${moduleUrl}` : moduleUrl },
      footer: { js: isProgram ? programFrame.end : '' },
      minify: minify === 'all',
      // Node prints the whole line of an uncaught error.
      ...(minify === 'spaces' ? { minifyWhitespace: true, lineLimit: 200 } : {}),
      metafile: true,
      logLevel: 'warning',
    });
    return metafile;
  };
  await build({
    absWorkingDir: root,
    entryPoints: ['src/cli/launcher.cts'],
    outfile: join(target, 'cli/launcher.cjs'),
    bundle: true,
    platform: 'node',
    target: 'node14',
  });
  return [
    // Commands are short-lived, so bundle size affects their latency. Only `client.fetch` needs undici.
    await bundleOf(['cli/main'], {
      plugins: [withoutMember, withoutAgent, lateModules],
      installed: ['undici'],
      minify: 'all',
    }),
    // V8 keeps the source of a program in memory.
    await bundleOf(['cli/member', 'server/consensus-worker', 'server/reader-worker'], {
      plugins: [withoutAgent, lateModules],
      minify: 'spaces',
    }),
    await bundleOf(['cli/agent'], { plugins: [withoutMember, lateModules], installed: ['undici'], minify: 'spaces' }),
    await bundleOf(['cli/hcl'], { minify: 'spaces', isProgram: false }),
    await bundleOf(['base/system-program'], { isProgram: false }),
    // A test process has already loaded grpc-js through the client library.
    await bundleOf(['testkit/library'], { installed: ['@grpc/grpc-js', 'level'], isProgram: false }),
  ];
}

/**
 * Runs a member and a command and saves their V8 code caches, which halve startup time. The caches fit only this Node
 * version. They are optional, so a machine without loopback can still build.
 */
async function keepCompiled(): Promise<void> {
  const record = (program: string, args: readonly string[]): ChildProcess =>
    spawn(process.execPath, ['--import', 'tsx', 'scripts/build/record-program.ts', program, ...args], {
      cwd: root,
      stdio: ['ignore', 'pipe', 'ignore'],
      timeout: recordMsMax,
    });
  const member = record('cli/member.cjs', ['--output', 'json', 'dev', '--port', '0']);
  const ended = once(member, 'exit');
  const [said] = (await Promise.race([once(member.stdout ?? member, 'data'), ended])) as [unknown];
  const server = /"server":"([^"]+)"/.exec(String(said))?.[1];
  if (server !== undefined) {
    const command = async (...args: string[]): Promise<unknown> =>
      once(record('cli/main.cjs', ['--server', server, ...args]), 'exit');
    await command('register', 'web', '--id', 'web-1', '--persistent', '--endpoint', 'main=http://127.0.0.1:8080');
    // Only the last command's cache is kept, so run a typical command last.
    await command('discover', 'web');
    await setTimeout(recordedMs);
    member.kill('SIGTERM');
  }
  await ended;
  if (server === undefined) process.stderr.write('no member could be started: the programs will start more slowly\n');
}

function removeLeftovers(made: ReadonlySet<string>): void {
  for (const entry of readdirSync(target, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile() && !made.has(path.replace(/\.cache$/, ''))) rmSync(path);
  }
}

const bundles = await bundle();
const library = await buildClient(root, join(target, 'client'));
const page = await buildPage(root, join(target, 'ui'));
const testkit = join(target, 'testkit/index.cjs');
// Node scans an imported CommonJS file for export names, which is slow for a large file.
writeFileSync(testkit, "'use strict';\nexports.startRegistry = require('./library.cjs').startRegistry;\n");
const notice = join(target, 'third-party-licences.txt');
writeFileSync(
  notice,
  noticeOf(
    packagesOf(
      root,
      [...bundles, library.metafile, page.metafile].flatMap(({ inputs }) => Object.keys(inputs)),
    ),
  ),
);
const programFiles = ['cli/launcher', ...Object.keys(programs)].map((name) => join(target, `${name}.cjs`));
removeLeftovers(new Set([...programFiles, ...library.files, ...page.files, testkit, notice]));
const recorded = ['cli/main', 'cli/member', 'server/consensus-worker'];
if (!recorded.every((name) => hasCache(join(target, `${name}.cjs`)))) await keepCompiled();
chmodSync(join(target, 'cli/launcher.cjs'), 0o755);
