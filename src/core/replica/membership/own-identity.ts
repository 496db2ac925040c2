import { StorageError } from '../../../domain/errors.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import type { Identity, InitialMember } from '../../storage/directory/directory-identity.ts';
import type { MemberReplicaOptions } from '../member-options.ts';

/** Reads the identity of this member from its directory. An empty directory gets a new one. */
export async function loadOrCreateIdentity(options: MemberReplicaOptions): Promise<Identity> {
  const { storage, memberId, random } = options;
  const initialMembers = inOrder(options.initialMembers);
  const found = storage.identity.current;
  if (found === undefined) {
    const directoryId = Buffer.from(random.bytes('directory-id', 16)).toString('hex');
    const identity: Identity = { format: 1, memberId, directoryId, clusterId: '', phase: 'empty', initialMembers };
    await storage.identity.write(identity);
    return identity;
  }
  if (configuredIdOf(found.memberId) !== memberId) {
    const problem = `this directory is member ${found.memberId}'s, the configuration says ${memberId}`;
    throw new StorageError('refused', 'identity', `${problem}. Give each member a directory of its own.`);
  }
  if (found.phase === 'formed') return found;
  // The cluster is not formed yet, so a corrected list replaces the old one.
  const identity: Identity = { ...found, initialMembers };
  await storage.identity.write(identity);
  return identity;
}

/** Sorted by id, so that all members have the same list. */
export function inOrder(members: readonly InitialMember[]): readonly InitialMember[] {
  return members.toSorted((a, b) => (a.id < b.id ? -1 : 1));
}
