import type { Clock } from '../../../base/clock.ts';
import { RollcallError, StorageError } from '../../../domain/errors.ts';
import type { LogBase, MemberId } from '../../raft/types.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import { type BackupHeader, encodeBackup } from '../../storage/snapshots/backup-file.ts';
import { isDiskFullError } from '../../storage/disk/disk-space.ts';
import { withChanges } from '../../storage/snapshots/snapshot-overlay.ts';
import { encodeSnapshot } from '../../storage/snapshots/snapshot-stream.ts';
import type { StateDirectory, StateSnapshot } from '../../storage/state/state-store.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import type { BackupPart } from '../types.ts';

/** Limit on concurrent backups. The store cannot remove old files while a backup is being read. */
const backupsMax = 2;
/**
 * Throttling, to leave CPU time for requests: after each part, a backup pauses for a multiple of the time spent reading
 * it. So it pauses longer on a busy machine.
 */
const restPerWork = { whileWritten: 20, otherwise: 1 };
const restMsMax = 500;
/** A flush may be stuck behind a compaction that waits for disk space. The backup then takes the changes from memory. */
const flushMsMax = 5_000;

export interface StateBackupsOptions {
  readonly clock: Clock;
  readonly clusterId: string;
  readonly memberId: MemberId;
  readonly consensus: Pick<ConsensusPort, 'membershipAt'>;
  readonly directory: StateDirectory;
  readonly state: () => Registry;
  /** Throws if this member must not serve requests. */
  readonly assertServing: () => void;
  /** Resolves once everything acknowledged before the call is applied here. */
  readonly barrier: () => Promise<void>;
  /** Writes as much as possible to the store. */
  readonly flush: () => Promise<void>;
  /** The last applied entry. */
  readonly applied: () => LogBase;
  readonly onFatal: (error: unknown) => void;
}

/** Streams backups from the store without blocking writes. A backup pins no log, and buffers only unflushed changes. */
export class StateBackups {
  readonly #options: StateBackupsOptions;
  #open = 0;

  constructor(options: StateBackupsOptions) {
    this.#options = options;
  }

  /**
   * Streams a backup with everything acknowledged before the call, reading on demand.
   *
   * @param version The Rollcall version.
   * @param isStale Save what this member has applied, without asking a leader.
   */
  async *read(version: string, isStale: boolean): AsyncGenerator<BackupPart, void, undefined> {
    if (this.#open >= backupsMax) {
      const message = `this member is making ${backupsMax} backups, the maximum; wait for one, or ask another member`;
      throw new RollcallError('OVERLOADED', message, { retryAfterMs: 10_000 });
    }
    this.#open += 1;
    try {
      if (!isStale) await this.#options.barrier();
      const snapshot = await this.#applied();
      try {
        yield* this.#parts(snapshot, version);
      } finally {
        await snapshot.close();
      }
    } catch (error) {
      throw this.#rejectionOf(error);
    } finally {
      this.#open -= 1;
    }
  }

  async *#parts(snapshot: StateSnapshot, version: string): AsyncGenerator<BackupPart, void, undefined> {
    const { assertServing, clock, clusterId, consensus, memberId, state } = this.#options;
    const { index: appliedIndex, revision } = snapshot.checkpoint;
    const membership = await consensus.membershipAt(appliedIndex);
    if (membership === undefined) throw unavailable(`the log no longer reaches back to index ${appliedIndex}`);
    const { featureLevel, storedBytes } = state();
    const timeMs = clock.wallMs();
    const head: BackupHeader = { clusterId, memberId, timeMs, version, featureLevel, appliedIndex, revision };
    let expectedBytes = storedBytes;
    let fromMs = clock.monotonicMs();
    let knownIndex = state().position.index;
    for await (const data of encodeBackup(head, encodeSnapshot(snapshot, membership))) {
      const { index } = state().position;
      const factor = index === knownIndex ? restPerWork.otherwise : restPerWork.whileWritten;
      const restMs = Math.min(restMsMax, factor * (clock.monotonicMs() - fromMs));
      knownIndex = index;
      if (expectedBytes === 0 && restMs > 0) await this.#rest(restMs);
      // Abort the backup if the member has been fenced or is stopping.
      assertServing();
      yield { expectedBytes, data };
      expectedBytes = 0;
      fromMs = clock.monotonicMs();
    }
  }

  /** The applied state. The store lacks part of it while the disk is full, or while the local log is not synced. */
  async #applied(): Promise<StateSnapshot> {
    const { applied, assertServing, clock, directory, flush, onFatal, state } = this.#options;
    await new Promise<void>((resolve, reject) => {
      let isLate = false;
      const timer = clock.setTimer(flushMsMax, () => {
        isLate = true;
        resolve();
      });
      flush()
        .finally(() => timer.cancel())
        .then(resolve, (error: Error) => (isLate ? onFatal(error) : reject(error)));
    });
    assertServing();
    const { index, revision, term } = state().position;
    if (index === 0) throw unavailable('this member has not applied any entry yet');
    if (directory.store.checkpoint.index >= index) return directory.store.openSnapshot();
    const checkpoint = { index, term, revision, prefixHash: applied().hash, stateHash: state().stateHash() };
    const changes = [...state().unflushed()];
    const stored = await directory.store.openSnapshot();
    return stored.checkpoint.index >= index ? stored : withChanges(stored, changes, checkpoint);
  }

  #rest(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#options.clock.setTimer(ms, resolve));
  }

  #rejectionOf(error: unknown): unknown {
    if (!(error instanceof StorageError)) return error;
    // LevelDB cannot be read between a failed write and its reopening, which needs free space.
    if (isDiskFullError(error)) {
      const message = `the data disk of member ${this.#options.memberId} is full; free space there, or use another member`;
      return new RollcallError('NOT_SERVING', message, { retryAfterMs: 1_000 });
    }
    // Not a failure of the disk: a snapshot of the leader has replaced the state, or the member stops.
    if (error.kind === 'refused') return unavailable('the state of this member was replaced meanwhile');
    this.#options.onFatal(error);
    return new RollcallError('INTERNAL', 'the member cannot read its state, and stops; use another');
  }
}

function unavailable(why: string): RollcallError {
  return new RollcallError('NOT_SERVING', `${why}; begin the backup again, or ask another member`, {
    retryAfterMs: 1_000,
  });
}
