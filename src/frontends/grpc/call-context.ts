import type { EventEmitter } from 'node:events';
import { isIP } from 'node:net';
import { anonymous, StreamUses } from '../../registry/auth/identity.ts';
import { assert } from '../../base/assert.ts';
import type { SpanSource } from '../../domain/call-span.ts';
import type { Clock } from '../../base/clock.ts';
import { internalError, RollcallError } from '../../domain/errors.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import type { Caller } from '../../registry/api/types.ts';
import type { SharedQuota } from '../../domain/limits/shared-quota.ts';
import { type Callers, type CredentialedCall } from './callers.ts';
import type { GrpcLimits } from './limits.ts';
import type { CallOutcome, GrpcObserver, MethodName } from './observer.ts';
import { callStatusOf } from './status-errors.ts';
import type { CountRequest } from '../../registry/api/cluster/activity.ts';

/** Dependencies shared by all handlers in this folder. */
export interface CallContext {
  readonly clock: Clock;
  readonly limits: GrpcLimits;
  readonly observer: GrpcObserver;
  /** Called for a bug in this program: only the call fails, and the owner logs the error. */
  readonly onError: (error: unknown) => void;
  /** For large unary responses that their clients have not read yet. Default: no limit. */
  readonly responseBytes?: SharedQuota;
  /** Whether the member listens only on loopback. Default: it does not. */
  readonly isLoopbackOnly?: () => boolean;
  /** Default: all callers are anonymous. */
  readonly callers?: Callers | undefined;
  /** Closes a caller's connection after a short delay to flush pending data. */
  readonly disconnect?: (origin: string) => void;
  /** Makes a client open a new connection for its next call. Calls in flight continue. */
  readonly goAway?: (origin: string) => void;
  /** Default: requests are not counted by caller. */
  readonly countRequest?: CountRequest | undefined;
  /** Default: calls are not traced. */
  readonly spans?: SpanSource | undefined;
  /** Registers each unary method, for the other front ends. */
  readonly onUnary?: (method: UnaryMethod<unknown>) => void;
}

/** The part of a call that says who calls and whether it is over. */
interface AnyCall extends CredentialedCall {
  readonly cancelled: boolean;
  getDeadline(): Date | number;
  getHost?(): string;
}

/** The caller; without a credential, only its address is known. Throws UNAUTHENTICATED. */
function callerOf({ callers }: CallContext, call: AnyCall): Caller {
  return { ...(callers?.of(call) ?? { actor: anonymous }), origin: call.getPeer() };
}

/** Like `callerOf`, for a stream, whose permissions are rechecked when they change. */
export function callerOfStream(context: CallContext, call: AnyCall): Caller {
  const caller = callerOf(context, call);
  const address = (): string | undefined => reachableAddress(caller.origin, context.isLoopbackOnly?.() ?? false);
  return { address, authority: () => call.getHost?.(), uses: new StreamUses(), ...caller };
}

/**
 * Like `callerOf`, plus the deadline of a unary call on the monotonic clock. The call itself uses the wall clock, and
 * would not notice a clock jump since it arrived.
 */
export function callerUntilDeadline(context: CallContext, call: AnyCall): Caller {
  const deadlineMs = context.clock.monotonicMs() + msLeft(context, call);
  const origin = call.getPeer();
  const address = (): string | undefined => reachableAddress(origin, context.isLoopbackOnly?.() ?? false);
  const authority = (): string | undefined => call.getHost?.();
  const known = {
    actor: anonymous,
    origin,
    deadlineMs: deadlineMs === Infinity ? undefined : deadlineMs,
    address,
    authority,
  };
  // Hot path: spreading objects or adding fields later is several times slower.
  return Object.assign(known, context.callers?.of(call));
}

/** Opens a stream once its caller is authenticated, which is asynchronous for external JWTs. */
export function openForCaller(context: CallContext, call: AnyCall & EventEmitter, open: () => void): void {
  const fail = (thrown: unknown): void => void call.emit('error', callStatusOf(toCallerError(context, thrown)));
  const begin = (): void => {
    if (call.cancelled) return;
    try {
      open();
    } catch (thrown) {
      fail(thrown);
    }
  };
  const prepared = context.callers?.prepare(call);
  if (prepared === undefined) begin();
  else prepared.then(begin).catch(fail);
}

/**
 * The address at which other clients can reach the far end of a connection; undefined if unknown. A loopback address
 * means a different machine to each client, unless all run on this one.
 *
 * @param peer address:port, an IPv6 address in brackets or not.
 */
export function reachableAddress(peer: string, isLoopbackOnly: boolean): string | undefined {
  const named = peer.slice(0, Math.max(0, peer.lastIndexOf(':')));
  const host = named.includes(':') ? named.replace(/^\[(.*)\]$/, '$1').replace(/^::ffff:(?=\d+\.)/i, '') : named;
  if (isIP(host) === 0 || host.includes('%')) return undefined;
  return !isLoopbackOnly && isLoopback(host) ? undefined : host;
}

/** Time until the deadline of a call: 0 or less if it has passed, Infinity if there is none. */
export function msLeft(context: CallContext, call: AnyCall): number {
  return Number(call.getDeadline()) - context.clock.wallMs();
}

/** The error that the caller gets. Anything except a RollcallError is a bug, of which the caller gets no details. */
export function toCallerError(context: CallContext, error: unknown): RollcallError {
  if (error instanceof RollcallError) return error;
  context.onError(error);
  return internalError();
}

/** How a call ended for its client: a response that came too late is not a success. */
export function outcomeOf(context: CallContext, call: AnyCall, error: RollcallError | undefined): CallOutcome {
  if (!call.cancelled) return error === undefined ? 'OK' : error.code;
  return msLeft(context, call) <= 0 ? 'DEADLINE_EXCEEDED' : 'CANCELLED';
}

/** Reports a stream's outcome to the observer, once. */
export class StreamRecord {
  readonly #context: CallContext;
  readonly #method: MethodName;
  readonly #startedMs: number;
  #isReported = false;

  constructor(context: CallContext, method: MethodName) {
    this.#context = context;
    this.#method = method;
    this.#startedMs = context.clock.monotonicMs();
  }

  end(outcome: CallOutcome): void {
    if (this.#isReported) return;
    this.#isReported = true;
    const durationMs = this.#context.clock.monotonicMs() - this.#startedMs;
    assert(durationMs >= 0, () => `a ${this.#method} stream lasted ${durationMs} ms`);
    this.#context.observer.callEnded(this.#method, outcome, durationMs);
  }
}

/** Notifies a blocking method that its call was cancelled. */
export interface EndingCall {
  on(event: 'cancelled', listener: () => void): unknown;
}

/** One unary method: from bytes to bytes. Each part may throw RollcallError. */
export interface UnaryMethod<Response> {
  readonly name: MethodName;
  run(request: Uint8Array, caller: Caller, call: EndingCall): Promise<Response>;
  render(response: Response): Uint8Array;
}
