// Makes dist/ from src/: each program in one file of its own, with V8's code of it beside, the libraries with
// their types, and the web UI. What an earlier build left there goes.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { build, type Metafile, type Plugin } from 'esbuild';
import { hasCache, programFrame } from '../../src/base/system-program.ts';
import { buildClient } from './build-client.ts';
import { buildPage } from './build-page.ts';
import { lateModules } from './late-modules.ts';
import { noticeOf, packagesOf } from './licences.ts';

const root = join(import.meta.dirname, '../..');
const target = join(root, 'dist');

/** A member is recorded for so long, and ended at the latest after the other, ms. */
const recordedMs = 2_000;
const recordMsMax = 60_000;

/** Files of dist/ that hold a program with all its packages, and where each begins. */
const programs = {
  'cli/main': 'src/cli/main.ts',
  'cli/member': 'src/cli/main.ts',
  'server/consensus-worker': 'src/server/consensus-worker.ts',
  'server/reader-worker': 'src/server/reader-worker.ts',
  'base/system-program': 'src/base/system-program.ts',
  'testkit/library': 'src/testkit/index.ts',
};

/** The launcher starts the commands that need a member's code from `cli/member`. */
const withoutMember: Plugin = {
  name: 'without-member',
  setup: (build) => {
    const server = 'config|config-schema|former-state|member-rules|restored-content|run-member|stopped-member';
    const others = 'sync/(?:config|once|run-sync)|authority|snapshot-content|restoration';
    const late = new RegExp(`/(?:server/(?:${server})|gateway/\\w[\\w-]*|${others})\\.ts$`);
    build.onResolve({ filter: late }, ({ path }) => ({ path: path.replace(/\.ts$/, '.js'), external: true }));
  },
};

interface BundleOptions {
  readonly plugins?: Plugin[];
  /** Packages that stay outside. */
  readonly installed?: readonly string[];
  /** 'spaces' keeps the names, which stack traces show. */
  readonly minify?: 'all' | 'spaces';
  /** `runProgram` runs it. */
  readonly isProgram?: boolean;
}

/** One CommonJS file for each program: of some 800 modules the finding alone takes longer than what a start does. */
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
      target: 'node20.19',
      // Written as `require`, which loads modules of both kinds: a program run by runProgram has no other loader.
      supported: { 'dynamic-import': false },
      // Loads a library, which it finds only beside its own modules.
      external: ['classic-level', ...installed],
      plugins,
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
    // A command ends after a moment, of which reading a large file would be a part. Only `client.fetch` needs undici.
    await bundleOf(['cli/main'], { plugins: [withoutMember, lateModules], installed: ['undici'], minify: 'all' }),
    // V8 keeps the source of a program in memory.
    await bundleOf(['cli/member', 'server/consensus-worker', 'server/reader-worker'], {
      plugins: [lateModules],
      minify: 'spaces',
    }),
    await bundleOf(['base/system-program'], { isProgram: false }),
    // A program that tests has loaded grpc-js already, with the client library.
    await bundleOf(['testkit/library'], { installed: ['@grpc/grpc-js', 'level'], isProgram: false }),
  ];
}

/**
 * Runs a member and a command, and keeps what V8 has compiled of them beside the programs: a start takes half as long.
 * It is of use to this version of Node alone; without it, as where a machine has no loopback, all works the same.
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
    // The last one is kept: it does what most commands do.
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
// Modules that import it read its source for names, which takes longer than all else in a large file.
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
