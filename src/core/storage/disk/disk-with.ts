import type { Disk } from './disk.ts';

/** Returns a disk that uses `overrides`, and `disk` for everything else. */
export function diskWith(disk: Disk, overrides: Partial<Disk>): Disk {
  return {
    makeDirectory: (path) => disk.makeDirectory(path),
    list: (path) => disk.list(path),
    exists: (path) => disk.exists(path),
    read: (path) => disk.read(path),
    createZeroFilled: (path, bytes) => disk.createZeroFilled(path, bytes),
    open: (path) => disk.open(path),
    writeWhole: (path, content) => disk.writeWhole(path, content),
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    removeTree: (path) => disk.removeTree(path),
    syncDirectory: (path) => disk.syncDirectory(path),
    freeBytes: () => disk.freeBytes(),
    sizeBytes: () => disk.sizeBytes(),
    ...overrides,
  };
}
