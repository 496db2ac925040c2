import type { Access } from '../../registry/auth/access.ts';
import { checkCredential } from '../../registry/auth/current-credential.ts';
import type { Clock } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import { quotaKeyOf, type Quotas, type SharedQuota } from '../../domain/limits/shared-quota.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { ConsulRequest } from './request.ts';
import { type Hold, indexOf, type Subject, untilChanged } from './blocking.ts';
import { BadRequest } from './parameters.ts';

export interface BlockingQueriesOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly quotas: Quotas;
  readonly replica: Replica;
  /** Defaults to the value in `blockingQueryLimits`. */
  readonly waitingMax?: number;
}

export const blockingQueryLimits = {
  /** Blocking queries of a member. Each holds a connection. */
  waitingMax: 5_000,
  defaultWaitMs: 300_000,
  waitMsMax: 600_000,
  /** Below the default `LockDelay`, so that a lock holder learns of a partition before its lock can pass on. */
  leaderlessMsMax: 8_000,
};

/** The condition that must hold while a query waits. */
interface Conditions extends Pick<Subject, 'authorize'> {
  readonly needsLeader: boolean;
}

interface HeldQuery extends Conditions, Pick<ConsulRequest, 'caller'> {
  readonly end: AbortController;
}

const reviewEveryMs = 500;
const timedOut = new Error('the query has timed out');

/** Blocking queries, and the indexes of responses. */
export class BlockingQueries {
  readonly #options: BlockingQueriesOptions;
  readonly #quota: SharedQuota;
  readonly #held = new Set<HeldQuery>();
  #isReviewScheduled = false;
  /** The revision of the permissions at the last review. */
  #reviewedAt = -1;

  constructor(options: BlockingQueriesOptions) {
    this.#options = options;
    this.#quota = options.quotas.create(
      'consul_blocking_queries',
      options.waitingMax ?? blockingQueryLimits.waitingMax,
    );
  }

  /**
   * Waits for a change that the client does not know yet, and returns the index of the response. Checks permission and
   * freshness before, during and after the wait.
   */
  async until(request: ConsulRequest, subject: Subject): Promise<number> {
    const { access, replica } = this.#options;
    const { caller, parameters } = request;
    const { index, isStale } = parameters;
    if (parameters.has('stale') && parameters.has('consistent')) {
      throw new BadRequest('Cannot specify ?stale with ?consistent: choose one');
    }
    waitMsOf(request);
    const check = async (isUpToDate: boolean): Promise<void> => {
      const needsBarrier = !isStale && (!isUpToDate || parameters.has('consistent') || this.#isCutOff());
      if (needsBarrier) await replica.readBarrier();
      replica.assertServing();
      checkCredential(access, caller);
      subject.authorize();
    };
    // A query that is going to wait for the next change needs no read barrier first.
    await check(index > this.at(0) && index <= this.now() && replica.status().leader !== '');
    const hold: Hold = async (wait) => {
      await this.hold(request, { authorize: subject.authorize, needsLeader: !isStale }, wait);
      await check(true);
    };
    return untilChanged(subject, index, () => replica.state, hold);
  }

  /** Runs `wait` as a blocking query: see `Hold`. */
  async hold(
    request: ConsulRequest,
    conditions: Conditions,
    wait: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const { clock } = this.#options;
    const { caller, work } = request;
    const ms = waitMsOf(request);
    const end = new AbortController();
    const holding = this.#quota.acquire(quotaKeyOf(caller), () => end.abort(this.#overloaded()));
    if (holding === undefined) throw this.#overloaded();
    const query = { caller, end, ...conditions };
    const timeout = clock.setTimer(ms, () => end.abort(timedOut));
    const stop = work.onEnd((reason) => end.abort(reason));
    this.#held.add(query);
    this.#scheduleReview();
    try {
      await wait(end.signal);
    } catch (error) {
      if (error !== timedOut) throw error;
    } finally {
      this.#held.delete(query);
      holding.release();
      timeout.cancel();
      stop();
    }
  }

  /** The index of the current revision. */
  now(): number {
    return this.at(this.#options.replica.state.position.revision);
  }

  at(revision: number): number {
    return indexOf(revision, this.#options.replica.state);
  }

  /** The age also exposes a member that still believes in a leader. With slow ticks, an election may take longer. */
  #isCutOff(): boolean {
    const { replica } = this.#options;
    return replica.ageMs() >= Math.max(blockingQueryLimits.leaderlessMsMax, 2 * replica.electionTimeoutMs);
  }

  #scheduleReview(): void {
    if (this.#isReviewScheduled) return;
    this.#isReviewScheduled = true;
    this.#options.clock.setTimer(reviewEveryMs, () => this.#review(), { unref: true });
  }

  #review(): void {
    const { access, replica } = this.#options;
    this.#isReviewScheduled = false;
    if (this.#held.size === 0) return;
    this.#scheduleReview();
    const isCutOff = this.#isCutOff();
    const hasChanged = this.#reviewedAt !== access.revision;
    this.#reviewedAt = access.revision;
    for (const { authorize, caller, end, needsLeader } of this.#held) {
      try {
        replica.assertServing();
        if (hasChanged || access.expiryOf(caller) !== undefined) checkCredential(access, caller);
        if (hasChanged) authorize();
        if (isCutOff && needsLeader) throw noLeader();
      } catch (error) {
        end.abort(error);
      }
    }
  }

  #overloaded(): RollcallError {
    const limit = `this member has ${this.#quota.limit} waiting queries, the maximum`;
    const message = `${limit}, and no caller has more than this one; use another member`;
    return new RollcallError('OVERLOADED', message, { retryAfterMs: 1_000 });
  }
}

function waitMsOf({ parameters }: ConsulRequest): number {
  return parameters.waitMs(blockingQueryLimits.defaultWaitMs, blockingQueryLimits.waitMsMax);
}

/** Consul's clients look for the first three words. */
function noLeader(): RollcallError {
  const message = 'No cluster leader: this member has lost contact with its cluster; use another member, or ?stale';
  return new RollcallError('NO_LEADER', message, { retryAfterMs: 1_000 });
}
