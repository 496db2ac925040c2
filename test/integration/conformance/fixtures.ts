import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import type { DiskFixture } from './disk-suite.ts';

export async function memoryDiskFixture(): Promise<DiskFixture> {
  return { disk: new MemoryDisk(), dispose: async () => undefined };
}

export async function nodeDiskFixture(isTemporary: boolean = false): Promise<DiskFixture> {
  const root = await mkdtemp(join(tmpdir(), 'rollcall-disk-'));
  const disk = await NodeDisk.open(join(root, 'data'), isTemporary);
  return { disk, dispose: () => rm(root, { recursive: true, force: true }) };
}
