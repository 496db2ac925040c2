import { join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { StorageError } from '../../domain/errors.ts';
import { supportedLevels } from '../../domain/feature-levels.ts';
import type { Random } from '../../base/random.ts';
import { type Membership, sortedById, votersOnly } from '../../core/raft/membership.ts';
import { loadRegistry } from '../../core/replica/recovery.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { RegistryState } from '../../core/state-machine/registry-state.ts';
import { RestoredState } from '../../core/state-machine/persistence/restored-state.ts';
import { StateHash } from '../../core/state-machine/persistence/state-hash.ts';
import { DiskNote } from '../../core/storage/disk/disk-note.ts';
import { openHardState } from '../../core/storage/log/hard-state-file.ts';
import type { Identity, InitialMember } from '../../core/storage/directory/directory-identity.ts';
import { openIdentity } from '../../core/storage/directory/identity-file.ts';
import { LevelStateEngine } from '../../core/storage/state/level-state-engine.ts';
import type { LogBase } from '../../core/storage/log/log-types.ts';
import { finishNewDirectory, newDirectory } from '../../core/storage/directory/new-directory.ts';
import { NodeDisk } from '../../core/storage/disk/node-disk.ts';
import { SegmentedLog } from '../../core/storage/log/segmented-log.ts';
import { openStateDirectory } from '../../core/storage/state/state-directory.ts';
import type { StateChange } from '../../core/storage/state/state-store.ts';
import { type RestoredMembers, restoredMembers } from './restored-members.ts';

/** A new cluster's first revision is the Unix time in seconds times this rate, which no cluster reaches. */
const revisionsPerSecond = 2 ** 20;
/** The first lease id is random within this range, so that ids from two clusters rarely collide. */
const leaseIdMin = 2 ** 32;
const leaseIdMax = 2 ** 51;

/** The state of another cluster. */
export interface FormerState {
  readonly clusterId: string;
  /** The last entry applied to the state. */
  readonly base: LogBase;
  /** As of that entry. */
  readonly membership: Membership;
  /** The same state in memory, complete and checked. */
  readonly registry: Registry;
  readonly records: () => AsyncIterable<readonly StateChange[]>;
}

export interface NewClusterOptions {
  /** Absolute. Its lock must be held. */
  readonly dataDirectory: string;
  readonly memberId: string;
  readonly initialMembers: readonly InitialMember[];
  readonly segmentBytes: number;
  readonly revokesTokens: boolean;
  readonly clock: Clock;
  readonly random: Random;
}

export interface NewCluster {
  readonly clusterId: string;
  /** Where the former parts of the data directory are kept; '': there were none. */
  readonly formerFolder: string;
  readonly members: RestoredMembers;
  /** The new state, as its members will load it. */
  readonly registry: Registry;
}

/**
 * Builds the data for a new cluster's first member from another cluster's state. `activateNewDirectory` then swaps it in,
 * and keeps the old data in a subfolder. The other members join once this one has started.
 *
 * @throws StorageError, leaving the directory unchanged.
 */
export async function makeNewCluster(former: FormerState, options: NewClusterOptions): Promise<NewCluster> {
  const { clock, dataDirectory, initialMembers, memberId, random, segmentBytes } = options;
  const members = restoredMembers(former.membership, options);
  const own = initialMembers.filter(({ id }) => id === memberId);
  const outer = await NodeDisk.open(dataDirectory);
  // Left over from an attempt that was interrupted.
  await outer.removeTree(newDirectory);
  const root = join(dataDirectory, newDirectory);
  const disk = await NodeDisk.open(root);
  const drawn = (what: string): string => Buffer.from(random.bytes(what, 16)).toString('hex');
  const identity: Identity = {
    format: 1,
    memberId,
    directoryId: drawn('directory-id'),
    clusterId: drawn('cluster-id'),
    phase: 'formed',
    initialMembers: sortedById([...own, ...members.voters]),
  };
  const membership: Membership = {
    ...votersOnly(own.map(({ id, peerAddress }) => ({ id, peerAddress, directoryId: identity.directoryId }))),
    removedIds: members.removedIds,
  };
  const { base } = former;

  const states = await openStateDirectory({ disk, engine: new LevelStateEngine({ disk, root, clock }) });
  let registry: Registry;
  try {
    const staged = await states.stage();
    const revision = newRevision(former.registry, clock);
    const stateHash = await addRestored(former, options, revision, (records) => staged.add(records));
    await staged.seal({ index: base.index, term: base.term, prefixHash: base.hash, revision, stateHash }, membership);
    // Load the state now, so that errors surface here rather than at member startup.
    registry = await loadRegistry(await states.activate(staged), () => new RegistryState());
  } finally {
    await states.close();
  }
  await SegmentedLog.initialise(disk, base, membership, segmentBytes);
  const hardState = await openHardState(disk, { isNewDirectory: true });
  await hardState.write({ term: base.term, vote: '', boot: 0 });
  await hardState.close();
  await new DiskNote(disk, 'replaces').write(former.clusterId);
  if (members.voters.length > 0) {
    await new DiskNote(disk, 'awaited-members').write(members.voters.map(({ id }) => id).join('\n'));
  }
  await (await openIdentity(disk)).write(identity);

  const formerFolder = `former-cluster-${identity.clusterId.slice(0, 8)}`;
  await finishNewDirectory(outer, formerFolder);
  const hadData = await outer.exists('identity.json');
  return { clusterId: identity.clusterId, formerFolder: hadData ? formerFolder : '', members, registry };
}

/** @throws StorageError if the clock of this machine is behind the revisions of the former cluster. */
function newRevision({ position }: Registry, clock: Clock): number {
  const revision = Math.floor(clock.wallMs() / 1_000) * revisionsPerSecond;
  if (revision > position.revision) return revision;
  const problem = `by the clock of this machine, revisions would fall from ${position.revision} to ${revision}`;
  throw new StorageError('refused', 'state', `${problem}, and fencing tokens would repeat. Set the clock`);
}

/** Returns the hash of the new state. */
async function addRestored(
  { records, registry }: FormerState,
  { random, revokesTokens }: NewClusterOptions,
  revision: number,
  add: (records: readonly StateChange[]) => Promise<void>,
): Promise<string> {
  const restored = new RestoredState(registry, {
    revision,
    featureLevel: supportedLevels.max,
    firstLeaseId: leaseIdMin + random.below('first-lease-id', leaseIdMax - leaseIdMin),
    revokesTokens,
  });
  const hash = new StateHash();
  const counters = restored.counters();
  await add([counters]);
  for await (const batch of records()) {
    const changed: StateChange[] = [];
    for (const { key, value } of batch) {
      const record = value === undefined ? undefined : restored.changed({ key, value });
      if (record === undefined) continue;
      hash.add(record.key, record.value);
      changed.push(record);
    }
    if (changed.length > 0) await add(changed);
  }
  return hash.hexWith(counters.key, counters.value);
}
