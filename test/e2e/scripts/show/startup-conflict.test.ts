import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { beforeEach, describe, expect, it } from 'vitest';
import { type Home, homeAt } from '../../../../scripts/demo/home.ts';
import { findStartupConflict } from '../../../../scripts/demo/startup-conflict.ts';
import { isAlive, readRunRecord, removeRunRecord, writeRunRecord } from '../../../../scripts/demo/run-record.ts';
import { cleanUp } from '../../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../../kit/fixtures/scratch.ts';
import { listen } from '../../../kit/fixtures/servers.ts';

let home: Home;

beforeEach(async () => {
  home = await homeAt(new Scratch().path);
});

/** A process whose command line looks like a member's, until it is killed. */
async function startLookalike(): Promise<number> {
  const code = "process.stdout.write('here'); setInterval(() => undefined, 1_000)";
  const child = spawn(process.execPath, ['-e', code, 'launcher.cjs'], { stdio: ['ignore', 'pipe', 'ignore'] });
  cleanUp(() => child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  return child.pid ?? 0;
}

/** Returns the pid of a process that has exited. */
async function deadPid(): Promise<number> {
  const gone = spawn(process.execPath, ['-e', '']);
  await once(gone, 'exit');
  return gone.pid ?? 0;
}

describe('startup conflicts', () => {
  it('reports none when all ports are free', async () => {
    expect(await findStartupConflict(home)).toBeUndefined();
  });

  it('reports each port in use, the member that needs it, and the fix', async () => {
    const port = home.plans[1]?.peer ?? 0;
    await listen(createServer(), port);
    const lines = (await findStartupConflict(home)) ?? [];
    expect(lines[0]).toBe(`127.0.0.1:${port}, which member b needs for peers, is taken by another process.`);
    expect(lines.join('\n')).toMatch(new RegExp(`sport = :${port}[^]*npm start -- --directory DIR`));
  });

  it('names what an earlier run left behind, and how to end it', async () => {
    const pid = await startLookalike();
    const gone = await deadPid();
    const processes = [
      { name: 'member a', pid },
      { name: 'member b', pid: gone },
    ];
    writeRunRecord(home.recordFile, { pid: gone, processes });
    expect(await findStartupConflict(home)).toEqual([
      `An earlier npm start was killed and left behind: member a (pid ${pid}).`,
      `End them and start again: kill ${pid}`,
    ]);
  });

  it('reports that an earlier demo is still running', async () => {
    const pid = await startLookalike();
    writeRunRecord(home.recordFile, { pid, processes: [{ name: 'member a', pid }] });
    const lines = (await findStartupConflict(home)) ?? [];
    expect(lines[0]).toBe(`An earlier npm start is still running (pid ${pid}): member a (pid ${pid}).`);
    expect(lines[1]).toContain(`kill ${pid}`);
  });

  it('ignores recorded pids that have exited or been reused', async () => {
    const gone = await deadPid();
    // Process 1 lives and is none of ours: the id was used again.
    writeRunRecord(home.recordFile, { pid: gone, processes: [{ name: 'member a', pid: 1 }] });
    expect(isAlive(gone)).toBe(false);
    expect(await findStartupConflict(home)).toBeUndefined();
  });
});

describe('the record of a run', () => {
  it('round-trips, and is undefined when unreadable', () => {
    const record = { pid: 1, processes: [{ name: 'member a', pid: 2 }] };
    writeRunRecord(home.recordFile, record);
    expect(readRunRecord(home.recordFile)).toEqual(record);
    for (const text of ['', '{', '[]', '{"pid":1}', '{"pid":1,"processes":[{"name":"a"}]}']) {
      writeFileSync(home.recordFile, text);
      expect(readRunRecord(home.recordFile)).toBeUndefined();
    }
    removeRunRecord(home.recordFile);
    expect(readRunRecord(home.recordFile)).toBeUndefined();
  });
});
