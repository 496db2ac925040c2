import { RollcallError } from '../../../domain/errors.ts';
import type { ConfirmedRead, MemberId, ReadContext } from '../../raft/types.ts';
import { TickDeadlines } from '../tick-deadlines.ts';

/** Limit on pending barriers and revision waits. Further ones are rejected as OVERLOADED. */
const waitersMax = 65_536;
/** Limit on read rounds in flight, not counting a piggybacked one. Later barriers share the next round. */
const contextsInFlightMax = 4;

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: RollcallError) => void;
  readonly late: () => RollcallError;
  settled: boolean;
}

export interface ReadBarriersOptions {
  readonly memberId: MemberId;
  readonly boot: number;
  readonly timeoutTicks: number;
  readonly revisionTimeoutTicks: number;
  readonly readIndex: (context: ReadContext) => void;
}

/**
 * Linearizable reads (Raft thesis, section 6.4), and waits for a revision. All barriers of one turn share a read round,
 * and never join one that has already started. Piggybacked barriers start no round: the leader's next
 * heartbeat confirms them.
 */
export class ReadBarriers {
  readonly #options: ReadBarriersOptions;
  readonly #deadlines: TickDeadlines<Waiter>;
  readonly #revisionDeadlines: TickDeadlines<Waiter>;
  #waiting: Waiter[] = [];
  #piggybacked: Waiter[] = [];
  /** The counter of the piggybacked round in flight; 0 if none. */
  #piggybackedCounter = 0;
  /** Barriers of aborted rounds. They wait for the next tick, since without a leader every round aborts at once. */
  #aborted: Waiter[] = [];
  readonly #inFlight = new Map<number, Waiter[]>();
  #byIndex: { readonly index: number; readonly waiters: readonly Waiter[] }[] = [];
  #byRevision: { readonly revision: number; readonly waiter: Waiter }[] = [];
  #counter = 0;
  #open = 0;
  #nowTick = 0;
  #applied = 0;
  #revision = 0;

  constructor(options: ReadBarriersOptions) {
    this.#options = options;
    this.#deadlines = new TickDeadlines(options.timeoutTicks);
    this.#revisionDeadlines = new TickDeadlines(options.revisionTimeoutTicks);
  }

  /** Resolves once everything acknowledged before the call is applied here. Rejects with NO_LEADER at the deadline. */
  barrier(): Promise<void> {
    return this.#wait(this.#deadlines, lateBarrier, (waiter) => this.#waiting.push(waiter));
  }

  /** Like `barrier`, but piggybacks on the next heartbeat, so it may take one heartbeat longer. */
  piggybackedBarrier(): Promise<void> {
    return this.#wait(this.#deadlines, lateBarrier, (waiter) => this.#piggybacked.push(waiter));
  }

  /** Resolves once `revision` is applied here. Rejects with MEMBER_BEHIND at the deadline. */
  revision(revision: number): Promise<void> {
    if (revision <= this.#revision) return Promise.resolve();
    const late = (): RollcallError =>
      new RollcallError('MEMBER_BEHIND', `this member is at revision ${this.#revision}, asked for ${revision}`, {
        retryAfterMs: 100,
        facts: { revision: String(this.#revision) },
      });
    return this.#wait(this.#revisionDeadlines, late, (waiter) => this.#byRevision.push({ revision, waiter }));
  }

  /** Starts rounds for waiting barriers. Called once a turn. */
  dispatch(): void {
    const inFlight = this.#inFlight.size - (this.#inFlight.has(this.#piggybackedCounter) ? 1 : 0);
    if (this.#waiting.length > 0 && inFlight < contextsInFlightMax) {
      // The piggybacked barriers join this round.
      this.#request([...this.#waiting.splice(0), ...this.#piggybacked.splice(0)], false);
    }
    if (this.#piggybacked.length > 0 && !this.#inFlight.has(this.#piggybackedCounter))
      this.#request(this.#piggybacked.splice(0), true);
  }

  confirmed(read: ConfirmedRead): void {
    const waiters = this.#inFlight.get(read.context.counter);
    if (waiters === undefined) return;
    this.#inFlight.delete(read.context.counter);
    if (read.index <= this.#applied) this.#release(waiters);
    else this.#byIndex.push({ index: read.index, waiters });
  }

  /**
   * Handles a round that was aborted because there is no leader or it changed. Its barriers retry at the next tick,
   * until their deadline.
   */
  aborted(context: ReadContext): void {
    const waiters = this.#inFlight.get(context.counter);
    if (waiters === undefined) return;
    this.#inFlight.delete(context.counter);
    for (const waiter of waiters) this.#aborted.push(waiter);
  }

  /** Aborts all rounds in flight. `dispatch` starts new ones for their barriers. */
  restart(): void {
    for (const waiters of this.#inFlight.values()) for (const waiter of waiters) this.#waiting.push(waiter);
    this.#inFlight.clear();
  }

  applied(index: number, revision: number): void {
    this.#applied = index;
    this.#revision = revision;
    if (this.#byIndex.some((item) => item.index <= index)) {
      for (const item of this.#byIndex) if (item.index <= index) this.#release(item.waiters);
      this.#byIndex = this.#byIndex.filter((item) => item.index > index);
    }
    if (this.#byRevision.length > 0) {
      for (const item of this.#byRevision) if (item.revision <= revision) this.#release([item.waiter]);
      this.#byRevision = this.#byRevision.filter((item) => !item.waiter.settled);
    }
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    const late = this.#deadlines.due(nowTick);
    this.#fail(late);
    // Reads may continue while no entries are applied.
    if (late.length > 0) this.#byIndex = this.#byIndex.filter((item) => item.waiters.some(({ settled }) => !settled));
    const behind = this.#revisionDeadlines.due(nowTick);
    this.#fail(behind);
    if (behind.length > 0) this.#byRevision = this.#byRevision.filter((item) => !item.waiter.settled);
    // A round whose response is lost must not block later ones.
    for (const [counter, waiters] of this.#inFlight) {
      if (waiters.every((waiter) => waiter.settled)) this.#inFlight.delete(counter);
    }
    for (const waiter of this.#aborted.splice(0)) this.#waiting.push(waiter);
    this.dispatch();
  }

  /** Rejects everything with this error, because the member stops or is fenced. */
  failAll(error: RollcallError): void {
    const all = [
      ...this.#waiting.splice(0),
      ...this.#piggybacked.splice(0),
      ...this.#aborted.splice(0),
      ...[...this.#inFlight.values()].flat(),
      ...this.#byIndex.flatMap((item) => item.waiters),
      ...this.#byRevision.map((item) => item.waiter),
    ];
    this.#inFlight.clear();
    this.#byIndex = [];
    this.#byRevision = [];
    for (const waiter of all) this.#settle(waiter, () => waiter.reject(error));
  }

  #request(requesting: readonly Waiter[], piggybacked: boolean): void {
    const waiters = requesting.filter((waiter) => !waiter.settled);
    if (waiters.length === 0) return;
    const counter = ++this.#counter;
    if (piggybacked) this.#piggybackedCounter = counter;
    this.#inFlight.set(counter, waiters);
    const { memberId: member, boot, readIndex } = this.#options;
    readIndex({ member, boot, counter, ...(piggybacked ? { piggybacked } : {}) });
  }

  #wait(deadlines: TickDeadlines<Waiter>, late: () => RollcallError, add: (waiter: Waiter) => void): Promise<void> {
    if (this.#open >= waitersMax) {
      return Promise.reject(new RollcallError('OVERLOADED', 'too many pending reads', { retryAfterMs: 50 }));
    }
    return new Promise((resolve, reject) => {
      const waiter: Waiter = { resolve, reject, late, settled: false };
      this.#open++;
      add(waiter);
      deadlines.add(waiter, this.#nowTick);
    });
  }

  #release(waiters: readonly Waiter[]): void {
    for (const waiter of waiters) this.#settle(waiter, waiter.resolve);
  }

  #fail(waiters: readonly Waiter[]): void {
    for (const waiter of waiters) this.#settle(waiter, () => waiter.reject(waiter.late()));
  }

  #settle(waiter: Waiter, finish: () => void): void {
    if (waiter.settled) return;
    waiter.settled = true;
    this.#open--;
    finish();
  }
}

function lateBarrier(): RollcallError {
  return new RollcallError('NO_LEADER', 'no leader confirmed the read in time; try another member or read stale', {
    retryAfterMs: 200,
  });
}
