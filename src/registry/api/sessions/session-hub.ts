import type { Access } from '../../auth/access.ts';
import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { Random } from '../../../base/random.ts';
import { quotaKeyOf, type SharedQuota, type Quotas } from '../../../domain/limits/shared-quota.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { SessionChange } from '../../../core/state-machine/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { retireLimits } from '../../../domain/limits/retire-limits.ts';
import type { AddressRules } from '../registry/address-guard.ts';
import { HubSession } from './hub-session.ts';
import type { LeaseHolder } from '../map/map-types.ts';
import { SessionRenewals } from './session-renewals.ts';
import { SessionSlots } from './session-slots.ts';
import type { Caller, SessionCall, SessionOpenRequest, SessionSink } from '../types.ts';

const openIdBytes = 16;

export interface SessionHubOptions {
  readonly replica: Replica;
  readonly access: Access;
  readonly addresses?: AddressRules | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** A broken invariant in background work: the owner ends the process. */
  readonly onFatal: (error: unknown) => void;
  readonly quotas: Quotas;
  /** Default 50,000. */
  readonly streamsMax?: number;
}

/**
 * The session streams that are open on one member. Passes changes from apply to the stream of their session, if that is
 * open here, and ignores other sessions.
 */
export class SessionHub {
  readonly #options: SessionHubOptions;
  readonly #renewals: SessionRenewals;
  readonly #slots = new SessionSlots();
  readonly #watcherQueries = new SessionSlots(retireLimits.queriesMax);
  readonly #streams: SharedQuota;
  /** The attached streams; if a session has two, the later one. */
  readonly #attached = new Map<number, HubSession>();

  constructor(options: SessionHubOptions) {
    this.#options = options;
    const { replica, clock, quotas, streamsMax = apiLimits.sessionStreamsMax } = options;
    this.#streams = quotas.create('session_streams', streamsMax);
    this.#renewals = new SessionRenewals(replica, clock);
    replica.onApplied(({ sessions }) => this.#notify(sessions));
    replica.onReplaced(() => this.#compare());
  }

  /** Streams that are open, attached or not yet. */
  get streams(): number {
    return this.#streams.used;
  }

  /** The connection of each session. */
  *holders(): Generator<LeaseHolder, void, undefined> {
    for (const [leaseId, { caller }] of this.#attached)
      yield { identity: caller.actor, groups: caller.groups, origin: caller.origin, leaseId };
  }

  /** @throws RollcallError OVERLOADED above `streamsMax` */
  open(request: SessionOpenRequest, sink: SessionSink, caller: Caller): SessionCall {
    // The client of an evicted stream resumes its session on another member.
    const holding = this.#streams.acquire(quotaKeyOf(caller), () => session.fail(this.#full()));
    if (holding === undefined) throw this.#full();
    const session: HubSession = new HubSession({
      replica: this.#options.replica,
      access: this.#options.access,
      addresses: this.#options.addresses,
      clock: this.#options.clock,
      renewals: this.#renewals,
      slots: this.#slots,
      watcherQueries: this.#watcherQueries,
      sink,
      caller,
      onAttached: (sessionId) => {
        this.#attached.get(sessionId)?.taken();
        this.#attached.set(sessionId, session);
      },
      onOver: (sessionId) => {
        holding.release();
        if (this.#attached.get(sessionId) === session) this.#attached.delete(sessionId);
      },
      onFatal: this.#options.onFatal,
    });
    // An open with an unknown outcome is retried: without a request id, that could create a second session.
    const { requestId } = request;
    const own = Buffer.from(this.#options.random.bytes('session-open', openIdBytes)).toString('hex');
    session.begin(requestId === '' && request.sessionId === 0 ? { ...request, requestId: own } : request);
    return session;
  }

  #full(): RollcallError {
    const message = `this member already has ${this.#streams.limit} session streams, the maximum; use another member`;
    return new RollcallError('OVERLOADED', message, { retryAfterMs: apiLimits.overloadedRetryAfterMs });
  }

  #notify(changes: readonly SessionChange[]): void {
    if (!this.#mayNotify()) return;
    for (const change of changes) this.#attached.get(change.sessionId)?.changed(change);
  }

  /** The whole state was replaced, and the changes in between are unknown. */
  #compare(): void {
    if (!this.#mayNotify()) return;
    for (const session of this.#attached.values()) session.compare();
  }

  /**
   * A fenced member continues to apply entries, but its view of sessions may be wrong. So it ends their streams, and
   * the clients continue on other members without a loss.
   */
  #mayNotify(): boolean {
    try {
      this.#options.replica.assertServing();
      return true;
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      for (const session of this.#attached.values()) session.fail(error);
      return false;
    }
  }
}
