import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { emptyPrefixHash } from '../../base/encoding/hash.ts';
import type { ConsensusStorage, ReplicaStorage, ServingStorage } from '../../core/replica/storage.ts';
import type { Disk } from '../../core/storage/disk/disk.ts';
import type { MembershipRecord } from '../../core/storage/log/entry-log.ts';
import { DiskNote } from '../../core/storage/disk/disk-note.ts';
import { DiskSpace } from '../../core/storage/disk/disk-space.ts';
import { openHardState } from '../../core/storage/log/hard-state-file.ts';
import { openIdentity } from '../../core/storage/directory/identity-file.ts';
import { type ReadLog, readLog } from '../../core/storage/log/log-recovery.ts';
import type { LogBase } from '../../core/storage/log/log-types.ts';
import { openLog } from './open-log.ts';
import { SegmentedLog } from '../../core/storage/log/segmented-log.ts';
import { openStateDirectory } from '../../core/storage/state/state-directory.ts';
import type { StateEngine } from '../../core/storage/state/state-engine.ts';
import { rebuildState } from '../../core/storage/state/state-rebuild.ts';

export interface MemberStorageOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly engine: StateEngine;
  readonly segmentBytes: number;
}

/**
 * The parts of one member's data directory: `identity.json`, `hard-state`, `log/` and `state/`. The directory's lock is
 * the caller's. See ReplicaStorage for the order of use.
 */
export async function openMemberStorage(options: MemberStorageOptions): Promise<ReplicaStorage> {
  return { ...(await openServingStorage(options)), ...consensusStorage(options) };
}

/** The part that the serving side uses: identity, state, free space. */
export async function openServingStorage(options: Omit<MemberStorageOptions, 'segmentBytes'>): Promise<ServingStorage> {
  const { disk, engine } = options;
  const identity = await openIdentity(disk);
  return {
    identity,
    fence: new DiskNote(disk, 'fenced'),
    replaces: new DiskNote(disk, 'replaces'),
    awaitedMembers: new DiskNote(disk, 'awaited-members'),
    openState: (ifCorrupt) => openStateDirectory({ disk, engine, ifCorrupt: ifCorrupt ?? 'reject' }),
    rebuildState: (stored) => rebuildState(disk, engine, stored),
    space: new DiskSpace(disk),
  };
}

/** The part that the consensus side uses, perhaps on its own thread: log and hard state. */
export function consensusStorage(options: Omit<MemberStorageOptions, 'engine'>): ConsensusStorage {
  const { disk, segmentBytes } = options;
  let ahead: ReadLog | undefined;
  return {
    create: async (membership: MembershipRecord) => {
      if (await SegmentedLog.isInitialised(disk)) await renewMembership(options, membership);
      else await SegmentedLog.initialise(disk, emptyBase, membership, segmentBytes);
      const hardState = await openHardState(disk, { isNewDirectory: true });
      await hardState.close();
    },
    openHardState: () => openHardState(disk, { isNewDirectory: false }),
    readAhead: async () => {
      // If this fails, `openLog` reads again, and repairs or reports.
      ahead = await readLog(disk, 'evict').catch(() => undefined);
    },
    openLog: (opening) => {
      const read = ahead;
      ahead = undefined;
      return openLog(options, opening, read);
    },
  };
}

const emptyBase: LogBase = { index: 0, term: 0, hash: emptyPrefixHash };

/**
 * An earlier bootstrap attempt created the log but not the identity. Another member may have replaced its directory
 * since, so the log must record the current membership.
 */
async function renewMembership(
  options: Omit<MemberStorageOptions, 'engine'>,
  membership: MembershipRecord,
): Promise<void> {
  const { clock, disk, segmentBytes } = options;
  const { log, recovered } = await SegmentedLog.open(disk, {
    clock,
    appliedIndex: 0,
    segmentBytes,
    onFailure: () => undefined,
  });
  assert(recovered.entries.length === 0 && recovered.base.index === 0, 'a log with entries before its cluster formed');
  if (!isDeepStrictEqual(recovered.membership, membership)) await log.restart(emptyBase, membership);
  await log.close();
}
