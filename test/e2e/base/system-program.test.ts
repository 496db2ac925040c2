import { isAscii } from 'node:buffer';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { cacheFileOf, hasCache, programFrame } from '../../../src/base/system-program.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';

const loader = join(root, 'dist/base/system-program.cjs');

let folder: string;
let program: string;
beforeEach(() => {
  folder = new Scratch().path;
  program = join(folder, 'program.cjs');
});

function writeProgram(code: string): void {
  writeFileSync(program, `${programFrame.begin}${code}${programFrame.end}`);
}

/** Runs the program in a child process, as the launcher does; `then` may use `running`. */
function run(then = '', flags: readonly string[] = []): string {
  const code = `
    const running = require(${JSON.stringify(loader)}).runProgram(${JSON.stringify(program)});
    ${then}`;
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, '--eval', code], { encoding: 'utf8' });
  return `${stdout}${stderr}`;
}

const keep = "process.on('exit', () => require('node:fs').writeFileSync(`${file}.cache`, running.cache()));";
const record = (): string => run(`const file = ${JSON.stringify(program)}; ${keep}`);

it.each(['cli/main', 'cli/member', 'cli/agent', 'server/consensus-worker', 'server/reader-worker'])(
  '%s is built as ASCII',
  (name) => {
    expect(isAscii(readFileSync(join(root, `dist/${name}.cjs`)))).toBe(true);
  },
);

describe('runProgram', () => {
  it('uses the code cache only for the source that it was built from', () => {
    writeProgram("const say = () => process.stdout.write('one'); say();");
    expect([record(), hasCache(program), run()]).toEqual(['one', true, 'one']);
    // V8 alone would accept the cache for any source of the same length.
    writeProgram("const say = () => process.stdout.write('two'); say();");
    expect([hasCache(program), run()]).toEqual([false, 'two']);
  });

  it('ignores a cache that is corrupt or was built with other V8 flags', () => {
    writeProgram("process.stdout.write('one');");
    record();
    expect(run('', ['--stack-size=900', '--no-opt'])).toBe('one');
    const cache = readFileSync(cacheFileOf(program));
    cache.writeUInt8(cache.readUInt8(cache.length - 9) ^ 1, cache.length - 9);
    writeFileSync(cacheFileOf(program), cache);
    expect([hasCache(program), run()]).toEqual([false, 'one']);
    writeFileSync(cacheFileOf(program), '');
    expect([hasCache(program), run()]).toEqual([false, 'one']);
  });

  it('provides the CommonJS variables and correct stack positions', () => {
    writeFileSync(join(folder, 'beside.mjs'), 'export const name = "beside";');
    writeProgram(
      `const { basename } = require('node:path');
      const { name } = require('./beside.mjs');
      process.stdout.write([name, basename(__filename), new Error('here').stack.split('\\n')[1]].join(' '));`,
    );
    const expected = new RegExp(`^beside program\\.cjs +at ${program}:3:`);
    expect(record()).toMatch(expected);
    expect(run()).toMatch(expected);
  });
});
