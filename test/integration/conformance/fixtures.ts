import type { Disk } from '../../../src/core/storage/disk/disk.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

export async function memoryDisk(): Promise<Disk> {
  return new MemoryDisk();
}

export function nodeDisk(isTemporary: boolean = false): Promise<Disk> {
  return NodeDisk.open(new Scratch().file('data'), isTemporary);
}
