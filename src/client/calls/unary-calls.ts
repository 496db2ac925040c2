import type { CallSpan } from '../../domain/call-span.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { backoffMs } from '../connection/backoff.ts';
import type { AnswerCallback, RunningCall } from '../connection/channel.ts';
import { ClientError, tellsMore } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import type { PooledMember, MemberPool } from '../connection/member-pool.ts';
import type { MethodName } from '../connection/methods.ts';
import { methods } from '../connection/methods.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';

export interface UnaryCallsOptions {
  readonly pool: MemberPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly callTimeoutMs: number;
  readonly attemptTimeoutMs: number;
  readonly failFast: boolean;
  /** Called after each failed attempt, before the next; see ClientOptions. */
  readonly onRetry: ((error: ClientError, elapsedMs: number) => void) | undefined;
}

export interface CallKind {
  /** The request carries a request id, and must not be repeated for longer than members remember it. */
  readonly write: boolean;
  /** Default true. False: members cannot recognise a repeat, so do not retry if an attempt may have been applied. */
  readonly repeatsUnknown?: boolean;
  /** Ends the call, which then rejects with CANCELLED. */
  readonly signal?: AbortSignal | undefined;
}

/** Errors after which a write was certainly not accepted. */
const notApplied: ReadonlySet<string> = new Set([
  'UNREACHABLE',
  'NO_LEADER',
  'NOT_PROPOSED',
  'NOT_SERVING',
  'MEMBER_FENCED',
  'OVERLOADED',
  'TOO_MANY',
  'CHANGE_UNDER_WAY',
]);

/** Assume that a member's next response takes up to this many times as long as its last rejection. */
const responseTimeSlack = 1.25;

/** The state of one call between its attempts. */
interface Progress {
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly span: CallSpan | undefined;
  attempts: number;
  /** For a write: the error of the last attempt that may have applied it. */
  unknown: ClientError | undefined;
  /** How long each member took to reject the write, ms. */
  readonly refusedAfterMs: Map<string, number>;
  readonly useless: UselessAddresses;
  /** The most informative error so far, for the caller if the time runs out. */
  told: ClientError | undefined;
}

interface AttemptOptions {
  readonly timeoutMs: number;
  /** The timeout is extended up to this while the response is arriving: another attempt would be no faster. */
  readonly totalMs?: number;
  readonly signal: AbortSignal | undefined;
  readonly span?: CallSpan | undefined;
}

/**
 * Unary calls with retries. Each attempt sends the same bytes, so that a write keeps its request id. After a failure,
 * the call moves to the next member, pausing first if the error requests a cluster-wide backoff.
 */
export class UnaryCalls {
  readonly #options: UnaryCallsOptions;
  readonly #running = new Set<RunningCall>();
  /** Ends the pauses between attempts. */
  readonly #waiting = new Set<() => void>();
  #inFlight = 0;
  #closed = false;

  constructor(options: UnaryCallsOptions) {
    this.#options = options;
  }

  /** Resolves to the encoded response, or rejects with ClientError no later than the deadline. */
  async run(method: MethodName, request: Buffer, kind: CallKind, span?: CallSpan): Promise<Buffer> {
    this.#assertMayCall(kind.signal);
    const { clock, callTimeoutMs, failFast, pool } = this.#options;
    const startMs = clock.monotonicMs();
    const timeMs = kind.write ? Math.min(callTimeoutMs, clientLimits.repeatWriteMsMax) : callTimeoutMs;
    const progress: Progress = {
      startMs,
      deadlineMs: startMs + timeMs,
      span,
      attempts: 0,
      unknown: undefined,
      refusedAfterMs: new Map(),
      useless: new UselessAddresses(pool.size, failFast),
      told: undefined,
    };
    this.#inFlight += 1;
    try {
      return await this.#attempts(method, request, kind, progress);
    } finally {
      this.#inFlight -= 1;
    }
  }

  /** Makes a single attempt on one member, which need not be in the pool. */
  async once(
    member: PooledMember,
    method: MethodName,
    request: Buffer,
    { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal | undefined },
  ): Promise<Buffer> {
    this.#assertMayCall(signal);
    this.#inFlight += 1;
    try {
      return await this.#attempt(member, method, request, { timeoutMs, signal });
    } catch (error) {
      throw signal?.aborted === true ? ClientError.cancelled(signal) : error;
    } finally {
      this.#inFlight -= 1;
    }
  }

  /** Ends all calls: they reject with CLOSED. */
  close(): void {
    this.#closed = true;
    for (const call of this.#running) call.cancel();
    for (const wake of this.#waiting) wake();
  }

  #assertMayCall(signal: AbortSignal | undefined): void {
    if (this.#closed) throw ClientError.closed('the client');
    if (signal?.aborted === true) throw ClientError.cancelled(signal);
    const max = clientLimits.callsInFlightMax;
    if (this.#inFlight < max) return;
    throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', `${max} calls are in progress, the maximum; wait for some`);
  }

  async #attempts(method: MethodName, request: Buffer, kind: CallKind, progress: Progress): Promise<Buffer> {
    const { pool, clock, attemptTimeoutMs } = this.#options;
    for (;;) {
      const member = pool.current;
      const beganMs = clock.monotonicMs();
      const leftMs = Math.max(1, progress.deadlineMs - beganMs);
      if (progress.told !== undefined && wouldBeCutOff(progress, member, leftMs)) {
        throw this.#final(progress.told, progress);
      }
      progress.attempts += 1;
      const { span } = progress;
      if (span?.isRecording) describe(span, member, progress.attempts);
      try {
        const timeoutMs = Math.min(leftMs, attemptTimeoutMs);
        return await this.#attempt(member, method, request, { timeoutMs, totalMs: leftMs, signal: kind.signal, span });
      } catch (thrown) {
        if (!(thrown instanceof ClientError)) throw thrown;
        // The leader has decided: the caller chooses whether to retry, perhaps with another member.
        if (thrown.reason === 'TRANSFER_FAILED') throw thrown;
        if (kind.write && notApplied.has(thrown.reason)) {
          progress.refusedAfterMs.set(member.address, clock.monotonicMs() - beganMs);
        } else if (kind.write && thrown.retryable) {
          // The deadline cuts the last attempt short; that timeout must not mask a member's error.
          if (progress.unknown === undefined || tellsMore(thrown, progress.unknown)) progress.unknown = thrown;
        }
        this.#throwIfAborted(kind, progress);
        progress.useless.add(thrown, member.address);
        if (!thrown.retryable && !thrown.isForeign) throw thrown;
        if (kind.repeatsUnknown === false && !thrown.isForeign && !notApplied.has(thrown.reason))
          throw this.#final(thrown, progress);
        pool.moveOn(member);
        await this.#pauseOrGiveUp(thrown, kind, progress);
      }
    }
  }

  #throwIfAborted({ signal }: CallKind, progress: Progress): void {
    if (this.#closed) throw this.#final(ClientError.closed('the client'), progress);
    if (signal?.aborted === true) throw this.#final(ClientError.cancelled(signal), progress);
  }

  async #pauseOrGiveUp(error: ClientError, kind: CallKind, progress: Progress): Promise<void> {
    const { pool, clock, random, onRetry } = this.#options;
    if (tellsMore(error, progress.told)) progress.told = error;
    const leftMs = progress.deadlineMs - clock.monotonicMs();
    if (leftMs <= 0) throw this.#final(progress.told ?? error, progress);
    if (progress.useless.areAll) {
      if (progress.unknown !== undefined) throw this.#final(error, progress);
      throw progress.told?.isForeign === true ? progress.told : this.#hopeless(progress.useless.explain(error));
    }
    // Try the remaining members immediately, unless the error requested a cluster-wide backoff.
    const rounds = Math.floor(progress.attempts / pool.size);
    const isNewRound = progress.attempts % pool.size === 0;
    const isRetryRequested = error.retryAfterMs !== undefined && !error.isOfOneMember;
    const pauseMs = isNewRound || isRetryRequested ? backoffMs(rounds, error.retryAfterMs, random) : 0;
    if (pauseMs >= leftMs) throw this.#final(progress.told ?? error, progress);
    onRetry?.(progress.told ?? error, clock.monotonicMs() - progress.startMs);
    // The callback may have closed the client or aborted the call.
    this.#throwIfAborted(kind, progress);
    if (pauseMs > 0) await this.#pause(pauseMs, kind.signal);
    this.#throwIfAborted(kind, progress);
  }

  #hopeless(bestError: ClientError): ClientError {
    const { size } = this.#options.pool;
    const others = size === 1 ? '' : `; nor to the ${size === 2 ? 'other address' : `${size - 1} other addresses`}`;
    const { code, reason, address } = bestError;
    return new ClientError(code, reason, `${bestError.message}${others}`, {
      address,
      facts: bestError.facts,
      cause: bestError,
    });
  }

  /** The error for the caller, with what is known from all attempts. */
  #final(bestError: ClientError, progress: Progress): ClientError {
    const { unknown } = progress;
    // "Not applied" is true for this attempt, but an earlier one may have applied the write.
    const error = unknown !== undefined && notApplied.has(bestError.reason) ? outcomeUnknown(unknown) : bestError;
    const tookMs = Math.round(this.#options.clock.monotonicMs() - progress.startMs);
    const tries = progress.attempts === 1 ? '' : ` (${progress.attempts} attempts in ${tookMs} ms)`;
    return new ClientError(error.code, error.reason, `${error.message}${tries}`, {
      field: error.field,
      retryAfterMs: error.retryAfterMs,
      address: error.address,
      facts: error.facts,
      mayHaveApplied: unknown !== undefined,
      cause: error.reason === 'CANCELLED' ? error.cause : error,
    });
  }

  #attempt(
    member: PooledMember,
    method: MethodName,
    request: Buffer,
    { signal, span, timeoutMs, totalMs = timeoutMs }: AttemptOptions,
  ): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      let late: ClientError | undefined;
      const onResponse: AnswerCallback = (error, response) => {
        timer.cancel();
        signal?.removeEventListener('abort', cancel);
        this.#running.delete(call);
        if (error !== null) reject(late ?? ClientError.ofCall(error, member.address));
        else if (response === undefined) reject(ClientError.badAnswer(member.address, 'no message'));
        else resolve(response);
      };
      const call = member.call(methods[method], request, onResponse, span?.headers());
      this.#running.add(call);
      const cancel = (): void => call.cancel();
      signal?.addEventListener('abort', cancel);
      const { clock } = this.#options;
      let grantedMs = timeoutMs;
      let received = 0;
      const expire = (): void => {
        const before = received;
        received = call.progress?.() ?? 0;
        const moreMs = Math.min(timeoutMs, totalMs - grantedMs);
        if (received > before && moreMs >= 1) {
          grantedMs += moreMs;
          timer = clock.setTimer(moreMs, expire);
          return;
        }
        const problem = received === 0 ? 'did not answer' : 'did not finish its response';
        const message = `${member.address} ${problem} within ${Math.round(grantedMs)} ms`;
        late = new ClientError('DEADLINE_EXCEEDED', 'TIMEOUT', message, { address: member.address });
        call.cancel();
      };
      let timer: Timer = clock.setTimer(timeoutMs, expire);
    });
  }

  #pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        signal?.removeEventListener('abort', wake);
        this.#waiting.delete(wake);
        resolve();
      };
      const timer = this.#options.clock.setTimer(ms, wake);
      this.#waiting.add(wake);
      signal?.addEventListener('abort', wake);
    });
  }
}

/**
 * Whether a write was certainly not applied and another attempt would probably time out, which would make its outcome
 * unknown.
 */
function wouldBeCutOff({ unknown, refusedAfterMs }: Progress, { address }: PooledMember, leftMs: number): boolean {
  const neededMs = Math.max(clientLimits.writeAttemptMsMin, (refusedAfterMs.get(address) ?? 0) * responseTimeSlack);
  return unknown === undefined && refusedAfterMs.size > 0 && leftMs < neededMs;
}

function describe(span: CallSpan, { address }: PooledMember, attempts: number): void {
  const colon = address.lastIndexOf(':');
  span.setPeer(address.slice(0, colon).replace(/^\[|]$/g, ''), Number(address.slice(colon + 1)));
  span.set({ 'rollcall.attempts': attempts });
}

function outcomeUnknown(error: ClientError): ClientError {
  if (error.reason === 'OUTCOME_UNKNOWN') return error;
  const { address, retryAfterMs } = error;
  const message = `the write may still be applied: ${error.message}`;
  return new ClientError('UNAVAILABLE', 'OUTCOME_UNKNOWN', message, { address, retryAfterMs, cause: error });
}
