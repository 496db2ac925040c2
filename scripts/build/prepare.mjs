// npm's `prepare` script. Plain JavaScript, because the build tools may be missing.
//
// To install from a git URL, npm clones it and runs `npm install` in the clone. That inner npm inherits --global, so it
// installs no build tools. It also replaces the folder that the outer npm is filling with a link to the clone, which is
// deleted later. This script repairs both.
/// <reference types="node" />
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

const root = realpathSync(join(import.meta.dirname, '../..'));
const { npm_config_global_prefix: prefix = '', npm_execpath: npm = '', _PACOTE_NO_PREPARE_: gitUrls } = process.env;

/** @param {string} folder @param {string} selection */
function installLocked(folder, selection) {
  const here = ['--global=false', '--location=project', '--prefix', folder];
  const args = [npm, 'ci', ...here, selection, '--ignore-scripts', '--no-audit', '--no-fund'];
  // The inner npm's `--include=dev` would override `--omit=dev`.
  const env = { ...process.env, npm_config_include: 'optional' };
  execFileSync(process.execPath, args, { cwd: folder, env, stdio: 'inherit' });
}

if (gitUrls !== undefined) {
  const target = join(prefix, process.platform === 'win32' ? '' : 'lib', 'node_modules/rollcall');
  const isReplaced = existsSync(target) && realpathSync(target) === root;
  if (isReplaced) {
    unlinkSync(target);
    mkdirSync(target);
  }
  if (!existsSync(join(root, 'node_modules/tsx'))) installLocked(root, '--include=dev');
  if (isReplaced) {
    for (const name of ['package.json', 'package-lock.json']) copyFileSync(join(root, name), join(target, name));
    installLocked(target, '--omit=dev');
    unlinkSync(join(target, 'package-lock.json'));
  }
}

await import('tsx');
await import('./prepare.ts');
