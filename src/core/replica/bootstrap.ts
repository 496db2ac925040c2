import { assert, must } from '../../base/assert.ts';
import { StorageError } from '../../domain/errors.ts';
import { configuredIdOf, rejoinedId } from '../../domain/member-ids.ts';
import type { Membership } from '../raft/membership.ts';
import type { MemberId } from '../raft/types.ts';
import type { MembershipRecord } from '../storage/log/entry-log.ts';
import type { Identity, InitialMember } from '../storage/directory/directory-identity.ts';
import type { FormState, PeerAddress } from '../transport/types.ts';
import type { MemberReplicaOptions } from './member-options.ts';
import {
  clusterGone,
  bootstrapCluster,
  type ClusterBootstrapOptions,
  formStateOf,
} from './membership/cluster-bootstrap.ts';
import { isIdUsed, joinCluster, type JoinOptions, noKnownPeersError } from './membership/joining.ts';
import { hasRejoined } from './membership/rejoining.ts';
import { recover, type Recovered } from './recovery.ts';

/** Prepares a member to serve: loads its identity, forms or joins a cluster, and recovers its data from disk. */
export class Bootstrap {
  identity: Identity | undefined;
  recovered: Recovered | undefined;
  /** The condition that the member waits for; '' for nothing. */
  waitingFor = '';
  /** The members that may call a joining member before its log names any. */
  sponsors: readonly PeerAddress[] = [];
  membership: MembershipRecord | undefined;
  #replaces: string | undefined;
  #expected: readonly MemberId[] = [];
  readonly #options: MemberReplicaOptions;
  readonly #stopRequested: Promise<void>;
  readonly #isOver: () => boolean;
  /** The member joins a running cluster, and never forms one. */
  #joins: boolean;

  /** @param isOver True once the member serves or stops. */
  constructor(options: MemberReplicaOptions, stopRequested: Promise<void>, isOver: () => boolean) {
    this.#options = options;
    this.#stopRequested = stopRequested;
    this.#isOver = isOver;
    this.#joins = options.join !== undefined;
  }

  /** The id from the data directory, once that has been read: see `rejoinedId`. */
  get memberId(): MemberId {
    return this.identity?.memberId ?? this.#options.memberId;
  }

  /** Resolves with false if the member was stopped meanwhile. */
  async run(onListening: (peerPort: number) => void): Promise<boolean> {
    this.identity = await loadOrCreateIdentity(this.#options);
    this.#replaces = await this.#options.storage.replaces.read();
    if (this.#replaces !== undefined) {
      this.#expected = (await this.#options.storage.awaitedMembers.read())?.match(/\S+/g) ?? [];
    }
    // Recover first: a bootstrapped member that listens before it knows its membership would report an empty one.
    if (this.identity.phase === 'formed') await this.#recover();
    if (this.#isOver()) return false;
    this.#publishBootstrapState();
    onListening(await this.#options.consensus.listen());
    if (!(await this.#bootstrapOrJoin()) || this.#isOver()) return false;
    if (this.recovered === undefined) await this.#recover();
    return !this.#isOver();
  }

  /** Voters that have not joined since the cluster was restored on this member. */
  get awaitedMembers(): readonly MemberId[] {
    return this.membership === undefined ? [] : stillAwaited(this.#expected, this.membership);
  }

  membershipChanged(membership: MembershipRecord): void {
    this.membership = membership;
    this.#publishBootstrapState();
    if (this.#expected.length === 0 || this.awaitedMembers.length > 0) return;
    // The restore is complete. A cluster that shrinks later must not wait for these members again.
    this.#expected = [];
    this.#options.storage.awaitedMembers.clear().catch((error: unknown) => this.#options.observer.fatal(error));
  }

  /** Resolves with false if the member was stopped meanwhile. */
  async #bootstrapOrJoin(): Promise<boolean> {
    const { join, rejoin } = this.#options;
    if (this.recovered !== undefined && this.recovered.consensus.membership.voters.length > 0) return true;
    if (join !== undefined) return this.#join(join);
    if (this.recovered === undefined) return this.#form();
    if (rejoin !== undefined) return this.#join(rejoin);
    throw noKnownPeersError(must(this.identity, 'identity of a member'));
  }

  /** @param stopped Resolves when the member no longer waits to join. */
  async #join(join: JoinOptions, stopped: Promise<void> = this.#stopRequested): Promise<boolean> {
    const { consensus, observer, rejoin, storage } = this.#options;
    const own = must(this.identity, 'identity of a member');
    const returns = hasRejoined(own.memberId);
    const why = returns ? ` as ${own.memberId}, since the directory of ${configuredIdOf(own.memberId)} is lost` : '';
    this.waitingFor = `the cluster to add it${why}`;
    const joined = await joinCluster(own, {
      join,
      peerAddress: this.ownAddress,
      identityFile: storage.identity,
      consensus,
      stopped,
    }).catch((error: unknown) => {
      if (rejoin === undefined || returns || !isIdUsed(error)) throw error;
      return 'lost' as const;
    });
    if (joined === 'lost') return this.#rejoin();
    if (joined === undefined) return false;
    this.identity = joined.identity;
    this.sponsors = joined.sponsors;
    this.waitingFor = '';
    observer.event({ kind: 'joined', clusterId: joined.identity.clusterId });
    return true;
  }

  /** The directory that the cluster knows is lost, so this member joins again under a new id. */
  async #rejoin(): Promise<boolean> {
    const { join, observer, rejoin } = this.#options;
    const own = must(this.identity, 'identity of a member');
    const memberId = rejoinedId(own.memberId, own.directoryId);
    observer.event({ kind: 'rejoins', lost: own.memberId, memberId });
    this.identity = { ...own, memberId };
    this.#joins = true;
    this.#publishBootstrapState();
    const gone = join === undefined ? [clusterGone(this.#bootstrapOptions(), own)] : [];
    const stopped = Promise.race([this.#stopRequested, ...gone]);
    if (await this.#join(must(rejoin, 'rejoin procedure'), stopped)) return true;
    if (this.#isOver()) return false;
    this.identity = own;
    this.#joins = false;
    this.#publishBootstrapState();
    return this.#form();
  }

  async #autoJoin(): Promise<boolean> {
    this.#joins = true;
    this.#publishBootstrapState();
    return this.#join(must(this.#options.autoJoin, 'options for joining by itself'));
  }

  async #form(): Promise<boolean> {
    const formed = await bootstrapCluster(this.#bootstrapOptions());
    if (formed === undefined) return false;
    if (formed === 'lost') return this.#rejoin();
    if (formed === 'left-out') return this.#autoJoin();
    this.identity = formed.identity;
    this.waitingFor = '';
    this.#options.observer.event({ kind: 'formed', clusterId: formed.identity.clusterId });
    return true;
  }

  #bootstrapOptions(): ClusterBootstrapOptions {
    const { clock, consensus, initialMembers, autoJoin, levels, observer, random, rejoin, storage } = this.#options;
    return {
      identityFile: storage.identity,
      consensus,
      clock,
      random,
      initialMembers: inOrder(initialMembers),
      prepare: (membership) => {
        // Set this first: other members read the membership as soon as the identity's phase is 'formed'.
        this.membership = membership;
        this.#publishBootstrapState();
        return consensus.create(membership);
      },
      onChanged: () => this.#publishBootstrapState(),
      onWaiting: (waitingFor) => {
        this.waitingFor = waitingFor;
        observer.event({ kind: 'forming', waitingFor });
      },
      levels,
      isStopping: this.#isOver,
      rejoins: rejoin !== undefined,
      joins: autoJoin?.clusters,
    };
  }

  async #recover(): Promise<void> {
    const { clock, consensus, createState, observer, storage } = this.#options;
    const startMs = clock.monotonicMs();
    this.waitingFor = 'its data directory to be read';
    // Loading a large state may outlast the shutdown timeout, so a stop aborts the load.
    const stopped = new StorageError('refused', 'state', 'the member is stopping');
    const throwIfAborted = (): void => {
      if (this.#isOver()) throw stopped;
    };
    const recovered = await recover(this.memberId, storage, consensus, createState, throwIfAborted).catch(
      (error: unknown) => {
        if (error !== stopped) throw error;
      },
    );
    if (recovered === undefined) return;
    this.recovered = recovered;
    const { boot, corruption, entries, lastIndex, membership, repaired, torn } = recovered.consensus;
    this.membership = membership;
    const { index, revision } = recovered.state.position;
    observer.event({
      kind: 'recovered',
      boot,
      index,
      revision,
      entries,
      ms: clock.monotonicMs() - startMs,
      threads: recovered.threads ?? 1,
      torn: torn === undefined ? '' : `${torn.file} at byte ${torn.offset}`,
    });
    if (repaired !== undefined) observer.event({ kind: 'record-mended', problem: repaired });
    if (corruption !== undefined) observer.event({ kind: 'log-damaged', lastIndex, problem: corruption });
    const { lost, rebuilt } = recovered;
    if (rebuilt !== undefined) observer.event({ kind: 'record-mended', problem: rebuilt });
    if (lost !== undefined) observer.event({ kind: 'state-lost', from: lost.from, problem: lost.problem });
    this.waitingFor = '';
  }

  /** This member's peer address; '' if it is not configured. */
  get ownAddress(): string {
    const { initialMembers, memberId, peerAddress } = this.#options;
    return peerAddress ?? initialMembers.find(({ id }) => id === memberId)?.peerAddress ?? '';
  }

  #publishBootstrapState(): void {
    this.#options.consensus.setFormState(this.formState());
  }

  formState(): FormState {
    assert(this.identity !== undefined, 'a listening member has an identity');
    const { levels, storage } = this.#options;
    const identity = this.#joins ? this.identity : (storage.identity.current ?? this.identity);
    const state = formStateOf(identity, this.membership, levels, this.#replaces);
    // Peers must not mistake a joining member for one that waits to bootstrap a cluster.
    return this.#joins && state.phase === 'empty' ? { ...state, phase: 'joining' } : state;
  }
}

/**
 * Returns the voters that a restored cluster still lacks. It lacks none once it has its former size, since lost members
 * may have been replaced under new ids.
 *
 * @param expected All voters except the restored one.
 */
export function stillAwaited(expected: readonly MemberId[], { learners, removedIds, voters }: Membership): MemberId[] {
  if (voters.length > expected.length) return [];
  const joined = [...voters, ...learners].map(({ id }) => configuredIdOf(id));
  return expected.filter((id) => !joined.includes(id) && !removedIds.includes(id));
}

/** Reads the identity of this member from its directory. An empty directory gets a new one. */
async function loadOrCreateIdentity(options: MemberReplicaOptions): Promise<Identity> {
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
function inOrder(members: readonly InitialMember[]): readonly InitialMember[] {
  return members.toSorted((a, b) => (a.id < b.id ? -1 : 1));
}
