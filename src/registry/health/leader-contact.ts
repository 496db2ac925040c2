import { isSameResult } from '../../domain/instances/check-failures.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { levelAllows } from '../../domain/feature-levels.ts';
import type { MemberId } from '../../core/raft/types.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { CheckedInstance } from './checked-instances.ts';
import {
  type ChecksResponse,
  checksResponse,
  checksRequest,
  type Listener,
  listenersMax,
  type ReportedStatus,
  deltasMax,
} from './check-messages.ts';
import { DeltaBuffer } from './delta-buffer.ts';

export interface LeaderContactOptions {
  readonly clock: Clock;
  readonly replica: Pick<Replica, 'request' | 'state' | 'status'>;
  /** Where this member listens. */
  readonly listeners: () => readonly Listener[];
  /** Whether this member checks instances. */
  readonly checks: boolean;
  /** No requests are sent while this returns false. */
  readonly isNeeded: () => boolean;
  readonly onResponse: (response: ChecksResponse) => void;
}

const everyMs = 1_000;
/** The interval while there are unsent changes. */
const newsEveryMs = 200;

/**
 * Reports this member's local statuses to the leader every second, sooner after a change, and learns which members run
 * checks. It is idle while there are no checked instances.
 */
export class LeaderContact {
  readonly #options: LeaderContactOptions;
  readonly #localStatuses = new DeltaBuffer<ReportedStatus>(
    (a, b) => a.failure === b.failure && a.incarnation === b.incarnation && a.specRevision === b.specRevision,
  );
  #mark = 0;
  #timer: Timer | undefined;
  /** The next request is due within `newsEveryMs`, or is in flight. */
  #isSoon = false;
  #isStopped = false;

  constructor(options: LeaderContactOptions) {
    this.#options = options;
  }

  /** Starts polling, if needed. */
  start(): void {
    if (this.#timer === undefined && !this.#isStopped && this.#options.isNeeded()) this.#scheduleRequest(0);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** @param failure The local status; undefined: this member does not check the instance. */
  say(
    { checkId, failure: recorded, incarnation, key, specRevision }: CheckedInstance,
    failure: number | undefined,
  ): void {
    // The reason for a failure is the output of a separate check, so it must stay current.
    const isKnown =
      failure === undefined || (checkId === undefined ? isSameResult(failure, recorded) : failure === recorded);
    this.#localStatuses.say(key, isKnown ? undefined : { incarnation, specRevision, failure });
    if (this.#isSoon || this.#timer === undefined || !this.#localStatuses.hasMore) return;
    this.#timer.cancel();
    this.#scheduleRequest(newsEveryMs);
  }

  #scheduleRequest(ms: number): void {
    this.#isSoon = ms < everyMs;
    this.#timer = this.#options.clock.setTimer(ms, () => void this.#request(), { unref: true });
  }

  async #request(): Promise<void> {
    this.#isSoon = true;
    if (!this.#options.isNeeded()) {
      this.#timer = undefined;
      return;
    }
    const response = await this.#exchange();
    if (this.#isStopped) return;
    if (response !== undefined) this.#hear(response);
    this.#scheduleRequest(response !== undefined && this.#localStatuses.hasMore ? newsEveryMs : everyMs);
  }

  async #exchange(): Promise<ChecksResponse | undefined> {
    const { checks, listeners, replica } = this.#options;
    const leader: MemberId = levelAllows(replica.state.featureLevel, 'callable') ? replica.status().leader : '';
    if (leader === '') return undefined;
    const query = checksRequest.encode({
      mark: this.#mark,
      checks,
      listeners: listeners().slice(0, listenersMax),
      localStatuses: this.#localStatuses.next(deltasMax),
    });
    return checksResponse.responseIn(await replica.request(leader, 'checks', query));
  }

  #hear(response: ChecksResponse): void {
    this.#mark = response.mark;
    if (response.isNew) this.#localStatuses.startAnew();
    else this.#localStatuses.heard();
    this.#options.onResponse(response);
  }
}
