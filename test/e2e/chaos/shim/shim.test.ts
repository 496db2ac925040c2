import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { cleanUp } from '../../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../../kit/fixtures/scratch.ts';
import { until } from '../../../kit/fixtures/waiting.ts';
import { buildShim, undoProgram } from '../../../kit/chaos/shim/build-shim.ts';
import { ShimControl } from '../../../kit/chaos/shim/control.ts';

const root = new Scratch().path;
for (const name of ['data', 'faults']) mkdirSync(join(root, name));
const shim = buildShim();
if (shim !== undefined) cleanUp(() => rmSync(dirname(shim), { recursive: true, force: true }));

function environment(): NodeJS.ProcessEnv {
  const faults = { ROLLCALL_FAULTS: join(root, 'faults'), ROLLCALL_FAULTS_DATA: join(root, 'data') };
  return { ...process.env, LD_PRELOAD: shim, ...faults };
}

/** A program that writes, and says so by a word on its output. */
async function writes(program: string, word: string): Promise<() => Promise<void>> {
  const child = spawn(process.execPath, ['-e', program], { env: environment(), stdio: ['ignore', 'pipe', 'inherit'] });
  let said = '';
  child.stdout.on('data', (bytes: Buffer) => (said += bytes.toString()));
  await until(() => said.includes(word), `"${word}"`);
  return async () => {
    const gone = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await gone;
  };
}

describe.skipIf(shim === undefined)('the system call shim', () => {
  it('keeps synced writes and undoes unsynced ones', async () => {
    const [synced, unsynced] = [join(root, 'data/synced'), join(root, 'data/unsynced')];
    writeFileSync(unsynced, 'before');
    const control = new ShimControl(join(root, 'faults/control'));
    control.set('isNoting', 1);
    const kill = await writes(
      `const fs = require('node:fs');
      const one = fs.openSync(${JSON.stringify(synced)}, 'w');
      fs.writeSync(one, 'kept'); fs.fdatasyncSync(one); fs.writeSync(one, ' and lost');
      const other = fs.openSync(${JSON.stringify(unsynced)}, 'r+');
      fs.writeSync(other, 'after', 0); fs.writeSync(other, ' and more', 5);
      process.stdout.write('written'); setInterval(() => undefined, 1000);`,
      'written',
    );
    await kill();
    expect(readFileSync(unsynced, 'utf8')).toBe('after and more');
    const undo = join(dirname(shim ?? ''), undoProgram);
    const ran = spawnSync(process.execPath, [undo, join(root, 'data'), join(root, 'faults')], { encoding: 'utf8' });
    expect([ran.stdout, ran.stderr]).toEqual(['3\n', '']);
    expect([readFileSync(synced, 'utf8'), readFileSync(unsynced, 'utf8')]).toEqual(['kept', 'before']);
  });

  it('kills a process in the middle of a durable write', () => {
    const file = join(root, 'data/durable');
    const control = new ShimControl(join(root, 'faults/control'));
    control.set('diesWriting', 1);
    const program = `const { O_CREAT, O_DSYNC, O_WRONLY } = require('node:constants');
      const fs = require('node:fs');
      fs.writeSync(fs.openSync(${JSON.stringify(file)}, O_CREAT | O_DSYNC | O_WRONLY), 'lost');`;
    const { status, stderr } = spawnSync(process.execPath, ['-e', program], { env: environment(), encoding: 'utf8' });
    expect([status, stderr, readFileSync(file, 'utf8')]).toEqual([137, '', '']);
    expect(control.get('writesHeld')).toBe(1);
    control.set('diesWriting', 0);
  });

  it('shifts the wall clock but not the monotonic clock', async () => {
    const control = new ShimControl(join(root, 'faults/control'));
    control.set('clockOffsetMs', -3_600_000);
    const program = 'process.stdout.write(JSON.stringify([Date.now(), Number(process.hrtime.bigint() / 1000000n)]))';
    const { stdout } = spawnSync(process.execPath, ['-e', program], { env: environment(), encoding: 'utf8' });
    const [wallMs = 0, monotonicMs = 0] = JSON.parse(stdout) as number[];
    expect(Date.now() - wallMs).toBeGreaterThan(3_599_000);
    expect(Math.abs(Number(process.hrtime.bigint() / 1_000_000n) - monotonicMs)).toBeLessThan(60_000);
    expect(control.get('clocksMoved')).toBeGreaterThan(0);
    control.set('clockOffsetMs', 0);
  });
});
