import { createReadStream } from 'node:fs';
import { StorageError } from '../../domain/errors.ts';
import { isVoter, keepsQuorum, type MemberRecord, type Membership, membersOf } from '../../core/raft/membership.ts';
import { forState } from '../../core/replica/serving/apply-loop.ts';
import { type EntryName, formatEntryName, UnappliedEntryError } from '../../core/replica/serving/skipped-entries.ts';
import { baseOf, loadRegistry } from '../../core/replica/recovery.ts';
import type { ReplicaStorage } from '../../core/replica/storage.ts';
import { decodeBatch } from '../../core/state-machine/codecs/command-codec.ts';
import { RegistryState } from '../../core/state-machine/registry-state.ts';
import { type BackupHeader, readBackup } from '../../core/storage/snapshots/backup-file.ts';
import { membershipAfter } from '../../core/storage/log/log-repair.ts';
import { chunkBytesMax } from '../../core/storage/snapshots/snapshot-format.ts';
import type { StateChange, StateCheckpoint } from '../../core/storage/state/state-store.ts';
import type { FormerState } from './new-cluster.ts';

/** @throws BackupFileError for a file that is not a complete backup. */
export async function readBackupState(path: string): Promise<FormerState & { readonly head: BackupHeader }> {
  const registry = new RegistryState();
  const found: { head?: BackupHeader; checkpoint?: StateCheckpoint; membership?: Membership } = {};
  const read = (onHead?: Parameters<typeof readBackup>[1]): AsyncIterable<readonly StateChange[]> =>
    readBackup(createReadStream(path, { highWaterMark: chunkBytesMax }), onHead);
  const pairs = read((head, { mark, membership }) => {
    Object.assign(found, { head, checkpoint: mark, membership });
    registry.beginLoad(mark);
  });
  for await (const batch of pairs) {
    // Values are copied, since a retained slice would keep its whole chunk in memory.
    for (const { key, value } of batch) if (value !== undefined) registry.addLoaded(key, value);
  }
  registry.finishLoad();
  const { head, checkpoint, membership } = found;
  if (head === undefined || checkpoint === undefined || membership === undefined) {
    throw new Error('a backup was read without its head');
  }
  return { clusterId: head.clusterId, head, base: baseOf(checkpoint), membership, registry, records: () => read() };
}

export interface OwnState extends FormerState {
  readonly directoryId: string;
  /** When the leader accepted the last write, in Unix ms; 0 if that precedes the retained log. */
  readonly lastWriteMs: number;
  /** The voters as of the last entry, committed or not. Includes both halves of a joint configuration. */
  readonly voters: readonly MemberRecord[];
  /** Whether the selected members could elect a leader. */
  readonly areMajority: (includes: (memberId: string) => boolean) => boolean;
}

/**
 * Runs `use` on a stopped member's state with its whole log applied, since the last entries may have been acknowledged.
 *
 * @param skipEntries As in the configuration of the member.
 * @throws StorageError if state or log are corrupt, or an entry cannot be applied.
 */
export async function withOwnState<R>(
  storage: ReplicaStorage,
  skipEntries: readonly EntryName[],
  use: (own: OwnState) => Promise<R>,
): Promise<R> {
  const { clusterId = '', directoryId = '' } = storage.identity.current ?? {};
  const directory = await storage.openState();
  const { store, installed } = directory;
  try {
    const registry = await loadRegistry(store, () => new RegistryState());
    const { index, prefixHash } = store.checkpoint;
    const { log, recovered, corruption } = await storage.openLog({
      state: { index, prefixHash, isLost: false, installed },
      mayRepair: () => false,
      onFailure: () => undefined,
    });
    await log.close();
    if (corruption !== undefined) throw new StorageError('damaged', 'log', corruption);
    const skipped = new Set(skipEntries.map(formatEntryName));
    let base = baseOf(store.checkpoint);
    for (const entry of recovered.entries) {
      if (entry.index <= index) continue;
      const applied = forState(entry);
      try {
        registry.apply(skipped.has(formatEntryName(entry)) ? { ...applied, data: new Uint8Array(0) } : applied);
      } catch (error) {
        if (error instanceof StorageError) throw error;
        const { message } = new UnappliedEntryError(entry, skipEntries, error);
        throw new StorageError('refused', 'log', message, { cause: error });
      }
      base = entry;
    }
    const lastWrite = recovered.entries.findLast((entry) => {
      return forState(entry).data.length > 0 && !skipped.has(formatEntryName(entry));
    });
    const newer = new Map([...registry.freeze().changes()].map(({ key, value }) => [key, value]));
    const membership = membershipAfter(recovered.membership, recovered.entries);
    return await use({
      clusterId,
      directoryId,
      base: { index: base.index, term: base.term, hash: base.hash },
      lastWriteMs: lastWrite === undefined ? 0 : decodeBatch(lastWrite.data).wallMs,
      membership,
      voters: membersOf(membership).filter(({ id }) => isVoter(membership, id)),
      areMajority: (includes) => keepsQuorum(membership, includes),
      registry,
      records: async function* () {
        for await (const batch of store.readAll(recordsMax)) yield batch.filter(({ key }) => !newer.has(key));
        yield [...newer].map(([key, value]) => ({ key, value }));
      },
    });
  } finally {
    await directory.close();
  }
}

const recordsMax = 500;
