import { StorageError } from '../../../domain/errors.ts';
import { StateHash } from '../../state-machine/persistence/state-hash.ts';
import { checkedJsonBytesMax, decodeCheckedJson, encodeCheckedJson } from '../checked-json.ts';
import { SnapshotDecoder, SnapshotStreamError } from './snapshot-decoder.ts';
import type { SnapshotHeader } from './snapshot-format.ts';
import { chunkBytesMax } from './snapshot-format.ts';
import type { StateChange } from '../state/state-store.ts';
import { isCount } from '../strict-json.ts';

/**
 * A backup, numbers big endian:
 *   head:     'RCBK', format (u16), length (u32) of the checked JSON that follows, a BackupHeader
 *   snapshot: exactly as `encodeSnapshot` makes it; it ends with a SHA-256
 * It holds the whole state, the records of request ids too, because the state hash of the cluster covers them and so
 * proves the whole content. A restore leaves these records out: their clients belong to the old cluster.
 * All later versions read this format. They may add fields to the header, which older versions ignore.
 */
const magic = Buffer.from('RCBK');
const backupFormat = 1;
const fixedBytes = 10;

/** Where a backup comes from. */
export interface BackupHeader {
  readonly clusterId: string;
  readonly memberId: string;
  /** Wall clock of the member when it began the backup. */
  readonly timeMs: number;
  /** The Rollcall version that wrote the backup. */
  readonly version: string;
  /** The member's feature level at that time. The state needs no higher one. */
  readonly featureLevel: number;
  /** Index of the last entry applied to the state. */
  readonly appliedIndex: number;
  readonly revision: number;
}

/** The file is not a backup, is corrupt or truncated, or comes from a newer version. Includes advice. */
export class BackupFileError extends Error {
  override readonly name = 'BackupFileError';
  /** Byte offset at which the invalid part begins. */
  readonly offset: number;
  readonly problem: string;
  readonly advice: string;

  constructor(offset: number, problem: string, advice: string) {
    super(`backup at byte ${offset}: ${problem}. ${advice}`);
    this.offset = offset;
    this.problem = problem;
    this.advice = advice;
  }
}

const otherBackup = 'Copy the file once more, or use another backup';

/** @param snapshotChunks The output of `encodeSnapshot` for the state that `head` describes. */
export async function* encodeBackup(
  head: BackupHeader,
  snapshotChunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  yield encodeBackupHeader(head);
  yield* snapshotChunks;
}

/**
 * Yields all pairs in byte order of keys, buffering only one chunk. Trust nothing until the iteration ends, when the
 * file and state hashes are verified.
 *
 * @param onHead Called before the first pair. It may throw to abort.
 * @throws BackupFileError, or any error from `chunks`.
 */
export async function* readBackup(
  chunks: AsyncIterable<Uint8Array>,
  onHead: (head: BackupHeader, snapshot: SnapshotHeader) => void = () => undefined,
): AsyncGenerator<readonly StateChange[], void, undefined> {
  const hash = new StateHash();
  const decoder = new SnapshotDecoder();
  let start: Buffer = Buffer.alloc(0);
  let found: FoundHead | undefined;
  let snapshot: SnapshotHeader | undefined;
  for await (const chunk of chunks) {
    let body = chunk;
    if (found === undefined) {
      start = Buffer.concat([start, chunk]);
      found = decodeBackupHead(start);
      if (found === undefined) continue;
      body = start.subarray(found.bytes);
    }
    for (let at = 0; at < body.length; at += chunkBytesMax) {
      const part = body.subarray(at, at + chunkBytesMax);
      const pairs = inBackup(found.bytes, () => decoder.push(part));
      if (snapshot === undefined && decoder.head !== undefined) {
        snapshot = decoder.head;
        checkHeads(found.head, snapshot);
        onHead(found.head, snapshot);
      }
      for (const { key, value } of pairs) if (value !== undefined) hash.add(key, value);
      if (pairs.length > 0) yield pairs;
    }
  }
  if (found === undefined) throw new BackupFileError(start.length, 'ends within its header', otherBackup);
  const { bytes } = found;
  const { head, records } = inBackup(bytes, () => decoder.finish());
  const stateHash = hash.hex();
  // A state that nothing has changed yet has counters, but no record of them.
  if (stateHash === head.mark.stateHash || (records === 0 && head.mark.revision === 0)) return;
  throw new BackupFileError(
    bytes,
    `its state has the hash ${stateHash}, but the cluster had ${head.mark.stateHash}`,
    'Use a backup of another member',
  );
}

function encodeBackupHeader(head: BackupHeader): Buffer {
  const json = encodeCheckedJson(head);
  const fixed = Buffer.alloc(fixedBytes);
  magic.copy(fixed);
  fixed.writeUInt16BE(backupFormat, 4);
  fixed.writeUInt32BE(json.length, 6);
  return Buffer.concat([fixed, json]);
}

interface FoundHead {
  readonly head: BackupHeader;
  /** Its length in the file. */
  readonly bytes: number;
}

/** Undefined if more bytes are needed. */
function decodeBackupHead(start: Buffer): FoundHead | undefined {
  const magicBytes = Math.min(start.length, magic.length);
  if (!start.subarray(0, magicBytes).equals(magic.subarray(0, magicBytes))) {
    throw new BackupFileError(0, 'is not a backup of Rollcall', 'Name a file that `rollcall snapshot save` wrote');
  }
  if (start.length < fixedBytes) return undefined;
  const format = start.readUInt16BE(4);
  if (format !== backupFormat) {
    throw new BackupFileError(
      4,
      `has format ${format}, and this version of Rollcall reads format ${backupFormat}`,
      'Use the version that wrote it, or a later one',
    );
  }
  const jsonBytes = start.readUInt32BE(6);
  if (jsonBytes > checkedJsonBytesMax) {
    throw new BackupFileError(6, `declares an invalid header size of ${jsonBytes} bytes`, otherBackup);
  }
  const bytes = fixedBytes + jsonBytes;
  if (start.length < bytes) return undefined;
  const head = headOf(start.subarray(fixedBytes, bytes));
  if (head === undefined) throw new BackupFileError(fixedBytes, 'its header is corrupt', otherBackup);
  return { head, bytes };
}

function headOf(json: Buffer): BackupHeader | undefined {
  let value: unknown;
  try {
    value = decodeCheckedJson('backup', json, otherBackup);
  } catch (error) {
    if (error instanceof StorageError) return undefined;
    throw error;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const { clusterId, memberId, timeMs, version, featureLevel, appliedIndex, revision } = value as Record<
    keyof BackupHeader,
    unknown
  >;
  if (typeof clusterId !== 'string' || typeof memberId !== 'string' || typeof version !== 'string') return undefined;
  if (!isCount(timeMs) || !isCount(featureLevel) || !isCount(appliedIndex) || !isCount(revision)) return undefined;
  return { clusterId, memberId, timeMs, version, featureLevel, appliedIndex, revision };
}

function checkHeads(head: BackupHeader, { mark }: SnapshotHeader): void {
  if (head.appliedIndex === mark.index && head.revision === mark.revision) return;
  throw new BackupFileError(
    fixedBytes,
    `its header has revision ${head.revision} at index ${head.appliedIndex}, its state revision ${mark.revision} at ` +
      `index ${mark.index}`,
    otherBackup,
  );
}

/** Translates error offsets from the snapshot to the enclosing file. */
function inBackup<T>(snapshotAt: number, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof SnapshotStreamError)) throw error;
    throw new BackupFileError(snapshotAt + error.offset, error.problem, otherBackup);
  }
}
