import { existsSync } from 'node:fs';
import { constants, cp, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { SystemClock } from '../../base/system-clock.ts';
import { SystemRandom } from '../../base/system-random.ts';
import type { ReplicaStorage } from '../../core/replica/storage.ts';
import { type DirectoryLock, lockDirectory } from '../../core/storage/directory/directory-lock.ts';
import { LevelStateEngine } from '../../core/storage/state/level-state-engine.ts';
import { activateNewDirectory, memberParts, newDirectory } from '../../core/storage/directory/new-directory.ts';
import { NodeDisk } from '../../core/storage/disk/node-disk.ts';
import { StorageError } from '../../domain/errors.ts';
import type { MemberConfig } from '../config/config.ts';
import { checkAccess, checkOwner } from './directory-owner.ts';
import { openMemberStorage } from './member-storage.ts';
import { type FormerState, makeNewCluster, type NewCluster } from '../backups/new-cluster.ts';
import { restoredMembers } from '../backups/restored-members.ts';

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

/**
 * Runs `use` on a temporary copy of a data directory while holding the original's lock. A dry run needs this because
 * LevelDB and the log write as soon as they are opened.
 *
 * @throws StorageError 'refused' if the member is running, 'io' if the copy fails.
 */
async function withDirectoryCopy<R>(root: string, use: (copy: string) => Promise<R>): Promise<R> {
  const failed = (cause: unknown): never => {
    const advice = 'Set TMPDIR to a writable directory with enough free space';
    throw new StorageError('io', root, `cannot make a copy for the dry run (${String(cause)}). ${advice}`, { cause });
  };
  const copy = await mkdtemp(join(tmpdir(), 'rollcall-dry-run-'))
    // In a container, only the working directory may be writable.
    .catch(() => mkdtemp('rollcall-dry-run-').then((name) => resolve(name)))
    .catch(failed);
  let lock: DirectoryLock | undefined;
  try {
    lock = await lockThrough(copy, root);
    const options = { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE };
    for (const part of [...memberParts, newDirectory]) {
      if (existsSync(join(root, part))) await cp(join(root, part), join(copy, part), options).catch(failed);
    }
    return await use(copy);
  } catch (error) {
    if (error instanceof StorageError) error.message = error.message.replaceAll(copy, root);
    throw error;
  } finally {
    await lock?.release();
    await rm(copy, { recursive: true, force: true });
  }
}

/** Locking rewrites the files beside LOCK, so this locks the copy, whose LOCK is a symlink to the original. */
async function lockThrough(copy: string, root: string): Promise<DirectoryLock> {
  const original = join(root, 'lock', 'LOCK');
  await mkdir(join(copy, 'lock'));
  if (existsSync(original)) await symlink(original, join(copy, 'lock', 'LOCK'));
  return lockDirectory(copy);
}
