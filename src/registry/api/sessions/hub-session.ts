import type { Access } from '../../auth/access.ts';
import { assert, InvariantError, unreachable } from '../../../base/assert.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { Uint64 } from '../../../base/encoding/wire-writer.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { SessionInfo } from '../../../core/state-machine/interfaces.ts';
import type { CommandBody, CommandResult, LostInstance, SessionChange } from '../../../core/state-machine/types.ts';
import { checkOwner, executeAllowed } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { isForeignCluster } from '../clusters.ts';
import { rejectionError } from '../rejection.ts';
import { LeaderLoss } from './leader-loss.ts';
import { dropMissingInstances, dropMissingOfLease } from '../drop-missing.ts';
import { Retirement } from './retirement.ts';
import { withStoredDefaults } from './stored-defaults.ts';
import { resultsOf, toOperations } from './session-operations.ts';
import type { RenewalStatus, SessionRenewals } from './session-renewals.ts';
import type { SessionSlots } from './session-slots.ts';
import type { AddressRules } from '../registry/address-guard.ts';
import type { Caller, Header, SessionCall, SessionMessage, SessionOpenRequest, SessionSink } from '../types.ts';

export interface HubSessionOptions {
  readonly replica: Replica;
  readonly access: Access;
  readonly addresses?: AddressRules | undefined;
  readonly clock: Clock;
  readonly renewals: SessionRenewals;
  readonly slots: SessionSlots;
  readonly watcherQueries: SessionSlots;
  readonly sink: SessionSink;
  readonly caller: Caller;
  readonly onAttached: (sessionId: number) => void;
  /** The stream has ended. `sessionId` is 0 if it was never attached. */
  readonly onOver: (sessionId: number) => void;
  readonly onFatal: (error: unknown) => void;
}

type Write = Extract<SessionMessage, { kind: 'write' }> & {
  readonly bytes: number;
  readonly retirement: Retirement | undefined;
};

/** The errors of a command that was retried until its timeout without reaching a leader. */
const leaderless: ReadonlySet<string> = new Set(['NO_LEADER', 'NOT_PROPOSED', 'OUTCOME_UNKNOWN']);

/**
 * One stream of a session. Each write starts only after the previous one was applied, so one stored result is enough to
 * apply each exactly once, across streams. A write that is not accepted is retried for two election timeouts; then the
 * stream ends, and the client continues on another member.
 */
export class HubSession implements SessionCall {
  readonly #options: HubSessionOptions;
  #sessionId = 0;
  #attachment = 0;
  #attached = false;
  #ttlMs = 0;
  /** The last write that an earlier stream has applied. */
  #inheritedSequence = 0;
  /** Set while renewals fail. */
  #leaderLoss: LeaderLoss | undefined;
  #writes: Write[] = [];
  #writing = false;
  /** In arrival order; the first `#pingsInFlight` of them are being renewed. */
  #pings: Uint64[] = [];
  #pingsInFlight = 0;
  #inputEnded = false;
  #over = false;
  #backOff: { readonly timer: Timer; readonly wake: () => void } | undefined;
  #onCapacity: () => void = () => undefined;

  constructor(options: HubSessionOptions) {
    this.#options = options;
  }

  /** Opens or attaches the session; a failure ends the stream. Call it once. */
  begin(request: SessionOpenRequest): void {
    this.#guard(this.#open(request));
  }

  get caller(): Caller {
    return this.#options.caller;
  }

  get full(): boolean {
    if (this.#writes.length >= apiLimits.sessionWritesQueuedMax) return true;
    return this.#writes.length > 0 && this.#options.slots.full;
  }

  onCapacity(listener: () => void): void {
    this.#onCapacity = listener;
  }

  receive(message: SessionMessage): void {
    if (this.#over || this.#inputEnded) return;
    switch (message.kind) {
      case 'write':
        this.#take(message);
        return;
      case 'end-wait':
        this.#endWaits();
        return;
      case 'ping':
        if (this.#pings.length >= apiLimits.sessionPingsQueuedMax) {
          const tooMany = `${this.#pings.length} pings have no answer yet; wait for some before you send more`;
          this.#end(new RollcallError('OVERLOADED', tooMany, { retryAfterMs: apiLimits.overloadedRetryAfterMs }));
          return;
        }
        this.#pings.push(message.pingId);
        this.#renew();
        return;
      default:
        unreachable(message);
    }
  }

  halfClose(): void {
    this.#inputEnded = true;
    this.#work();
  }

  close(): void {
    if (this.#over) return;
    this.#leave();
  }

  /** This member cannot vouch for its state any more: the session must continue on another one. */
  fail(error: RollcallError): void {
    this.#end(error);
  }

  /** Another stream of this session was opened on this member. */
  taken(): void {
    this.#end(taken(this.#sessionId));
  }

  /** A change of the session, from apply. */
  changed(change: SessionChange): void {
    if (this.#over) return;
    switch (change.kind) {
      case 'attached':
        if (change.attachment > this.#attachment) this.taken();
        return;
      case 'lost':
        this.#lost(change.lost);
        return;
      case 'ended':
        // A requested close is reported by the write that requested it.
        if (change.end !== 'closed') this.#end(ended(this.#sessionId, change.end));
        return;
      default:
        unreachable(change);
    }
  }

  /** The state was replaced by a later one. Reports all losses again, which does no harm. */
  compare(): void {
    if (this.#over) return;
    const info = this.#options.replica.state.session(this.#sessionId);
    if (info === undefined) this.#end(ended(this.#sessionId, 'unknown'));
    else if (info.attachment > this.#attachment) this.taken();
    else for (const lost of info.lost) this.#lost(lost);
  }

  async #open(request: SessionOpenRequest): Promise<void> {
    const { sessionId, ttlMs, requestId, attachment, clusterId } = request;
    // Ids count from 1 in every cluster: here the id may belong to a session of another client.
    if (sessionId !== 0 && isForeignCluster(this.#options.replica, clusterId)) {
      this.#end(ended(sessionId, 'unknown'));
      return;
    }
    const body: CommandBody =
      sessionId === 0 ? { kind: 'open-session', ttlMs } : { kind: 'attach-session', sessionId, attachment };
    // Attaching ends the stream on the current member at once, so first make sure that this one can serve.
    const isBehind = sessionId !== 0 && this.#options.replica.ageMs() > apiLimits.sessionStateAgeMsMax;
    if (isBehind && !(await this.#caughtUp())) return;
    if (sessionId !== 0 && !(await this.#isOwn(sessionId))) return;
    const result = await this.#execute(body, requestId);
    if (result === undefined) return;
    if (result.kind !== 'session-opened') throw new InvariantError(`${body.kind} answered with ${result.kind}`);
    // Losses are read from this member's state, which must include the attach command.
    if (!(await this.#caughtUp())) return;
    const info = this.#options.replica.state.session(result.sessionId);
    if (info === undefined) {
      this.#end(ended(result.sessionId, 'unknown'));
      return;
    }
    if (info.attachment > result.attachment) {
      this.#end(taken(result.sessionId));
      return;
    }
    // No await since the state was read: further changes arrive by `changed`.
    this.#attach(result.attachment, info);
  }

  #attach(attachment: number, info: SessionInfo): void {
    const { sessionId, ttlMs, lastSequence, instances, moreLost } = info;
    this.#sessionId = sessionId;
    this.#attachment = attachment;
    this.#attached = true;
    this.#ttlMs = ttlMs;
    this.#inheritedSequence = lastSequence;
    this.#options.onAttached(sessionId);
    const header = this.#header(this.#options.replica.state.position.revision);
    this.#options.sink.send({ kind: 'opened', header, sessionId, ttlMs, lastSequence, instances, moreLost });
    for (const lost of info.lost) this.#lost(lost);
    this.#renew();
    this.#work();
  }

  #caughtUp(): Promise<boolean> {
    return this.#holds(this.#options.replica.readBarrier());
  }

  #isOwn(sessionId: number): Promise<boolean> {
    const { access, caller, replica } = this.#options;
    return this.#holds(checkOwner(access, { replica, caller, method: 'Session' }, sessionId));
  }

  /** False if the stream is over; a rejection ends it. */
  async #holds(condition: Promise<void>): Promise<boolean> {
    try {
      await condition;
      return !this.#over;
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      this.#end(error);
      return false;
    }
  }

  #take(message: Extract<SessionMessage, { kind: 'write' }>): void {
    let bytes = 0;
    for (const operation of message.operations) {
      bytes += operation.kind === 'deregister' ? operation.reason.length : operation.spec.bytes.length;
    }
    this.#options.slots.addBytes(bytes);
    this.#writes.push({ bytes, retirement: Retirement.of(this.#options, message.operations), ...message });
    this.#work();
  }

  /** Handles waiting writes, unless that is already in progress. */
  #work(): void {
    if (this.#writing || this.#over || !this.#attached) return;
    if (this.#writes.length === 0 && !this.#inputEnded) return;
    this.#writing = true;
    this.#guard(this.#carryOut());
  }

  async #carryOut(): Promise<void> {
    while (!this.#over) {
      const [write] = this.#writes;
      if (write === undefined) break;
      await this.#write(write);
      if (this.#over) return;
      this.#writes.shift();
      this.#options.slots.addBytes(-write.bytes);
      if (!this.full) this.#onCapacity();
    }
    this.#writing = false;
    if (this.#inputEnded && !this.#over) await this.#closeSession();
  }

  #endWaits(): void {
    for (const { retirement } of this.#writes) retirement?.endWait();
  }

  async #write({ sequence, operations, retirement }: Write): Promise<void> {
    if (retirement !== undefined) {
      await this.#retry(() => retirement.drain(this.#sessionId, this.#attachment, sequence));
      await retirement.wait();
      if (this.#over) return;
    }
    const body: CommandBody = {
      kind: 'write-session',
      sessionId: this.#sessionId,
      attachment: this.#attachment,
      sequence,
      operations: toOperations(operations),
    };
    const result = await this.#execute(body, '');
    if (result === undefined || this.#over) return;
    if (result.kind !== 'session-written') throw new InvariantError(`${body.kind} answered with ${result.kind}`);
    const absent = operations.flatMap((each, i) =>
      each.kind === 'deregister' && result.outcomes[i]?.status === 'absent' ? [each] : [],
    );
    const revision = absent.length === 0 ? 0 : await this.#retry(() => this.#dropMissing(absent));
    if (revision === undefined || this.#over) return;
    let results = resultsOf(operations, result.outcomes);
    if (retirement !== undefined) results = retirement.withWatchers(results);
    if (sequence === this.#inheritedSequence) {
      results = withStoredDefaults(this.#options.replica.state, this.#sessionId, operations, results);
    }
    const header = this.#header(Math.max(result.revision, revision));
    this.#options.sink.send({ kind: 'written', header, sequence, results });
  }

  /** The client's former session may have expired. Resolves with 0 if it left none of these as missing. */
  async #dropMissing(removals: Parameters<typeof dropMissingInstances>[1]): Promise<number | RollcallError> {
    try {
      return (await dropMissingInstances(this.#options, removals)) ?? 0;
    } catch (error) {
      if (error instanceof RollcallError) return error;
      throw error;
    }
  }

  async #closeSession(): Promise<void> {
    const body: CommandBody = {
      kind: 'close-session',
      sessionId: this.#sessionId,
      attachment: this.#attachment,
    };
    const result = await this.#execute(body, '');
    if (result !== undefined) this.#end(undefined);
  }

  /**
   * Executes a command. Retries if it was not accepted or the outcome is unknown: all commands of a session can be
   * repeated. Undefined if the stream has ended.
   */
  #execute(body: CommandBody, requestId: string): Promise<CommandResult | undefined> {
    return this.#retry(() => this.#executeOnce(body, requestId));
  }

  async #retry<Result>(attempt: () => Promise<Result | RollcallError>): Promise<Result | undefined> {
    const { clock, replica, slots } = this.#options;
    if (!(await this.#entered())) return undefined;
    const giveUpMs = clock.monotonicMs() + 2 * replica.electionTimeoutMs;
    try {
      for (;;) {
        if (this.#over) return undefined;
        const failure = await attempt();
        if (!(failure instanceof RollcallError)) return failure;
        const { field, retryAfterMs } = failure;
        // If apply rejected a field, only the client can decide on a retry.
        if (field !== undefined || retryAfterMs === undefined || clock.monotonicMs() + retryAfterMs >= giveUpMs) {
          if (leaderless.has(failure.reason)) slots.rejectWaiting();
          this.#end(failure);
          return undefined;
        }
        await this.#wait(retryAfterMs);
      }
    } finally {
      slots.leave();
    }
  }

  async #entered(): Promise<boolean> {
    try {
      return await this.#options.slots.enter(this);
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      this.#end(error);
      return false;
    }
  }

  async #executeOnce(body: CommandBody, requestId: string): Promise<CommandResult | RollcallError> {
    const { access, addresses, caller, replica } = this.#options;
    const reason = body.kind === 'close-session' ? 'the session was closed' : '';
    try {
      const result = await executeAllowed(access, replica, { body, caller, reason, requestId, addresses });
      if (result.kind !== 'refused') return result;
      // The session is already closed by an earlier attempt, or has just expired.
      if (body.kind === 'close-session' && result.reason === 'UNKNOWN_SESSION') {
        await replica.waitForRevision(result.revision);
        await dropMissingOfLease(this.#options, body.sessionId, reason);
        return { kind: 'lease-ended', revision: result.revision, existed: false, instances: 0, remaining: 0 };
      }
      return rejectionError(body, result);
    } catch (error) {
      if (error instanceof RollcallError) return error;
      throw error;
    }
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#backOff = undefined;
        resolve();
      };
      this.#backOff = { timer: this.#options.clock.setTimer(ms, wake), wake };
    });
  }

  /** One renewal at a time. Pings that arrive during it wait for the next one. */
  #renew(): void {
    if (!this.#attached || this.#over || this.#pingsInFlight > 0 || this.#pings.length === 0) return;
    this.#pingsInFlight = this.#pings.length;
    this.#options.renewals.renew(this.#sessionId, (status) => this.#renewed(status));
  }

  #renewed(status: RenewalStatus): void {
    if (this.#over) return;
    if (status === 'unknown') {
      this.#end(ended(this.#sessionId, 'unknown'));
      return;
    }
    this.#trackLeader(status === 'renewed');
    const responded = this.#pings.splice(0, this.#pingsInFlight);
    this.#pingsInFlight = 0;
    for (const pingId of responded) {
      this.#options.sink.send({ kind: 'pong', pingId, renewed: status === 'renewed' });
    }
    this.#renew();
  }

  #trackLeader(isRenewed: boolean): void {
    if (isRenewed) {
      this.#leaderLoss?.cancel();
      this.#leaderLoss = undefined;
      return;
    }
    const { clock, replica, sink } = this.#options;
    this.#leaderLoss ??= new LeaderLoss({
      clock,
      replica,
      ttlMs: this.#ttlMs,
      onGoing: () => sink.send({ kind: 'going' }),
      onEnd: (error) => this.#end(error),
    });
    this.#leaderLoss.renewalFailed();
  }

  #lost(lost: LostInstance): void {
    this.#options.sink.send({ kind: 'lost', lost });
  }

  #header(revision: number): Header {
    const { clusterId, memberId: member } = this.#options.replica;
    return { revision, member, clusterId, consistency: 'linearizable', ageMs: 0 };
  }

  #end(error: RollcallError | undefined): void {
    if (this.#over) return;
    this.#leave();
    this.#options.sink.end(error);
  }

  #leave(): void {
    assert(!this.#over, 'a stream of a session ends twice');
    this.#over = true;
    this.#leaderLoss?.cancel();
    this.#endWaits();
    for (const { bytes } of this.#writes) this.#options.slots.addBytes(-bytes);
    this.#writes = [];
    this.#pings = [];
    this.#options.slots.forget(this);
    this.#backOff?.timer.cancel();
    this.#backOff?.wake();
    this.#options.onOver(this.#sessionId);
  }

  #guard(work: Promise<void>): void {
    work.catch((error: unknown) => this.#options.onFatal(error));
  }
}

function taken(sessionId: number): RollcallError {
  return new RollcallError('SESSION_TAKEN', `another stream has taken over session ${sessionId}`);
}

const ends = {
  expired: 'its time to live ran out',
  revoked: 'its lease was revoked',
  unknown: 'it does not exist here',
} as const;

function ended(sessionId: number, end: keyof typeof ends): RollcallError {
  const message = `session ${sessionId} has ended: ${ends[end]}; open a new one and register its instances again`;
  return new RollcallError('UNKNOWN_SESSION', message, { facts: { end } });
}
