/*
 * The startup cache: all records of a state in one file, which loads much faster than LevelDB. It is kept in LevelDB's
 * directory, so it is removed with its state. It is never synced: checksums detect a torn file.
 *
 *   file = magic(8) checksum(4) digest(32) block...        blocks: cache-blocks.ts
 *
 * The checksum is that of the last block. The digest is a SHA-256 of the checksum, the checkpoint, and LevelDB's files
 * at shutdown. Opening LevelDB changes its files, so the cache speeds up only one start.
 *
 * It is kept until LevelDB has been verified, since a corrupt LevelDB can be rebuilt from it (state-rebuild.ts). A
 * second, small file holds the checkpoint for that.
 */
import { createHash } from 'node:crypto';
import { type FileHandle, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { awaitPool } from '../../../base/system-pool.ts';
import type { HeldRange } from '../../state-machine/interfaces.ts';
import { BlockPacker, blockBytesMax, blockBytesMin, blockHeadBytes, unpackRecords } from './cache-blocks.ts';
import { checkpointKey, decodeEnvelope, encodeEnvelope } from './state-envelope.ts';
import { decodeStateCheckpoint, encodeStateCheckpoint } from './state-checkpoint.ts';
import type { StartupCacheCopy, StartupCache, StateChange, StateCheckpoint, PackedRecordSink } from './state-store.ts';

/** LevelDB, also that of older versions, ignores this name. */
export const startupCacheName = 'FLAT';
export const cacheCheckpointName = 'FLAT-MARK';

const magic = Buffer.from('RCFLAT02');
const checksumAt = magic.length + 4;
const headBytes = checksumAt + 32;
/** The files of LevelDB that hold data. */
const levelFile = /^(?:CURRENT|MANIFEST-\d+|\d+\.(?:log|ldb|sst))$/;

export interface StartupCacheSource {
  readonly checkpoint: StateCheckpoint;
  /** All records in byte order of keys. */
  readonly batches: AsyncIterable<readonly StateChange[] | HeldRange>;
  /** Closes LevelDB. Called after the last record. */
  readonly close: () => Promise<void>;
  /** Whether the shutdown deadline has passed. */
  readonly isLate: () => boolean;
}

/** Writes the startup cache into a LevelDB directory. On timeout or failure, rejects and leaves no file. */
export async function writeStartupCache(directory: string, source: StartupCacheSource): Promise<void> {
  const throwIfLate = (): void => {
    if (source.isLate()) throw new Error('the shutdown left no time for it: raise stopGraceMs');
  };
  try {
    await withFile(join(directory, startupCacheName), 'w', async (file) => {
      const packer = new BlockPacker();
      const writeBlock = async (): Promise<void> => {
        throwIfLate();
        await awaitPool(file.writeFile(packer.take()));
      };
      await awaitPool(file.writeFile(Buffer.alloc(headBytes)));
      for await (const batch of source.batches) {
        for (const _ of 'pack' in batch ? batch.pack(packer) : packBatch(batch, packer)) await writeBlock();
      }
      if (!packer.isEmpty) await writeBlock();
      await source.close();
      const head = headOf(packer.checksum, source.checkpoint, await describeLevelFiles(directory, throwIfLate));
      await awaitPool(file.write(head, 0, head.length, 0));
    });
    const checkpoint = encodeEnvelope(checkpointKey, encodeStateCheckpoint(source.checkpoint));
    await awaitPool(writeFile(join(directory, cacheCheckpointName), checkpoint, { mode: 0o600 }));
  } catch (error) {
    await removeStartupCache(directory);
    throw error;
  }
}

function* packBatch(batch: readonly StateChange[], packer: BlockPacker): Iterable<void> {
  for (const { key, value } of batch) if (value !== undefined && packer.add(key, value)) yield;
}

/**
 * Looks for a startup cache. Call it before opening LevelDB, then call the result with LevelDB's checkpoint. That
 * returns undefined if the cache is missing, unreadable or does not match this state.
 */
export async function findStartupCache(
  directory: string,
): Promise<(checkpoint: StateCheckpoint) => StartupCache | undefined> {
  try {
    const head = await readHead(directory);
    const checksum = head.readUInt32LE(magic.length);
    const files = await describeLevelFiles(directory, () => undefined);
    const startupCache: StartupCache = {
      checksum,
      read: (add) => withFile(join(directory, startupCacheName), 'r', (file) => readBlocks(file, checksum, add)),
    };
    return (checkpoint) => (head.equals(headOf(checksum, checkpoint, files)) ? startupCache : undefined);
  } catch {
    // Ignore the cache: LevelDB has all the data, and reports problems with its own files.
    return () => undefined;
  }
}

/** Returns the startup cache even if its digest does not match. Undefined if there is none in this format. */
export async function findStartupCacheCopy(directory: string): Promise<StartupCacheCopy | undefined> {
  const head = await readHead(directory).catch(() => undefined);
  if (head?.length !== headBytes || !magic.equals(head.subarray(0, magic.length))) return undefined;
  const checksum = head.readUInt32LE(magic.length);
  const checkpoint = await awaitPool(readFile(join(directory, cacheCheckpointName)))
    .then((envelope) => decodeStateCheckpoint(decodeEnvelope(checkpointKey, envelope, cacheCheckpointName)))
    .catch(() => undefined);
  return {
    checkpoint,
    read: (add, afterBlock) =>
      withFile(join(directory, startupCacheName), 'r', (file) => readBlocks(file, checksum, add, afterBlock)),
  };
}

function readHead(directory: string): Promise<Buffer> {
  return withFile(join(directory, startupCacheName), 'r', (file) => readNext(file, Buffer.alloc(headBytes)));
}

/** Never fails: a leftover file is no longer valid anyway. */
export async function removeStartupCache(directory: string): Promise<void> {
  for (const name of [startupCacheName, cacheCheckpointName]) {
    await awaitPool(rm(join(directory, name), { force: true })).catch(() => undefined);
  }
}

async function readBlocks(
  file: FileHandle,
  last: number,
  add: PackedRecordSink,
  afterBlock?: () => Promise<void>,
): Promise<void> {
  // The pool reads the next block into one buffer, while this thread unpacks the other.
  let [buffer, other] = [Buffer.allocUnsafeSlow(blockBytesMin * 2), Buffer.allocUnsafeSlow(blockBytesMin * 2)];
  let checksum = 0;
  const readAfter = async (head: Buffer): Promise<{ records: Buffer; nextHead: Buffer } | undefined> => {
    if (head.length === 0) return undefined;
    const [length, expected] = [head.readUInt32LE(0), head.readUInt32LE(4)];
    if (length > blockBytesMax) throw new Error(`a block of ${length} bytes`);
    [buffer, other] = [other, buffer];
    if (length + blockHeadBytes > buffer.length) buffer = Buffer.allocUnsafeSlow(length + blockHeadBytes);
    const bytes = await readNext(file, buffer.subarray(0, length + blockHeadBytes));
    const records = bytes.subarray(0, length);
    checksum = crc32(records, checksum);
    if (records.length < length || checksum !== expected) throw new Error('a block does not match its checksum');
    return { records, nextHead: bytes.subarray(length) };
  };
  const first = await readNext(file, buffer.subarray(0, headBytes + blockHeadBytes));
  for (let block = await readAfter(first.subarray(headBytes)); block !== undefined;) {
    const reading = readAfter(block.nextHead);
    // The read may fail during `afterBlock`, before it is awaited.
    reading.catch(() => undefined);
    try {
      unpackRecords(block.records, add);
      await afterBlock?.();
    } finally {
      block = await reading;
    }
  }
  if (checksum !== last) throw new Error('blocks are missing at the end');
}

function headOf(checksum: number, checkpoint: StateCheckpoint, files: string): Buffer {
  const head = Buffer.concat([magic], headBytes);
  head.writeUInt32LE(checksum, magic.length);
  const digest = createHash('sha256')
    .update(head.subarray(0, checksumAt))
    .update(encodeStateCheckpoint(checkpoint))
    .update(files);
  digest.digest().copy(head, checksumAt);
  return head;
}

/** Name, size and CRC-32 of each file. Corruption while the member is stopped changes this text. */
async function describeLevelFiles(directory: string, throwIfLate: () => void): Promise<string> {
  const names = (await awaitPool(readdir(directory))).filter((name) => levelFile.test(name));
  const buffer = Buffer.allocUnsafeSlow(blockBytesMin * 4);
  let text = '';
  for (const name of names.toSorted()) {
    throwIfLate();
    text += await withFile(join(directory, name), 'r', async (file) => {
      let [size, checksum] = [0, 0];
      for (let isMore = true; isMore;) {
        const bytes = await readNext(file, buffer);
        size += bytes.length;
        checksum = crc32(bytes, checksum);
        isMore = bytes.length === buffer.length;
      }
      return `${name} ${size} ${checksum}\n`;
    });
  }
  return text;
}

/** Returns the part of `into` that was filled: all of it, except at the end of the file. */
async function readNext(file: FileHandle, into: Buffer): Promise<Buffer> {
  let done = 0;
  while (done < into.length) {
    const { bytesRead } = await awaitPool(file.read(into, done, into.length - done, null));
    if (bytesRead === 0) break;
    done += bytesRead;
  }
  return into.subarray(0, done);
}

async function withFile<T>(path: string, flags: 'r' | 'w', work: (file: FileHandle) => Promise<T>): Promise<T> {
  const file = await awaitPool(open(path, flags, 0o600));
  try {
    return await work(file);
  } finally {
    await awaitPool(file.close());
  }
}
