import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { effort } from '../../kit/project/effort.ts';

const callbacks = ['onBatch', 'onSnapshot', 'onForm', 'onConnected', 'onStreamEnded'];

async function run(where: string): Promise<{ code: number | null; error: string }> {
  const child = spawn(process.execPath, ['--import', 'tsx', join(import.meta.dirname, 'crash-child.ts'), where], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let error = '';
  child.stderr.on('data', (text: Buffer) => (error += text.toString()));
  const code = await new Promise<number | null>((resolve) => child.on('close', resolve));
  return { code, error };
}

describe('a broken invariant in the owner', () => {
  it.each(effort === 'quick' ? callbacks.slice(0, 1) : callbacks)('in %s crashes the process', async (where) => {
    const { code, error } = await run(where);
    expect(error).toContain(`broken in ${where}`);
    expect(code).not.toBe(0);
  });

  it('is the only cause of the crash: without one, the program exits cleanly', async () => {
    expect(await run('nowhere')).toEqual({ code: 0, error: '' });
  });
});
