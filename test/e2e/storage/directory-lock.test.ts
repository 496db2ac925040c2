import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeEach, describe, expect, it } from 'vitest';
import { lockDirectory } from '../../../src/core/storage/directory/directory-lock.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

const holder = fileURLToPath(new URL('./lock-holder.ts', import.meta.url));

describe('the lock of a data directory', () => {
  let root: string;

  beforeEach(() => {
    root = new Scratch().file('data');
  });

  /** Starts a process that takes the lock, and returns its first line of output. */
  const startHolder = async (): Promise<{ child: ChildProcess; said: string }> => {
    const child = spawn(process.execPath, ['--import', 'tsx', holder, root], { stdio: ['ignore', 'pipe', 'inherit'] });
    cleanUp(() => child.kill('SIGKILL'));
    let said = '';
    for await (const chunk of child.stdout) {
      said += String(chunk);
      if (said.includes('\n')) break;
    }
    return { child, said };
  };

  it('admits one process, names the directory in the error, and is released however the process ends', async () => {
    const { child, said } = await startHolder();
    expect(said).toBe('locked\n');
    const error: unknown = await lockDirectory(root).catch((caught: unknown) => caught);
    expect(error).toMatchObject({ kind: 'refused', file: root });
    expect(String(error)).toContain('is in use by another process. Stop that process, or give this member another');
    child.kill('SIGKILL');
    await once(child, 'exit');
    const lock = await lockDirectory(root);
    expect((await startHolder()).said).toContain('is in use by another process');
    await lock.release();
    await (await lockDirectory(root)).release();
  });

  it('rejects a second attempt by the same process', async () => {
    const lock = await lockDirectory(root);
    await expect(lockDirectory(root)).rejects.toMatchObject({ kind: 'refused' });
    await lock.release();
  });

  it('can be acquired after a power loss emptied its files', async () => {
    await (await lockDirectory(root)).release();
    const inode = (await stat(join(root, 'lock', 'LOCK'))).ino;
    for (const name of await readdir(join(root, 'lock'))) {
      await truncate(join(root, 'lock', name), 0);
    }
    const lock = await lockDirectory(root);
    await expect(lockDirectory(root)).rejects.toMatchObject({ kind: 'refused' });
    expect((await stat(join(root, 'lock', 'LOCK'))).ino).toBe(inode);
    await lock.release();
  });

  it('creates the directory with owner-only permissions', async () => {
    const lock = await lockDirectory(root);
    expect((await stat(join(root, 'lock'))).mode & 0o777).toBe(0o700);
    await lock.release();
  });

  it('reports the cause if LevelDB cannot open it', async () => {
    await mkdir(join(root, 'lock', 'LOCK'), { recursive: true });
    const error: unknown = await lockDirectory(root).catch((caught: unknown) => caught);
    expect(error).toMatchObject({ kind: 'io', file: root });
    expect(String(error)).toMatch(/could not lock the data directory: .*LOCK: Is a directory/);
  });

  it('fails if the directory cannot be created', async () => {
    await writeFile(root, 'a file');
    await expect(lockDirectory(root)).rejects.toMatchObject({ kind: 'io', file: root });
  });
});
