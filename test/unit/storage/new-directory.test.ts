import { expect, it } from 'vitest';
import {
  finishNewDirectory,
  newDirectory,
  activateNewDirectory,
} from '../../../src/core/storage/directory/new-directory.ts';
import { keepAll, keepNothing, MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { turns } from '../../kit/doubles/log-fixture.ts';

const former = 'former-cluster-1';
const wanted = {
  [former]: 'fenced=old identity.json=old log/1=old log/2=old log-mark=old',
  '': 'identity.json=new log/1=new replaces=new',
};

async function write(disk: MemoryDisk, folder: string, text: string, paths: readonly string[]): Promise<void> {
  await disk.makeDirectory(`${folder}log`);
  for (const path of paths) await disk.writeWhole(`${folder}${path}`, Buffer.from(text));
  for (const path of [`${folder}log`, folder.slice(0, -1), '']) await disk.syncDirectory(path);
}

/** A directory with parts of two clusters, the new ones finished. */
async function finished(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await write(disk, '', 'old', ['identity.json', 'fenced', 'log-mark', 'log/1', 'log/2']);
  await write(disk, `${newDirectory}/`, 'new', ['identity.json', 'replaces', 'log/1']);
  await finishNewDirectory(disk, former);
  return disk;
}

async function contentOf(disk: MemoryDisk, folder: string): Promise<string> {
  const found: string[] = [];
  for (const name of await disk.list(folder)) {
    const path = folder === '' ? name : `${folder}/${name}`;
    if (name === former) continue;
    for (const file of name === 'log' ? await disk.list(path) : ['']) {
      const content = disk.contentOf(file === '' ? path : `${path}/${file}`).toString();
      found.push(`${file === '' ? name : `${name}/${file}`}=${content}`);
    }
  }
  return found.join(' ');
}

it('replaces the old parts and keeps them, wherever it was interrupted', async () => {
  const before = await finished();
  let interrupted = 0;
  for (let moment = 0; ; moment += 1) {
    let done = false;
    for (const choice of [keepAll, keepNothing]) {
      const disk = before.fork();
      void activateNewDirectory(disk).then(() => {
        done = true;
      });
      await turns(moment);
      if (!done) interrupted += 1;
      const after = disk.crash(choice);
      await activateNewDirectory(after);
      for (const [folder, content] of Object.entries(wanted)) expect(await contentOf(after, folder)).toBe(content);
      expect(await after.exists(newDirectory)).toBe(false);
    }
    if (done) break;
  }
  expect(interrupted).toBeGreaterThan(20);
});

it('ignores incompletely staged parts', async () => {
  const disk = new MemoryDisk();
  await write(disk, '', 'old', ['identity.json']);
  await write(disk, `${newDirectory}/`, 'new', ['identity.json']);
  await activateNewDirectory(disk);
  expect(disk.contentOf('identity.json').toString()).toBe('old');
});
