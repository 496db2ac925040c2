import type { Caller, RegistryApi } from '../../../../src/registry/api/types.ts';
import { must } from '../../../../src/base/assert.ts';
import type { LevelRange } from '../../../../src/domain/feature-levels.ts';
import type { MemberId, Message, ReadContext } from '../../../../src/core/raft/types.ts';
import type { ConsensusEvents, ConsensusPort } from '../../../../src/core/replica/consensus/consensus-port.ts';
import type { ConsensusTurn } from '../../../../src/core/replica/consensus/consensus-turn.ts';
import type { ReplicaStorage } from '../../../../src/core/replica/storage.ts';
import { decodeBatch } from '../../../../src/core/state-machine/codecs/command-codec.ts';
import type { AppliedEntry } from '../../../../src/core/state-machine/interfaces.ts';
import { RegistryState } from '../../../../src/core/state-machine/registry-state.ts';
import type { ApplyOutcome, StateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { HardStateRecord } from '../../../../src/core/storage/log/hard-state.ts';
import { MemoryTransport, type MemoryTransportOptions } from '../../fakes/memory-transport.ts';
import type { Forwarded } from '../../../../src/core/transport/types.ts';
import type { WatchSink } from '../../../../src/core/watch/types.ts';
import { isMembershipEntry } from '../checkers/membership-entry.ts';
import type { SimEvent } from '../types.ts';
import type { CrashPoint } from './crash-points.ts';
import {
  allMissing,
  findMissing,
  missingKeyOf,
  missingTableName,
} from '../../../../src/core/state-machine/tables/missing-table.ts';

/** Receives the events of one member process, and ignores them once it has ended. */
export interface ProcessTap {
  readonly member: MemberId;
  readonly life: number;
  readonly isOver: boolean;
  /** Whether to report a wrong state hash. */
  readonly isOdd: boolean;
  readonly nowMs: number;
  tell(event: SimEvent): void;
  /** The process may be dead when this returns. */
  hit(point: CrashPoint): void;
}

const pointOfMessage: { readonly [Kind in Message['kind']]?: CrashPoint } = {
  append: 'beforeLeaderSend',
  heartbeat: 'beforeLeaderSend',
  'append-reply': 'beforeFollowerReply',
  'vote-request': 'beforeVoteRequest',
};

/** A transport that reports each outgoing message. */
export class ObservedTransport extends MemoryTransport {
  readonly #tap: ProcessTap;

  constructor(options: MemoryTransportOptions, tap: ProcessTap) {
    super(options);
    this.#tap = tap;
  }

  override send(to: MemberId, messages: readonly Message[], forwarded: readonly Forwarded[]): boolean {
    const tap = this.#tap;
    for (const message of messages) {
      const point = pointOfMessage[message.kind];
      if (point !== undefined) tap.hit(point);
      if (message.kind !== 'append' || message.entries.length === 0) continue;
      tap.hit('beforeEntriesSend');
      // The sender appended the entry to its own log in this turn.
      if (message.entries.some(({ data }) => isMembershipEntry(data))) tap.hit('afterConfAppend');
    }
    if (tap.isOver) return false;
    const taken = super.send(to, messages, forwarded);
    if (taken) for (const message of messages) tap.tell({ kind: 'sent', from: tap.member, message });
    return taken;
  }
}

/** A state machine that reports each applied entry. */
export class ObservedState extends RegistryState {
  readonly #tap: ProcessTap;
  #isHonest = false;
  #loaded: SimEvent | undefined;

  constructor(limits: StateMachineLimits | undefined, tap: ProcessTap, levels: LevelRange) {
    super(limits, levels);
    this.#tap = tap;
  }

  override apply(entry: AppliedEntry): ApplyOutcome {
    this.#tellLoaded();
    this.#tap.hit('midApplyBatch');
    const outcome = super.apply(entry);
    const { member, life } = this.#tap;
    const { results, events } = outcome;
    const { revision } = this.position;
    const { index, term, data } = entry;
    const hash = super.stateHash();
    const table = this.table(missingTableName);
    const missing = Array.from(allMissing(table), (name) => {
      const { incarnation, state } = must(findMissing(table, name), 'status of a missing instance');
      return `${missingKeyOf(name)} ${incarnation} ${state}`;
    });
    this.#tap.tell({ kind: 'applied', member, life, index, term, revision, hash, data, results, events, missing });
    this.#tap.hit('afterApplyBeforeReply');
    return outcome;
  }

  override changes(...args: Parameters<RegistryState['changes']>): ReturnType<RegistryState['changes']> {
    this.#tellLoaded();
    this.#tap.hit('beforeWatchCatchup');
    return super.changes(...args);
  }

  override finishLoad(): { readonly stateHash: string } {
    const loaded = this.#honestly(() => super.finishLoad());
    const { index, revision } = this.position;
    const { member, life } = this.#tap;
    this.#loaded = { kind: 'loaded', member, life, index, revision, hash: loaded.stateHash };
    return loaded;
  }

  /** Reports a load only on first use, because the loader may find the state corrupt and discard it. */
  #tellLoaded(): void {
    const loaded = this.#loaded;
    if (loaded === undefined) return;
    this.#loaded = undefined;
    this.#tap.tell(loaded);
  }

  override stateHash(): string {
    if (!this.#isHonest) this.#tellLoaded();
    const hash = super.stateHash();
    return this.#tap.isOdd && !this.#isHonest ? `f0f0${hash.slice(4)}` : hash;
  }

  override freeze(): ReturnType<RegistryState['freeze']> {
    this.#tellLoaded();
    this.#tap.hit('beforeFlush');
    return this.#honestly(() => super.freeze());
  }

  /** Runs `work` with the true hash. Only reported hashes are falsified, not stored or loaded ones. */
  #honestly<T>(work: () => T): T {
    this.#isHonest = true;
    try {
      return work();
    } finally {
      this.#isHonest = false;
    }
  }

  override releaseFrozen(): void {
    super.releaseFrozen();
    this.#tap.hit('afterFlush');
  }
}

/** Wraps the storage to report what is recovered at startup. */
export function observeStorage(storage: ReplicaStorage, tap: ProcessTap): ReplicaStorage {
  const { member, life } = tap;
  let found: Awaited<ReturnType<ReplicaStorage['openLog']>> | undefined;
  const tell = ({ term, vote, boot }: HardStateRecord): void => {
    const { corruption, recovered } = must(found, 'the log is opened before the hard state');
    const [baseIndex, isDamaged] = [recovered.base.index, corruption !== undefined];
    tap.tell({ kind: 'recovered', member, life, term, vote, boot, baseIndex, entries: recovered.entries, isDamaged });
  };
  return {
    identity: storage.identity,
    create: (membership) => storage.create(membership),
    fence: storage.fence,
    replaces: storage.replaces,
    awaitedMembers: storage.awaitedMembers,
    openState: (damaged) => storage.openState(damaged),
    rebuildState: (stored) => storage.rebuildState(stored),
    space: storage.space,
    readAhead: () => storage.readAhead(),
    openLog: async (opening) => {
      found = await storage.openLog(opening);
      return found;
    },
    openHardState: async () => {
      const file = await storage.openHardState();
      tell(file.current);
      // Recovery has finished its own reads, so later ones are for peers.
      const { log } = must(found, 'the log');
      const read = log.read.bind(log);
      log.read = (first, last) => {
        tap.tell({ kind: 'note', text: 'an old entry is read from disk' });
        return read(first, last);
      };
      return file;
    },
  };
}

/** Reports each turn of the consensus side, on its own thread, and triggers its crash points. */
export function observeConsensus(port: ConsensusPort, tap: ProcessTap): ConsensusPort {
  const asked = new Map<string, number>();
  const attach = port.attach.bind(port);
  port.attach = (events: ConsensusEvents): void =>
    attach({
      ...events,
      onTurn: (turn) => {
        tellTurn(turn, tap, asked);
        if (!tap.isOver) events.onTurn(turn);
      },
      activateSnapshot: (base) => {
        tap.hit('beforeSnapshotInstall');
        return events.activateSnapshot(base);
      },
      onStateReplaced: (base) => {
        tap.hit('midSnapshotInstall');
        events.onStateReplaced(base);
      },
    });
  const propose = port.propose.bind(port);
  port.propose = (id: number, data: Uint8Array): void => {
    if (decodeBatch(data).commands.some(({ command }) => command.body.kind === 'expire-lease'))
      tap.hit('beforeLeaseExpirePropose');
    if (!tap.isOver) propose(id, data);
  };
  const readIndex = port.readIndex.bind(port);
  port.readIndex = (context: ReadContext): void => {
    asked.set(`${context.boot} ${context.counter}`, tap.nowMs);
    readIndex(context);
  };
  return port;
}

function tellTurn(turn: ConsensusTurn, tap: ProcessTap, asked: Map<string, number>): void {
  const { member, life } = tap;
  const { softState } = turn;
  if (softState !== undefined) {
    if (softState.role === 'leader' && !softState.ownTermCommitted) tap.hit('afterLeaderElectedBeforeNoop');
    const { term, role, leader, ownTermCommitted } = softState;
    tap.tell({ kind: 'role', member, life, term, role, leader, ownTermCommitted });
  }
  for (const entry of turn.committed) tap.tell({ kind: 'committed', member, life, entry });
  if (turn.committed.length > 0) tap.hit('beforeApplyBatch');
  if (turn.committed.some(({ data }) => isMembershipEntry(data))) tap.hit('beforeConfApply');
  for (const { context, index } of turn.confirmedReads) {
    const key = `${context.boot} ${context.counter}`;
    const requestedMs = asked.get(key);
    asked.delete(key);
    if (context.member === member && requestedMs !== undefined) {
      tap.hit('beforeReadIndexReply');
      tap.tell({ kind: 'read-confirmed', member, requestedMs, index });
    }
  }
  for (const { boot, counter } of turn.abortedReads) asked.delete(`${boot} ${counter}`);
}

/** Wraps the registry to trigger a crash point for each watch batch. */
export function watchedRegistry(registry: RegistryApi, tap: ProcessTap): RegistryApi {
  const openWatch = registry.openWatch.bind(registry);
  registry.openWatch = (sink: WatchSink, caller: Caller) =>
    openWatch(
      {
        send: (response) => {
          tap.hit('beforeWatchSend');
          return !tap.isOver && sink.send(response);
        },
      },
      caller,
    );
  return registry;
}
