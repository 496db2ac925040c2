import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { lockDirectory } from '../../../src/core/storage/directory/directory-lock.ts';
import { makeDirectories } from '../../../src/core/storage/disk/make-directories.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

describe('makeDirectories', () => {
  let root: string;

  beforeEach(() => {
    root = new Scratch().path;
  });

  it('creates missing directories as owner-only, and keeps existing ones', async () => {
    const path = join(root, 'a', 'b', 'c');
    await makeDirectories(path);
    await makeDirectories(path);
    for (const made of [path, join(root, 'a')]) expect(statSync(made).mode & 0o777).toBe(0o700);
  });

  it('rejects a path at or below a file', async () => {
    writeFileSync(join(root, 'file'), '');
    await expect(makeDirectories(join(root, 'file'))).rejects.toThrow(/EEXIST/);
    await expect(makeDirectories(join(root, 'file', 'below'))).rejects.toThrow(/ENOTDIR/);
  });

  it('does not hang if the parent allows no subdirectories, as in /proc', async (context) => {
    if (process.platform !== 'linux') context.skip('only Linux has /proc');
    await expect(makeDirectories('/proc/rollcall')).rejects.toThrow(/does not allow subdirectories/);
    await expect(lockDirectory('/proc/rollcall')).rejects.toMatchObject({ kind: 'io', file: '/proc/rollcall' });
  });
});
