import { assert, assertEqual, must } from '../../../base/assert.ts';
import { RollcallError, StorageError } from '../../../domain/errors.ts';
import type { LogBase, MemberId, SnapshotMessage, SoftState } from '../../raft/types.ts';
import { SnapshotStreamError } from '../../storage/snapshots/snapshot-decoder.ts';
import { encodeSnapshot, receiveSnapshot } from '../../storage/snapshots/snapshot-stream.ts';
import type { StagedState, StateDirectory } from '../../storage/state/state-store.ts';
import type { IncomingSnapshot } from '../../transport/types.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';

export interface SnapshotExchangeOptions {
  readonly memberId: MemberId;
  readonly boot: number;
  readonly consensus: ConsensusPort;
  /** As last reported by the consensus side. */
  readonly soft: () => SoftState;
  readonly directory: StateDirectory;
  /** Rejects if the disk has no space for a snapshot. */
  readonly awaitCapacity: () => Promise<void>;
  /** Flushes as much as possible, so that the snapshot is recent. */
  readonly flush: () => Promise<void>;
  /** Resolves once the member serves the state of this base. */
  readonly installed: (base: LogBase) => Promise<void>;
  readonly appliedIndex: () => number;
  /** Uses the snapshot instead of a lost state. False: no state is lost, or the snapshot does not fit. */
  readonly restore: (base: LogBase, staged: StagedState) => Promise<boolean>;
  readonly mayServe: () => boolean;
  readonly onSent: (peer: MemberId, base: LogBase, ms: number) => void;
  readonly onSendFailed: (peer: MemberId, error: unknown) => void;
  readonly onReceiving: (from: MemberId, base: LogBase) => void;
  readonly onFatal: (error: unknown) => void;
  readonly nowMs: () => number;
}

/** Sends the flushed state to members that need entries which the log no longer has, and receives such snapshots. */
export class SnapshotExchange {
  readonly #options: SnapshotExchangeOptions;
  readonly #sending = new Set<MemberId>();
  /** By receiver: its snapshot ends at `index`. Once it has reached `until`, it has caught up. */
  readonly #snapshotReceivers = new Map<MemberId, { readonly index: number; readonly until: number }>();
  #offered: { readonly base: LogBase; readonly staged: StagedState } | undefined;

  constructor(options: SnapshotExchangeOptions) {
    this.#options = options;
  }

  /**
   * The log must keep the entries after this index, since the receiver of a snapshot still needs them. Infinity if
   * there is none.
   */
  get neededFrom(): number {
    const { core } = this.#options.consensus.status();
    for (const [peer, { until }] of this.#snapshotReceivers) {
      const progress = core?.peers.find(({ id }) => id === peer);
      if (this.#sending.has(peer)) continue;
      if (progress?.recentlyActive !== true || progress.match >= until) this.#snapshotReceivers.delete(peer);
    }
    return Math.min(...[...this.#snapshotReceivers.values()].map(({ index }) => index));
  }

  /**
   * Always reports the outcome to the core by `reportSnapshot`. A member that has lost only its state may also request
   * a snapshot; the core then ignores the report.
   */
  send(peer: MemberId): void {
    if (this.#sending.has(peer)) return;
    this.#sending.add(peer);
    this.#send(peer).then(
      (index) => {
        this.#sending.delete(peer);
        this.#snapshotReceivers.set(peer, { index, until: this.#options.appliedIndex() });
        this.#options.consensus.reportSnapshot(peer, { ok: true, index });
      },
      (error: unknown) => {
        this.#sending.delete(peer);
        this.#snapshotReceivers.delete(peer);
        this.#endIfDiskFailed(error);
        this.#options.onSendFailed(peer, error);
        this.#options.consensus.reportSnapshot(peer, { ok: false });
      },
    );
  }

  /**
   * Receives a snapshot from a leader. Resolves with the index that this member has then reached. Rejects if the stream
   * breaks, and then changes nothing, or if the snapshot is not needed.
   */
  async receive(incoming: IncomingSnapshot): Promise<number> {
    const { memberId, boot, consensus } = this.#options;
    this.#options.onReceiving(incoming.from, incoming.snapshot);
    const received = await this.#orEnd(this.#store(incoming));
    const message: SnapshotMessage = {
      kind: 'snapshot',
      from: incoming.from,
      to: memberId,
      fromBoot: incoming.fromBoot,
      toBoot: boot,
      term: incoming.term,
      snapshot: incoming.snapshot,
      membership: received.membership,
    };
    assert(this.#offered === undefined, 'one snapshot is offered at a time');
    this.#offered = { base: incoming.snapshot, staged: received.staged };
    if (!(await consensus.offerSnapshot(message))) {
      this.#offered = undefined;
      const isTaken = await this.#orEnd(this.#options.restore(incoming.snapshot, received.staged));
      if (!isTaken) await this.#orEnd(received.staged.discard());
      return this.#options.appliedIndex();
    }
    await this.#options.installed(incoming.snapshot);
    return incoming.snapshot.index;
  }

  /** Returns the staged state of the offered snapshot, to activate it. */
  takeOffered(base: LogBase): StagedState {
    const offered = must(this.#offered, 'snapshot that was offered');
    assertEqual(base.index, offered.base.index, 'index of the snapshot to activate');
    assertEqual(base.hash, offered.base.hash, `prefix hash of the snapshot at ${base.index}`);
    this.#offered = undefined;
    return offered.staged;
  }

  #store(incoming: IncomingSnapshot): ReturnType<typeof receiveSnapshot> {
    return receiveSnapshot(this.#withCapacity(incoming.body), this.#options.directory, (head) => {
      const { mark } = head;
      const { index, term, hash } = incoming.snapshot;
      if (mark.index === index && mark.term === term && mark.prefixHash === hash) return;
      throw new SnapshotStreamError(0, `its header has index ${mark.index}, but the sender announced ${index}`);
    });
  }

  /** Checks free space before each chunk. A snapshot that fills the disk is aborted, and its space is freed. */
  async *#withCapacity(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of body) {
      await this.#options.awaitCapacity();
      yield chunk;
    }
  }

  /** Ends the member if its disk fails. Otherwise the leader would send the snapshot again and again. */
  async #orEnd<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      this.#endIfDiskFailed(error);
      throw error;
    }
  }

  /** 'refused' is not a disk failure: the store was closed because of a snapshot or a stop. */
  #endIfDiskFailed(error: unknown): void {
    if (error instanceof StorageError && error.kind !== 'refused') this.#options.onFatal(error);
  }

  async #send(peer: MemberId): Promise<number> {
    const { consensus, directory, soft } = this.#options;
    const startMs = this.#options.nowMs();
    if (!this.#options.mayServe()) {
      throw new RollcallError('MEMBER_FENCED', 'a fenced member sends no snapshots', { retryAfterMs: 1_000 });
    }
    const { term } = soft();
    await this.#options.flush();
    // A snapshot names the leader of its term. If another member sent one, the receiver would ignore the real leader.
    if (soft().role !== 'leader' || soft().term !== term) {
      throw new RollcallError('NOT_PROPOSED', `this member does not lead term ${term} any more`);
    }
    const snapshot = await directory.store.openSnapshot();
    try {
      const { checkpoint } = snapshot;
      const base: LogBase = { index: checkpoint.index, term: checkpoint.term, hash: checkpoint.prefixHash };
      const membership = await consensus.membershipAt(checkpoint.index);
      if (membership === undefined) {
        throw new RollcallError('NOT_PROPOSED', `the log no longer reaches back to index ${checkpoint.index}`);
      }
      this.#snapshotReceivers.set(peer, { index: checkpoint.index, until: checkpoint.index });
      const body = encodeSnapshot(snapshot, membership);
      await consensus.sendSnapshot(peer, term, base, body);
      this.#options.onSent(peer, base, this.#options.nowMs() - startMs);
      return base.index;
    } finally {
      await snapshot.close();
    }
  }
}
