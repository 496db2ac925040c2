import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const script = join(import.meta.dirname, 'stuck-reader.ts');

/** @param graceMs How long the process waits for its reader at the end. */
function run(stderr: 'pipe' | number, graceMs = 200): ChildProcess {
  return spawn(process.execPath, ['--import', 'tsx', script, `${graceMs}`], { stdio: ['ignore', 'pipe', stderr] });
}

async function resultOf(child: ChildProcess): Promise<{ code: number | null; dropped: number }> {
  let told = '';
  child.stdout?.setEncoding('utf8').on('data', (chunk: string) => (told += chunk));
  const code = await new Promise<number | null>((resolve) => child.on('close', resolve));
  return { code, ...(JSON.parse(told) as { dropped: number }) };
}

describe('a log', () => {
  it('with a stalled reader drops and counts lines, and blocks neither the event loop nor exit', async () => {
    const child = run('pipe');
    child.stderr?.pause();
    // A pipe that nobody reads never closes.
    child.once('exit', () => child.stderr?.destroy());
    const { code, dropped } = await resultOf(child);
    expect(code).toBe(0);
    expect(dropped).toBeGreaterThan(1_000);
    expect(dropped).toBeLessThan(20_000);
  });

  it('delivers buffered lines to an active reader, and tolerates a closed pipe', async () => {
    const reading = run('pipe', 60_000);
    let bytes = 0;
    reading.stderr?.on('data', (chunk: Buffer) => (bytes += chunk.length));
    const read = await resultOf(reading);
    expect(read.code).toBe(0);
    expect(bytes).toBeGreaterThan(1_000_000);
    const gone = run('pipe');
    gone.stderr?.destroy();
    expect((await resultOf(gone)).code).toBe(0);
  });

  it('writes complete lines to a file', async () => {
    const path = new Scratch().file('log');
    const result = await resultOf(run(openSync(path, 'w'), 60_000));
    expect(result.code).toBe(0);
    const lines = readFileSync(path, 'utf8').trimEnd().split('\n');
    expect(lines.length).toBeGreaterThan(1_000);
    expect(lines.length + result.dropped).toBe(20_000);
    for (const line of lines.slice(0, 100)) expect(JSON.parse(line)).toMatchObject({ level: 'info', msg: 'a line' });
  });
});
