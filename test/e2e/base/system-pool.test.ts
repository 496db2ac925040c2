import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const pool = import.meta.resolve('../../../src/base/system-pool.ts');

/** Runs in a child process with mocked wake-up operations: the first five complete, the rest hang. */
async function wakesOf(work: string): Promise<unknown> {
  const program = `
    import fs from 'node:fs';
    import { syncBuiltinESMExports } from 'node:module';
    let answered = 0;
    let silent = 0;
    fs.fstat = (fd, done) => {
      if (answered < 5) setImmediate(done, answered++);
      else silent++;
    };
    syncBuiltinESMExports();
    const { awaitPool, keepPoolAwake, letPoolRest } = await import(${JSON.stringify(pool)});
    const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
    // A busy machine delays these pauses as much as the pool's timers. One long pause would end too soon.
    const tenths = async (count) => {
      for (let passed = 0; passed < count; passed++) await pause(100);
    };
    ${work}
    process.stdout.write(JSON.stringify({ answered, silent }));`;
  const flags = ['--import', import.meta.resolve('tsx'), '--input-type=module', '--eval', program];
  const ended = await promisify(execFile)(process.execPath, flags);
  // The exit proves that the timer does not keep the process alive.
  return JSON.parse(ended.stdout);
}

it.concurrent('wakes the pool periodically, with at most four wake-ups in flight', async () => {
  expect(await wakesOf('keepPoolAwake(); await tenths(12);')).toEqual({ answered: 5, silent: 4 });
});

it.concurrent('keeps waking a resting pool while work is awaited', async () => {
  expect(await wakesOf('letPoolRest(); await awaitPool(tenths(12));')).toEqual({ answered: 5, silent: 4 });
});

it.concurrent('does not wake a resting pool while no work is awaited', async () => {
  const work = `const paused = pause(900);
    letPoolRest();
    await Promise.allSettled([awaitPool(pause(1)), awaitPool(Promise.reject(new Error('full')))]);
    await paused;`;
  expect(await wakesOf(work)).toEqual({ answered: 0, silent: 0 });
});
