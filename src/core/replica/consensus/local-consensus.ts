import { assert, must } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { StorageError } from '../../../domain/errors.ts';
import { commonLevel, type LevelRange } from '../../../domain/feature-levels.ts';
import type { Random } from '../../../base/random.ts';
import { raftDefaults, type RaftInitial } from '../../raft/config.ts';
import { dataBytesOf, hasData } from '../../raft/evicted-entry.ts';
import { type Membership, membersOf } from '../../raft/membership.ts';
import type { MembershipChange } from '../../raft/membership-plan.ts';
import { RaftCore } from '../../raft/raft-core.ts';
import type { ChangeOptions, MembershipChangeResult } from '../../raft/reconfigure.ts';
import { checkFeatureLevel, isFeatureLevelData } from '../../raft/system-entries.ts';
import type { TransferResult } from '../../raft/transfer.ts';
import type { Entry, EntryRequest, LogBase, MemberId, ReadContext, SnapshotMessage } from '../../raft/types.ts';
import type { EntryLog, MembershipRecord, RecoveredLog } from '../../storage/log/entry-log.ts';
import type { HardStateFile } from '../../storage/log/hard-state.ts';
import { membershipAfter } from '../../storage/log/log-repair.ts';
import type { Forwarded, FormState, Transport } from '../../transport/types.ts';
import { Consensus } from './consensus.ts';
import type {
  ConsensusEvents,
  ConsensusPort,
  ConsensusStart,
  ConsensusStatus,
  RecoveredConsensus,
} from './consensus-port.ts';
import { Failover } from './failover.ts';
import { PeerList } from './peer-list.ts';
import { Persister } from './persister.ts';
import type { ConsensusStorage, FlushedState } from '../storage.ts';
import type { ReplicaTimes } from '../times.ts';

/** A removed member stays connected for this many heartbeats, so that earlier messages still reach it. */
const farewellHeartbeats = 3;

export interface LocalConsensusOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly transport: Transport;
  readonly storage: ConsensusStorage;
  readonly times: ReplicaTimes;
  /** Memory for recent entries. Older ones are read from disk. */
  readonly logCacheBytes: number;
  /** See RaftConfig, also for the default. */
  readonly newFollowerEntriesMax?: number;
  /** Feature levels that this build supports. */
  readonly levels: LevelRange;
}

interface Opened {
  readonly log: EntryLog;
  readonly hardState: HardStateFile;
  readonly endRepair: () => Promise<void>;
}

/** The initial state of the Raft core. */
interface Found {
  readonly boot: number;
  readonly initial: RaftInitial;
}

interface Running {
  readonly core: RaftCore;
  readonly consensus: Consensus;
  readonly persister: Persister;
  readonly failover: Failover;
}

const compactionStepEntries = 4_096;

/** The consensus side on the thread of the caller. */
export class LocalConsensus implements ConsensusPort {
  readonly #options: LocalConsensusOptions;
  #events: ConsensusEvents | undefined;
  #formState: FormState | undefined;
  #opened: Opened | undefined;
  /** Cleared at the start: it references every log entry, which would keep compacted ones in memory. */
  #found: Found | undefined;
  /** Set by `recover`. */
  #memberId: MemberId = '';
  #running: Running | undefined;
  #isHalted = false;
  #settled = false;

  constructor(options: LocalConsensusOptions) {
    this.#options = options;
  }

  attach(events: ConsensusEvents): void {
    assert(this.#events === undefined, 'consensus side attached twice');
    this.#events = events;
  }

  listen(): Promise<number> {
    const events = this.#attached;
    return this.#options.transport.start({
      onBatch: (from, messages, forwarded) => {
        if (messages.length > 0) this.#running?.consensus.receive(messages);
        if (forwarded.length > 0) events.onForwarded(from, this.#options.transport.bootOf(from), forwarded);
      },
      onConnected: (peer) => {
        this.#running?.consensus.started(peer, this.#options.transport.bootOf(peer));
        this.#running?.failover.connected(peer);
        events.onConnected(peer);
      },
      onUnreachable: (peer, reason) => {
        this.#running?.consensus.unreachable(peer);
        events.onUnreachable(peer, reason);
      },
      onStreamEnded: (peer) => this.#running?.failover.streamEnded(peer),
      onRemoved: (by, text) => events.onRemoved(by, text),
      onSnapshot: (incoming) => events.onSnapshot(incoming),
      acknowledged: (peer) => this.#running?.core.acknowledgedBy(peer) ?? 0,
      onForm: () => must(this.#formState, 'bootstrap state of a listening member'),
    });
  }

  setFormState(state: FormState): void {
    this.#formState = state;
  }

  requestBootstrapState(address: string, own: FormState, timeoutMs: number): Promise<FormState> {
    return this.#options.transport.form(address, own, timeoutMs);
  }

  create(membership: MembershipRecord): Promise<void> {
    return this.#options.storage.create(membership);
  }

  readAhead(): Promise<void> {
    return this.#options.storage.readAhead();
  }

  async recover(memberId: MemberId, state: FlushedState): Promise<RecoveredConsensus> {
    const { storage } = this.#options;
    this.#memberId = memberId;
    const { log, recovered, corruption, endRepair } = await storage.openLog({
      state,
      mayRepair: ({ voters }) => voters.some(({ id }) => id !== memberId),
      onFailure: (error) => this.#fatal(error),
    });
    // Checked before anything else is read.
    for (const { data } of recovered.entries.filter(hasData)) {
      if (isFeatureLevelData(data)) checkFeatureLevel(data, this.#options.levels.max);
    }
    const { torn, repaired, base } = recovered;
    const lastIndex = base.index + recovered.entries.length;
    const isLost = state.isLost || state.index < base.index || (corruption !== undefined && state.index > lastIndex);
    if (!isLost) checkTogether(state, recovered);
    const entries = await loadUnapplied(log, recovered, isLost ? base.index : state.index);
    const hardState = await storage.openHardState();
    const lastTerm = recovered.entries.at(-1)?.term ?? recovered.base.term;
    const { term, vote, boot } = hardState.current;
    // A term is synced before its first entry is appended. So if the log is ahead of the hard state, a record is lost.
    if (lastTerm > term) {
      throw new StorageError('damaged', 'hard-state', `says term ${term}, the log holds an entry of term ${lastTerm}`);
    }
    await hardState.write({ term, vote, boot: boot + 1 });
    const initial: RaftInitial = {
      hardState: { term, vote },
      base,
      membership: recovered.membership,
      entries,
      commit: Math.min(Math.max(recovered.commit, state.index), lastIndex),
      applied: isLost ? base.index : state.index,
      mayVote: corruption === undefined,
    };
    this.#opened = { log, hardState, endRepair };
    this.#found = { boot: boot + 1, initial };
    return {
      boot: boot + 1,
      membership: membershipAfter(recovered.membership, entries),
      entries: entries.length,
      baseIndex: base.index,
      appliedIndex: initial.applied,
      commit: initial.commit,
      lastIndex,
      torn,
      repaired,
      corruption,
    };
  }

  start({ identity, addresses, sponsors }: ConsensusStart): void {
    const { clock, times, transport } = this.#options;
    const opened = must(this.#opened, 'log and hard state of a member that starts');
    const events = this.#attached;
    const core = this.#makeCore(must(this.#found, 'log of a member that starts'));
    this.#found = undefined;
    const peers = new PeerList({
      memberId: identity.memberId,
      membership: core.membership,
      configured: addresses,
      sponsors,
      clock,
      farewellMs: farewellHeartbeats * times.heartbeatTicks * times.tickMs,
      setPeers: (list, removedIds) => transport.setPeers(list, removedIds),
    });
    const consensus = new Consensus({
      core,
      transport,
      clock,
      tickMs: times.tickMs,
      heartbeatTicks: times.heartbeatTicks,
      electionTicksMax: times.electionTicksMax,
      stallMs: times.stallMs,
      logCacheBytes: this.#options.logCacheBytes,
      readEntries: (request) => this.#readEntries(opened.log, request),
      listener: {
        onTurn: (turn) => events.onTurn(turn),
        onTick: (stalled) => events.onTick(stalled),
        onStateReplaced: (base) => events.onStateReplaced(base),
        onMembership: (news) => peers.changed(news),
        onLate: (kind, ms) => events.onLate(kind, ms),
        onFatal: (error) => events.onFatal(error),
      },
    });
    const persister = new Persister({
      log: opened.log,
      hardState: opened.hardState,
      activateSnapshot: (base) => {
        consensus.takeOffered(base);
        return events.activateSnapshot(base);
      },
      onSnapshotDurable: (base) => events.onSnapshotDurable(base),
      onDurable: (sequence) => consensus.reportDurable(sequence),
      onFailure: (error) => this.#fatal(error),
    });
    this.#running = { core, consensus, persister, failover: this.#makeFailover(core, consensus) };
    transport.setIdentity(identity, peers.atStart);
    consensus.start(persister);
  }

  async endRepair(): Promise<void> {
    await must(this.#opened, 'Raft log after repair').endRepair();
    this.#running?.consensus.endRepair();
  }

  propose(id: number, data: Uint8Array): void {
    this.#running?.consensus.propose(id, data);
  }

  readIndex(context: ReadContext): void {
    this.#running?.consensus.readIndex(context);
  }

  reportApplied(index: number): void {
    this.#running?.consensus.reportApplied(index);
  }

  setEligible(eligible: boolean): void {
    this.#running?.consensus.setEligible(eligible);
  }

  async changeMembership(
    changes: readonly MembershipChange[],
    options: ChangeOptions,
  ): Promise<MembershipChangeResult> {
    const { consensus } = must(this.#running, 'Raft core for an operation');
    return consensus.changeMembership(changes, options);
  }

  async transferLeadership(to: MemberId): Promise<TransferResult> {
    return must(this.#running, 'Raft core for an operation').consensus.transferLeadership(to);
  }

  raiseLevel(present: number): void {
    const { clock, levels, times, transport } = this.#options;
    if (this.#running === undefined) return;
    const { core, consensus } = this.#running;
    if (core.role !== 'leader') return;
    const peers = new Map(transport.status().map((peer) => [peer.memberId, peer]));
    const sinceMs = clock.monotonicMs() - times.electionTimeoutMs;
    const ranges = [levels];
    for (const { id } of membersOf(core.membership)) {
      if (id === this.#memberId) continue;
      const peer = peers.get(id);
      // The levels of a disconnected member do not count, since it may return with another version.
      if (peer?.connected !== true || peer.levels === undefined || (peer.lastHeardMs ?? 0) < sinceMs) return;
      ranges.push(peer.levels);
    }
    const level = commonLevel(ranges);
    if (level !== undefined && level > present) consensus.proposeLevel(level);
  }

  async membershipAt(index: number): Promise<Membership | undefined> {
    return this.#running?.core.membershipAt(index);
  }

  forward(to: MemberId, boot: number, forwarded: readonly Forwarded[]): boolean {
    const { transport } = this.#options;
    if (boot !== 0 && transport.bootOf(to) !== boot) return false;
    return transport.send(to, [], forwarded);
  }

  sendSnapshot(to: MemberId, term: number, base: LogBase, body: AsyncIterable<Uint8Array>): Promise<number> {
    return this.#options.transport.sendSnapshot(to, term, base, body);
  }

  reportSnapshot(peer: MemberId, result: { ok: true; index: number } | { ok: false }): void {
    this.#running?.consensus.reportSnapshot(peer, result);
  }

  async offerSnapshot(message: SnapshotMessage): Promise<boolean> {
    return must(this.#running, 'Raft core for a snapshot').consensus.offerSnapshot(message);
  }

  async compactable(share: number, upto: number): Promise<LogBase | undefined> {
    const { core } = must(this.#running, 'Raft core during compaction');
    const index = compactableIndex(core, share, upto);
    if (index === 0) return undefined;
    return { index, ...must(core.prefixAt(index), 'prefix at the compaction index') };
  }

  async compact(base: LogBase): Promise<void> {
    const { log } = must(this.#opened, 'Raft log during compaction');
    const { core, consensus } = must(this.#running, 'Raft core during compaction');
    const membership = core.membershipAt(base.index);
    // Meanwhile a snapshot has restarted the log after this index.
    if (membership === undefined) return;
    await log.compact(base, membership);
    consensus.compact(base.index);
  }

  /**
   * When a new entry replaces an old one, the core's index decreases at once, and the log's when it is written. The
   * lower one is right.
   */
  get durableIndex(): number {
    const { log } = must(this.#opened, 'log of a member');
    if (this.#settled) return log.durableIndex;
    return Math.min(log.durableIndex, this.#running?.core.durableIndex ?? 0);
  }

  get keptBytes(): number {
    return this.#opened?.log.keptBytes ?? 0;
  }

  status(): ConsensusStatus {
    return {
      core: this.#running?.core.status(),
      logBytes: this.keptBytes,
      peers: this.#options.transport.status(),
    };
  }

  get isRunning(): boolean {
    return this.#running !== undefined && !this.#isHalted;
  }

  halt(): void {
    this.#isHalted = true;
    this.#running?.failover.stop();
    this.#running?.consensus.stop();
  }

  async settle(): Promise<void> {
    this.halt();
    await this.#running?.persister.idle();
    // The core gets no more reports, and no entry that could replace another one is waiting.
    this.#settled = true;
  }

  async close(): Promise<void> {
    const opened = this.#opened;
    if (opened === undefined) return;
    const closed = await Promise.allSettled([opened.log.close(), opened.hardState.close()]);
    for (const result of closed) if (result.status === 'rejected') throw result.reason;
  }

  stop(graceMs: number): Promise<void> {
    return this.#options.transport.stop(graceMs);
  }

  get #attached(): ConsensusEvents {
    return must(this.#events, 'event receiver set by attach()');
  }

  /** The state covers these entries, so a corrupt frame need not stop the leader. */
  async #readEntries(log: EntryLog, { peer, first, last }: EntryRequest): Promise<readonly Entry[]> {
    try {
      return await log.read(first, last);
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      this.#attached.onLogUnreadable(peer, error.message);
      return [];
    }
  }

  #makeFailover(core: RaftCore, consensus: Consensus): Failover {
    const { clock, random, transport } = this.#options;
    return new Failover({
      memberId: this.#memberId,
      clock,
      random,
      probe: (peer) => transport.probe(peer),
      isConnected: (peer) => transport.status().some((one) => one.memberId === peer && one.connected),
      leader: () => core.leader,
      voters: () => core.membership.voters.map(({ id }) => id),
      suspect: (campaigns) => consensus.suspectLeader(campaigns),
      retry: () => consensus.retrySuspicion(),
      isCandidate: () => core.role === 'candidate',
      onSuspected: (leader) => this.#attached.onSuspected(leader, core.term),
      onFatal: (error) => this.#fatal(error),
    });
  }

  #makeCore({ boot, initial }: Found): RaftCore {
    const { newFollowerEntriesMax = raftDefaults.newFollowerEntriesMax, levels, random, times } = this.#options;
    return new RaftCore(
      {
        ...raftDefaults,
        newFollowerEntriesMax,
        levels,
        id: this.#memberId,
        boot,
        random,
        heartbeatTicks: times.heartbeatTicks,
        electionTicksMin: times.electionTicksMin,
        electionTicksMax: times.electionTicksMax,
      },
      initial,
    );
  }

  #fatal(error: unknown): void {
    this.halt();
    this.#attached.onFatal(error);
  }
}

/** Returns the recovered entries, with the data of those after `applied`. */
async function loadUnapplied(log: EntryLog, { base, entries }: RecoveredLog, applied: number): Promise<Entry[]> {
  const loaded = entries.slice(0, applied - base.index);
  while (loaded.length < entries.length) {
    const read = await log.read(base.index + loaded.length + 1, base.index + entries.length);
    assert(read.length > 0, 'the log was compacted during recovery');
    for (const entry of read) loaded.push(entry);
  }
  return loaded;
}

function checkTogether(state: FlushedState, recovered: RecoveredLog): void {
  const { base, entries } = recovered;
  const lastIndex = base.index + entries.length;
  assert(state.index <= lastIndex, () => `state is at ${state.index}, the log ends at ${lastIndex}`);
  if (state.index === 0) return;
  const hash = state.index === base.index ? base.hash : entries[state.index - base.index - 1]?.hash;
  if (hash === state.prefixHash) return;
  const found = hash ?? 'none';
  const problem = `was flushed at index ${state.index} with prefix hash ${state.prefixHash}, the log has ${found}`;
  throw new StorageError('damaged', 'state', problem);
}

/**
 * Returns the greatest index up to `upto` that leaves at least `share` (0 to 1) of the retained bytes after it; 0 if
 * there is none.
 */
function compactableIndex(core: RaftCore, share: number, upto: number): number {
  const { base, lastIndex, keptBytes } = core.status();
  const leave = keptBytes * share;
  let left = keptBytes;
  let result = 0;
  const end = Math.min(upto, lastIndex) + 1;
  // In steps, so that a large log is not copied as a whole when the search ends early.
  for (let from = base.index + 1; from < end; from += compactionStepEntries) {
    for (const entry of core.entriesBetween(from, Math.min(from + compactionStepEntries, end))) {
      left -= dataBytesOf(entry);
      if (left < leave) return result;
      result = entry.index;
    }
  }
  return result;
}
