import { SystemClock } from '../base/system-clock.ts';
import { SystemRandom } from '../base/system-random.ts';
import type { ReplicaStorage } from '../core/replica/storage.ts';
import { lockDirectory } from '../core/storage/directory/directory-lock.ts';
import { LevelStateEngine } from '../core/storage/state/level-state-engine.ts';
import { activateNewDirectory } from '../core/storage/directory/new-directory.ts';
import { NodeDisk } from '../core/storage/disk/node-disk.ts';
import type { MemberConfig } from './config.ts';
import { withDirectoryCopy } from './directory-copy.ts';
import { checkAccess, checkOwner } from './directory-owner.ts';
import { openMemberStorage } from './member-storage.ts';
import { type FormerState, makeNewCluster, type NewCluster } from './new-cluster.ts';
import { restoredMembers } from './restored-members.ts';

/** The data directory of a member that does not run. */
export interface StoppedMember {
  readonly storage: ReplicaStorage;
  /** @throws StorageError if this member cannot be the first of the new cluster. */
  readonly check: (former: FormerState) => void;
  /** Calls `makeNewCluster` for the configured member. The new data is swapped in after `use` returns. */
  readonly begin: (former: FormerState, revokesTokens: boolean) => Promise<NewCluster>;
}

/**
 * Runs `use` with exclusive access to the configured data directory.
 *
 * @param isDryRun Works on a copy instead.
 * @throws StorageError 'refused' if the member is running, or the directory belongs to another user.
 */
export async function withStoppedMember<R>(
  config: MemberConfig,
  isDryRun: boolean,
  use: (member: StoppedMember) => Promise<R>,
): Promise<R> {
  const { dataDirectory } = config;
  await checkOwner(dataDirectory);
  await checkAccess(dataDirectory);
  if (isDryRun) return withDirectoryCopy(dataDirectory, (copy) => lend({ ...config, dataDirectory: copy }, use));
  const lock = await lockDirectory(dataDirectory);
  try {
    return await lend(config, use);
  } finally {
    await lock.release();
  }
}

async function lend<R>(config: MemberConfig, use: (member: StoppedMember) => Promise<R>): Promise<R> {
  const { dataDirectory, initialMembers, memberId } = config;
  const { segmentBytes } = config.storage;
  const clock = new SystemClock();
  const disk = await NodeDisk.open(dataDirectory);
  await activateNewDirectory(disk);
  const engine = new LevelStateEngine({ disk, root: dataDirectory, clock });
  const storage = await openMemberStorage({ clock, disk, engine, segmentBytes });
  const result = await use({
    storage,
    check: ({ membership }) => void restoredMembers(membership, config),
    begin: (former, revokesTokens) =>
      makeNewCluster(former, {
        dataDirectory,
        memberId,
        initialMembers: initialMembers.map(({ id, peerAddress }) => ({ id, peerAddress })),
        segmentBytes,
        revokesTokens,
        clock,
        random: new SystemRandom(),
      }),
  });
  await activateNewDirectory(disk);
  return result;
}
