import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { BlockPacker, blockBytesMin, blockHeadBytes } from '../../../src/core/storage/state/cache-blocks.ts';
import {
  findStartupCache,
  cacheCheckpointName,
  startupCacheName,
  writeStartupCache,
} from '../../../src/core/storage/state/startup-cache.ts';
import { LevelStagedState, LevelStateStore } from '../../../src/core/storage/state/level-state-store.ts';
import { stateKeyBytesMax, stateValueBytesMax } from '../../../src/core/storage/state/state-envelope.ts';
import type { StartupCache } from '../../../src/core/storage/state/state-store.ts';
import { golden } from '../../kit/project/golden.ts';
import {
  type Content,
  cacheContent,
  heldRange,
  checkpointOf,
  sameContent,
  someContent,
  sortedChanges,
  withDirectory,
} from './state-fixtures.ts';

const clock = new SystemClock();
const small: Content = new Map([
  ['a', Buffer.from('one')],
  ['b/empty', Buffer.alloc(0)],
  ['c/x', Buffer.from('three')],
  ['d', Buffer.from('four')],
]);
const checkpoint = checkpointOf(1, small);
const never = (): boolean => false;

async function write(directory: string, content: Content, isLate = never): Promise<Buffer> {
  async function* batches(): AsyncIterable<ReturnType<typeof sortedChanges>> {
    yield sortedChanges(content);
  }
  await writeStartupCache(directory, { checkpoint, batches: batches(), close: async () => undefined, isLate });
  return readFile(join(directory, startupCacheName));
}

/** Undefined: the file is rejected. */
async function read(flat: StartupCache | undefined): Promise<Content | undefined> {
  return flat && cacheContent(flat).catch(() => undefined);
}

async function readAs(directory: string, bytes: Uint8Array): Promise<Content | undefined> {
  await writeFile(join(directory, startupCacheName), bytes);
  return read((await findStartupCache(directory))(checkpoint));
}

describe('the startup cache', () => {
  it('matches its golden file', () =>
    withDirectory(async (directory) => {
      await writeFile(join(directory, 'CURRENT'), 'MANIFEST-000001\n');
      const files = golden('flat-v2.hex', new Map([['flat', await write(directory, small)]]));
      expect(await readAs(directory, must(files.get('flat'), 'file'))).toEqual(small);
    }));

  it('is rejected if any byte changes, or if it is truncated or extended', () =>
    withDirectory(async (directory) => {
      const bytes = await write(directory, small);
      for (const [at, byte] of bytes.entries()) {
        expect(await readAs(directory, bytes.with(at, byte ^ (1 << (at & 7)))), `flip at ${at}`).toBeUndefined();
        expect(await readAs(directory, bytes.subarray(0, at)), `cut at ${at}`).toBeUndefined();
      }
      expect(await readAs(directory, Buffer.concat([bytes, Buffer.alloc(1)]))).toBeUndefined();
    }));

  it('is rejected if whole blocks are swapped or missing', () =>
    withDirectory(async (directory) => {
      const content = new Map(['a', 'b'].map((key) => [key, Buffer.alloc(blockBytesMin, key)]));
      const bytes = await write(directory, content);
      const size = blockHeadBytes + 9 + blockBytesMin;
      const [head, one, two] = [bytes.subarray(0, -2 * size), bytes.subarray(-2 * size, -size), bytes.subarray(-size)];
      expect((await readAs(directory, Buffer.concat([head, one, two])))?.size).toBe(2);
      for (const blocks of [[two, one], [one], [two]]) {
        expect(await readAs(directory, Buffer.concat([head, ...blocks]))).toBeUndefined();
      }
    }));

  it('is rejected for a different checkpoint', () =>
    withDirectory(async (directory) => {
      await write(directory, small);
      expect((await findStartupCache(directory))({ ...checkpoint, term: 2 })).toBeUndefined();
    }));

  it('holds the largest record after an almost full block', () =>
    withDirectory(async (directory) => {
      const content = new Map([
        ['a', Buffer.alloc(blockBytesMin - 10, 1)],
        ['b'.repeat(stateKeyBytesMax), Buffer.alloc(stateValueBytesMax, 2)],
        ['c', Buffer.from('last')],
      ]);
      const found = await readAs(directory, await write(directory, content));
      expect(sameContent(must(found, 'content'), content)).toBe(true);
    }));

  it('ends a block with the record that reaches its size', () => {
    expect(new BlockPacker().add('a', Buffer.alloc(blockBytesMin - 10))).toBe(false);
    expect(new BlockPacker().add('a', Buffer.alloc(blockBytesMin - 9))).toBe(true);
  });

  it('is removed if the deadline passes at any step', () =>
    withDirectory(async (directory) => {
      await writeFile(join(directory, 'CURRENT'), '');
      // Two blocks, and one file of LevelDB.
      for (const steps of [0, 1, 2]) {
        let left = steps;
        await expect(write(directory, someContent(3, blockBytesMin / 2), () => left-- === 0)).rejects.toThrow('time');
        expect(await readdir(directory)).toEqual(['CURRENT']);
      }
    }));
});

describe('a store with a startup cache', () => {
  async function filled(path: string): Promise<LevelStateStore> {
    const staged = await LevelStagedState.create(path, clock);
    await staged.add(sortedChanges(small));
    await staged.seal(checkpoint);
    return LevelStateStore.open(path, clock);
  }

  async function flatAtOpen(path: string): Promise<Content | undefined> {
    const store = await LevelStateStore.open(path, clock);
    const content = await read(store.startupCache);
    await store.close();
    return content;
  }

  it('takes held records from memory, and all others from LevelDB', () =>
    withDirectory(async (path) => {
      const held = heldRange('c/', new Map([['c/y', Buffer.from('held')]]));
      await (await filled(path)).closeWithStartupCache([held], never);
      expect([...must(await flatAtOpen(path), 'content').keys()]).toEqual(['a', 'b/empty', 'c/y', 'd']);
    }));

  it('keeps the file, but does not load it, once LevelDB has been opened in between', () =>
    withDirectory(async (path) => {
      await (await filled(path)).closeWithStartupCache([], never);
      expect(await flatAtOpen(path)).toEqual(small);
      expect(await flatAtOpen(path)).toBeUndefined();
      expect(await readdir(path)).toContain(startupCacheName);
    }));

  it('ignores the cache if a bit has flipped in any LevelDB file', () =>
    withDirectory(async (directory) => {
      const path = join(directory, 'state');
      await (await filled(path)).closeWithStartupCache([], never);
      let flips = 0;
      for (const name of await readdir(path)) {
        const bytes = await readFile(join(path, name));
        if (bytes.length === 0 || name.startsWith('LOG') || name === cacheCheckpointName) continue;
        const copy = join(directory, name);
        await cp(path, copy, { recursive: true });
        expect((await findStartupCache(copy))(checkpoint)).toBeDefined();
        await writeFile(join(copy, name), bytes.with(0, must(bytes[0], 'byte') ^ 1));
        expect((await findStartupCache(copy))(checkpoint), `flip in ${name}`).toBeUndefined();
        flips += 1;
      }
      expect(flips).toBeGreaterThanOrEqual(4);
    }));

  it('leaves no file and opens as before if the disk is full', ({ skip }) => {
    skip(!existsSync('/dev/full'), 'needs /dev/full');
    return withDirectory(async (path) => {
      const store = await filled(path);
      await symlink('/dev/full', join(path, startupCacheName));
      await expect(store.closeWithStartupCache([], never)).rejects.toMatchObject({ code: 'ENOSPC' });
      await store.close();
      expect(await readdir(path)).not.toContain(startupCacheName);
      expect(await flatAtOpen(path)).toBeUndefined();
    });
  });

  it('closes and opens as before if the file cannot be written', () =>
    withDirectory(async (path) => {
      const store = await filled(path);
      await mkdir(join(path, startupCacheName));
      await expect(store.closeWithStartupCache([], never)).rejects.toThrow('EISDIR');
      await store.close();
      expect(await flatAtOpen(path)).toBeUndefined();
    }));
});
