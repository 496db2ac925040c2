import { RollcallError, StorageError } from '../../../domain/errors.ts';
import { noMembership } from '../../raft/membership.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Identity, IdentityFile } from '../../storage/directory/directory-identity.ts';
import type { PeerAddress } from '../../transport/types.ts';
import type { RecordedMembership } from './cluster-admin.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';

/** How a member joins a running cluster. */
export interface JoinOptions {
  /**
   * Requests that the cluster add the member with this peer address, and retries until it is added. Rejects with
   * RollcallError if the cluster rejects the member.
   */
  readonly request: (peerAddress: string) => Promise<RecordedMembership>;
}

export interface AutoJoinOptions extends JoinOptions {
  /** `restored`: only a cluster that was restored from a backup. Any other may mean a wrong address. */
  readonly clusters: 'any' | 'restored';
}

export interface Joined {
  readonly identity: Identity;
  /** The members that may call this one until its own log names the members. */
  readonly sponsors: readonly PeerAddress[];
}

export interface JoiningOptions {
  readonly join: JoinOptions;
  readonly peerAddress: string;
  readonly identityFile: IdentityFile;
  readonly consensus: ConsensusPort;
  /** Resolves when the member should stop. */
  readonly stopped: Promise<void>;
}

/**
 * Joins an empty member to a running cluster. The cluster adds it as a learner, and the member records the cluster in
 * its identity. Its log is empty: it learns the other members from the first leader that sends entries. Safe to repeat
 * after a crash, since the cluster adds a member only once. Resolves with undefined if the member is stopped.
 */
export async function joinCluster(own: Identity, options: JoiningOptions): Promise<Joined | undefined> {
  const membership = await querySponsors(own.memberId, options);
  if (membership === undefined) return undefined;
  const { identityFile, consensus, peerAddress } = options;
  // The cluster has found another member at this address.
  if (!membership.members.some(({ memberId }) => memberId === own.memberId)) throw notNamed(own, peerAddress);
  const sponsors = sponsorsOf(membership, own.memberId);
  if (own.phase === 'formed') {
    if (own.clusterId !== membership.clusterId) throw otherCluster(own, membership.clusterId);
    return { identity: own, sponsors };
  }
  // Create the log before writing the identity, since a member in phase 'formed' must have one.
  await consensus.create(noMembership);
  const identity: Identity = { ...own, clusterId: membership.clusterId, phase: 'formed', initialMembers: [] };
  await identityFile.write(identity);
  return { identity, sponsors };
}

async function querySponsors(
  memberId: MemberId,
  { join, peerAddress, stopped }: JoiningOptions,
): Promise<RecordedMembership | undefined> {
  try {
    return await Promise.race([join.request(peerAddress), stopped.then(() => undefined)]);
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    throw new StorageError('refused', 'identity', `the cluster refused to add member ${memberId}: ${error.message}`, {
      cause: error,
    });
  }
}

function sponsorsOf({ members }: RecordedMembership, own: MemberId): PeerAddress[] {
  return members
    .filter(({ memberId }) => memberId !== own)
    .map(({ memberId, directoryId, peerAddress }) => ({ memberId, directoryId, address: peerAddress }));
}

/** The cluster knows another directory with this id, or has removed the id. */
export function isIdUsed(error: unknown): boolean {
  const cause = error instanceof StorageError ? error.cause : undefined;
  const problem = cause instanceof RollcallError ? cause.facts['problem'] : undefined;
  return problem === 'directory-differs' || problem === 'removed-before';
}

/** The member has joined, but was stopped before it heard of any other member. It needs an address to contact. */
export function noKnownPeersError({ memberId, clusterId }: Identity): StorageError {
  const problem = `member ${memberId} has joined cluster ${clusterId} and has not heard of any of its members yet`;
  return new StorageError('refused', 'log', `${problem}. Start it with --join ADDRESS once more.`);
}

function notNamed({ memberId }: Identity, peerAddress: string): StorageError {
  const problem = `the cluster responded, but its member list does not include ${memberId}`;
  const advice = `Make sure that all other members can reach this one at ${peerAddress}, and start it again`;
  return new StorageError('refused', 'identity', `${problem}. ${advice}.`);
}

function otherCluster(own: Identity, clusterId: string): StorageError {
  const problem = `this directory belongs to cluster ${own.clusterId}, --join leads to cluster ${clusterId}`;
  const advice = 'Name members of its own cluster, or give this member another dataDirectory to join with';
  return new StorageError('refused', 'identity', `${problem}. ${advice}.`);
}
