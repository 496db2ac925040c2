import { must } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { LevelRange } from '../../../domain/feature-levels.ts';
import { configuredIdOf } from '../../../domain/member-ids.ts';
import type { Random } from '../../../base/random.ts';
import { membersOf, votersOnly } from '../../raft/membership.ts';
import type { MembershipRecord } from '../../storage/log/entry-log.ts';
import type { Identity, IdentityFile, InitialMember } from '../../storage/directory/directory-identity.ts';
import type { FormState } from '../../transport/types.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { AutoJoinOptions } from './joining.ts';
import { hasLostDirectory } from './rejoining.ts';

const pollEveryMs = 100;
const requestTimeoutMs = 1_000;
/** How often a member that rejoins checks whether its cluster still exists. */
const lookEveryMs = 2_000;

export interface ClusterBootstrapOptions {
  readonly identityFile: IdentityFile;
  readonly consensus: Pick<ConsensusPort, 'requestBootstrapState'>;
  readonly clock: Clock;
  readonly random: Random;
  /** Sorted by id, including this member. */
  readonly initialMembers: readonly InitialMember[];
  readonly levels: LevelRange;
  /** Creates the empty log with this membership, before the phase becomes 'formed'. Called again after a crash. */
  readonly prepare: (membership: MembershipRecord) => Promise<void>;
  /** The identity on disk has changed. Other members must learn of it. */
  readonly onChanged: () => void;
  /** Called when the member starts to wait for something else. */
  readonly onWaiting: (text: string) => void;
  readonly isStopping: () => boolean;
  /** Rejoin if the cluster knows this member by a lost directory. Default: fail. */
  readonly rejoins?: boolean;
  /** Join such a cluster if other initial members have it without this one. Default: fail. */
  readonly joins?: AutoJoinOptions['clusters'] | undefined;
}

export interface BootstrappedCluster {
  readonly identity: Identity;
  readonly membership: MembershipRecord;
}

/**
 * Bootstraps a cluster from members with empty directories. Once all listed members respond with the same list, the one
 * with the lowest id generates the cluster id. Each member persists it in phase 'forming'. No member may vote before it
 * has seen that all others have the id.
 *
 * Resolves with undefined if the member is stopped, with 'lost' if it should rejoin, and with 'left-out' if it should
 * join the cluster of other members. Rejects with a StorageError of kind 'refused' if this directory does not
 * belong to the cluster that it found.
 */
export async function bootstrapCluster(
  options: ClusterBootstrapOptions,
): Promise<BootstrappedCluster | 'lost' | 'left-out' | undefined> {
  let waiting = '';
  for (;;) {
    if (options.isStopping()) return undefined;
    const own = must(options.identityFile.current, 'identity of a bootstrapping member');
    const { answers, failures } = await requestAll(options, own);
    if (options.rejoins === true && isLost(own, answers, options.initialMembers)) return 'lost';
    if (options.joins !== undefined && isLeftOut(own, answers, options.joins)) return 'left-out';
    rejectForeign(own, answers, options.initialMembers);
    const step = nextStep(options, own, answers, failures);
    if (step.kind === 'write') {
      await options.identityFile.write(step.identity);
      options.onChanged();
      continue;
    }
    if (step.kind === 'formed') {
      await options.prepare(step.membership);
      const identity: Identity = { ...own, phase: 'formed' };
      await options.identityFile.write(identity);
      options.onChanged();
      return { identity, membership: step.membership };
    }
    if (step.waitingFor !== waiting) {
      waiting = step.waitingFor;
      options.onWaiting(waiting);
    }
    await pause(options.clock, pollEveryMs);
  }
}

/**
 * Resolves once all other initial members answer and none belongs to a cluster. Then the last directories are lost too,
 * and there is no cluster to join. Also resolves when this member stops or serves.
 */
export async function clusterGone(options: ClusterBootstrapOptions, own: Identity): Promise<void> {
  for (;;) {
    await pause(options.clock, lookEveryMs);
    if (options.isStopping()) return;
    const { answers } = await requestAll(options, own);
    if ([...answers.values()].every((response) => response !== undefined && response.phase !== 'formed')) return;
  }
}

/** How a member describes itself to others. */
export function formStateOf(
  identity: Identity,
  membership: MembershipRecord | undefined,
  levels: LevelRange,
  replaces = '',
): FormState {
  return {
    memberId: identity.memberId,
    directoryId: identity.directoryId,
    phase: identity.phase,
    clusterId: identity.clusterId,
    initialMembers: identity.initialMembers,
    members: membership === undefined ? [] : membersOf(membership),
    levels,
    replaces,
  };
}

type Step =
  | { readonly kind: 'write'; readonly identity: Identity }
  | { readonly kind: 'formed'; readonly membership: MembershipRecord }
  | { readonly kind: 'wait'; readonly waitingFor: string };

type Responses = ReadonlyMap<string, FormState | undefined>;
/** Why each member has not responded, by member id. */
type Failures = ReadonlyMap<string, string>;

function nextStep(options: ClusterBootstrapOptions, own: Identity, responses: Responses, failures: Failures): Step {
  const joining = [...responses].filter(([, response]) => response?.phase === 'joining').map(([id]) => id);
  if (joining.length > 0) return { kind: 'wait', waitingFor: joiningInstead(joining) };
  if (failures.size > 0) {
    const silent = [...failures].map(([id, why]) => `${id} (${why})`).join(', ');
    return { kind: 'wait', waitingFor: `an answer from ${silent}` };
  }
  const others = [...responses.values()].map((response) => must(response, 'response of a member'));
  const differing = others.filter((response) => listOf(response.initialMembers) !== listOf(own.initialMembers));
  if (differing.length > 0) return { kind: 'wait', waitingFor: differingLists(own, differing) };
  const drawn = clusterIdInUse(own, others);
  if (drawn === '') {
    const lowest = must(options.initialMembers[0], 'first initial member').id;
    if (lowest !== own.memberId) return { kind: 'wait', waitingFor: `${lowest} to generate the cluster id` };
    const clusterId = Buffer.from(options.random.bytes('cluster-id', 16)).toString('hex');
    return { kind: 'write', identity: { ...own, phase: 'forming', clusterId } };
  }
  if (own.clusterId !== drawn) return { kind: 'write', identity: { ...own, phase: 'forming', clusterId: drawn } };
  const behind = others.filter((response) => response.phase === 'empty' || response.clusterId !== drawn);
  if (behind.length > 0) {
    return {
      kind: 'wait',
      waitingFor: `${behind.map((response) => response.memberId).join(', ')} to adopt the cluster id`,
    };
  }
  return { kind: 'formed', membership: membershipOf(options, own, others) };
}

/**
 * Returns the cluster id to adopt: that of a formed member, or else that of the forming member with the lowest id, or
 * else ''. Before any member has voted, any id would do if all adopt the same one.
 */
function clusterIdInUse(own: Identity, others: readonly FormState[]): string {
  const all = [...others, own].filter((state) => state.clusterId !== '');
  const formed = all.find((state) => state.phase === 'formed');
  if (formed !== undefined) return formed.clusterId;
  all.sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
  return all[0]?.clusterId ?? '';
}

function membershipOf(options: ClusterBootstrapOptions, own: Identity, others: readonly FormState[]): MembershipRecord {
  const directories = new Map(others.map((response) => [response.memberId, response.directoryId]));
  directories.set(own.memberId, own.directoryId);
  return votersOnly(
    options.initialMembers.map(({ id, peerAddress }) => ({
      id,
      peerAddress,
      directoryId: must(directories.get(id), `directory id of ${id}`),
    })),
  );
}

function isLost(own: Identity, responses: Responses, initialMembers: readonly InitialMember[]): boolean {
  const address = must(
    initialMembers.find(({ id }) => id === own.memberId),
    'this member among the initial ones',
  );
  return [...responses.values()].some((response) => {
    return response?.phase === 'formed' && hasLostDirectory(own, address.peerAddress, response.members);
  });
}

/** Whether such a cluster exists without this initial member. */
function isLeftOut(
  { memberId, phase }: Identity,
  responses: Responses,
  clusters: AutoJoinOptions['clusters'],
): boolean {
  return (
    phase === 'empty' &&
    [...responses.values()].some((response) => {
      return (
        response !== undefined &&
        (clusters === 'any' ? response.phase === 'formed' : response.replaces !== '') &&
        !response.members.some(({ id }) => configuredIdOf(id) === memberId)
      );
    })
  );
}

/** Throws if a cluster was formed without this directory: the member may have forgotten its votes. */
function rejectForeign(own: Identity, responses: Responses, initialMembers: readonly InitialMember[]): void {
  for (const [id, response] of responses) {
    if (response?.phase !== 'formed') continue;
    const { memberId, directoryId } = own;
    const known = response.members.find((member) => member.id === memberId);
    if (known?.directoryId === directoryId) continue;
    const address = initialMembers.find((member) => member.id === id)?.peerAddress ?? '';
    const cluster = `${address}, which initialMembers gives for ${id}, belongs to cluster ${response.clusterId} already`;
    const other = `If member ${memberId} is to form another cluster, correct that address in initialMembers`;
    const advice =
      known === undefined
        ? `which has formed without member ${memberId}. ${other}; if it is to join this one, start it with --join, ` +
          'and under a new id if the cluster has had this one before'
        : `which knows member ${memberId} with directory ${known.directoryId}, and this one is ${directoryId}. ` +
          `${other}; if it belongs to this one, start it with the data directory that it had, replace it by a new ` +
          'member: `rollcall cluster replace`, or let it join again by itself: `rejoin: true` in its configuration';
    throw new StorageError('refused', 'identity', `${cluster}, ${advice}.`);
  }
}

function differingLists(own: Identity, differing: readonly FormState[]): string {
  const theirs = differing.map((response) => `${response.memberId} lists ${listOf(response.initialMembers)}`);
  return `the same member list everywhere: this member lists ${listOf(own.initialMembers)}; ${theirs.join('; ')}`;
}

function joiningInstead(ids: readonly string[]): string {
  const who = ids.join(', ');
  return `${who} to form the cluster with this member: it is joining a running cluster instead`;
}

function listOf(members: readonly InitialMember[]): string {
  return members.map(({ id, peerAddress }) => `${id}=${peerAddress}`).join(',');
}

async function requestAll(
  options: ClusterBootstrapOptions,
  own: Identity,
): Promise<{ readonly answers: Responses; readonly failures: Failures }> {
  const state = formStateOf(own, undefined, options.levels);
  const others = options.initialMembers.filter(({ id }) => id !== own.memberId);
  const failures = new Map<string, string>();
  const responses = await Promise.all(
    others.map(async ({ id, peerAddress }): Promise<[string, FormState | undefined]> => {
      try {
        const response = await options.consensus.requestBootstrapState(peerAddress, state, requestTimeoutMs);
        if (response.memberId === id) return [id, response];
        if (configuredIdOf(response.memberId) === id) {
          // The member belongs to a cluster or soon will, so it cannot form another one.
          failures.set(
            id,
            `${peerAddress} is member ${response.memberId}${clusterOf(response)}, which took the place of ${id}`,
          );
          return [id, response];
        }
        // The wrong member answers at this address. Ignore it, or its response would count twice.
        failures.set(id, `${peerAddress} is member ${response.memberId}${clusterOf(response)}; correct initialMembers`);
      } catch (error) {
        const why = error instanceof Error ? error.message : String(error);
        failures.set(id, why.includes(peerAddress) ? why : `${peerAddress}: ${why}`);
      }
      return [id, undefined];
    }),
  );
  return { answers: new Map(responses), failures: new Map([...failures].sort(([a], [b]) => (a < b ? -1 : 1))) };
}

function clusterOf({ clusterId }: FormState): string {
  return clusterId === '' ? '' : ` of cluster ${clusterId}`;
}

function pause(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => {
    clock.setTimer(ms, resolve);
  });
}
