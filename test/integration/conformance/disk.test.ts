import { open } from 'node:fs/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { diskSuite } from './disk-suite.ts';
import { memoryDisk, nodeDisk } from './fixtures.ts';

diskSuite('MemoryDisk', memoryDisk);
diskSuite('NodeDisk', nodeDisk);
diskSuite('NodeDisk that is temporary', () => nodeDisk(true));

it.each([
  ['linux', 0],
  ['darwin', 1],
] as const)('on %s, a durable write needs %i syncs beside O_DSYNC', async (platform, syncs) => {
  const handle = await open(import.meta.filename);
  const datasync = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'datasync');
  await handle.close();
  const faked = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  onTestFinished(() => faked.mockRestore());
  const disk = await nodeDisk();
  await disk.createZeroFilled('log', 8);
  const file = await disk.open('log');
  await file.writeDurably(0, Buffer.from('entry'));
  await file.close();
  expect(datasync).toHaveBeenCalledTimes(syncs);
});
