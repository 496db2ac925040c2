import { must } from '../../base/assert.ts';
import type { Timer } from '../../base/clock.ts';
import type { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import type { ClientDefaults } from '../client-defaults.ts';
import { callListener } from '../call-listener.ts';
import { ClientError } from '../client-error.ts';
import { fromHeader, fromKey } from '../convert.ts';
import { checkWithin } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import { SessionHoldings } from './session-holdings.ts';
import { SessionLink, type SessionLinkOptions } from './session-link.ts';
import type { Operation, OperationParts, OperationResponse, OperationResult } from './session-operations.ts';
import { checkedName, checkReason, isInternal, sessionSpec } from './session-operations.ts';
import { keyOf, operationOf, prepareRepeat, settle } from './session-operations.ts';
import { SessionQueue } from './session-queue.ts';
import { type ListWatchers, retire } from './session-retire.ts';
import type * as session from './session-types.ts';
import { SessionWrites } from './session-writes.ts';
import type { DeregisterOptions, InstanceKey, SessionInstance, WholeKey } from '../types.ts';

export interface RegistrySessionOptions extends Omit<SessionLinkOptions, 'listener' | 'ttlMs'> {
  readonly session: session.SessionOptions;
  /** How long `close` may take by default. */
  readonly closeTimeoutMs: number;
  /** @internal */
  readonly defaults?: ClientDefaults;
  readonly listWatchers?: ListWatchers;
  readonly deregister?: (options: DeregisterOptions) => Promise<unknown>;
  readonly onRegistered?: (name: { readonly namespace: string; readonly service: string }) => void;
  readonly onGone: (session: RegistrySession) => void;
}

interface Closing {
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: ClientError) => void;
  timer: Timer | undefined;
  /** Some instances may belong to a session that has expired. */
  hasExpired: boolean;
}

/** Progress of registering the instances of an ended session again. */
interface Restoring {
  left: number;
  restored: number;
  lost: number;
}

const removalsAtOnceMax = 32;

/** The session that openSession returns: combines the stream, the waiting operations and the instances. */
export class RegistrySession implements session.Session {
  readonly #options: RegistrySessionOptions;
  readonly #listener: session.SessionListener;
  readonly #link: SessionLink;
  readonly #queue = new SessionQueue();
  readonly #writes: SessionWrites;
  readonly #holdings: SessionHoldings;
  /** Events for the listener, which are delayed until the state is consistent, because it may call the session. */
  #notifications: (() => void)[] = [];
  #notifiedState: session.SessionState = 'connecting';
  /** A session was open before: the next one registers its instances again. */
  #wasOpen = false;
  #restoring: Restoring | undefined;
  #closing: Closing | undefined;
  /** The running calls of `retire`, which `close` waits for. */
  readonly #retiring = new Set<AbortController>();
  #ended = false;
  #endError: ClientError | undefined;
  #lastTrouble: ClientError | undefined;

  /** For the client only: use RollcallClient.openSession. */
  constructor(options: RegistrySessionOptions) {
    this.#options = options;
    this.#listener = options.session;
    const { routes, openSlots, homeSlots, start, spread, failFast, clock, random } = options;
    const { ttlMs = clientLimits.sessionTtlMs } = options.session;
    this.#holdings = new SessionHoldings((lost) => this.#later(() => this.#listener.onLost?.(lost)));
    const listener = {
      onOpened: (opened: rollcall.v1.SessionOpened.$Properties, isNew: boolean) => this.#opened(opened, isNew),
      onWritten: (written: rollcall.v1.SessionWritten.$Properties) => this.#written(written),
      onLost: (lost: rollcall.v1.SessionLost.$Properties) => this.#noticed(lost),
      onRefused: (error: ClientError) => this.#writes.refused(error),
      onGone: (error: ClientError) => this.#gone(error),
      onClosed: () => this.#closed(),
      onFailed: (error: ClientError) => this.#end(error),
      onTrouble: (error: ClientError) => this.#troubled(error),
      onChange: () => this.#report(),
    };
    const slots = { openSlots, homeSlots };
    this.#link = new SessionLink({ routes, ...slots, start, spread, ttlMs, failFast, clock, random, listener });
    this.#writes = new SessionWrites({
      queue: this.#queue,
      send: (bytes) => this.#link.write(bytes, this.#writes.underWay[0]?.drainMs),
      onRefused: (operation, error) => this.#rejected(operation, error),
    });
    this.#link.start();
  }

  get state(): session.SessionState {
    if (this.#ended) return 'ended';
    const { remainingMs } = this;
    if (remainingMs === undefined || this.#restoring !== undefined) return 'connecting';
    return remainingMs > 0 ? 'live' : 'uncertain';
  }

  get sessionId(): number {
    return this.#link.sessionId;
  }

  get size(): number {
    return this.#holdings.size;
  }

  get remainingMs(): number | undefined {
    return this.#link.remainingMs;
  }

  incarnationOf(key: InstanceKey): number | undefined {
    return this.#holdings.incarnationOf(keyOf(this.#nameOf(key)));
  }

  async register(given: SessionInstance, options: session.SessionCallOptions = {}): Promise<session.SessionRegistered> {
    const instance = this.#options.defaults?.instance(given) ?? given;
    checkArguments.sessionInstance('instance', instance);
    const name = checkedName(instance);
    const max = clientLimits.sessionInstancesMax;
    const mayHold = this.#holdings.size + this.#queue.size + this.#writes.underWay.length;
    if (mayHold >= max && this.#holdings.incarnationOf(keyOf(name)) === undefined) {
      const message = `this session may have ${mayHold} instances, at most ${max} are allowed; open another session`;
      throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', message);
    }
    const { result, header } = await this.#call({ kind: 'register', name, spec: sessionSpec(instance) }, options);
    this.#options.onRegistered?.(name);
    return { header, incarnation: result.incarnation, replaced: result.status === 'replaced' };
  }

  async update(given: SessionInstance, options: session.SessionCallOptions = {}): Promise<session.SessionUpdated> {
    const instance = this.#options.defaults?.instance(given) ?? given;
    checkArguments.sessionInstance('instance', instance);
    const parts = { kind: 'update', name: checkedName(instance), spec: sessionSpec(instance) } as const;
    const { result, header } = await this.#call(parts, options);
    return { header, incarnation: result.incarnation, changed: result.status === 'updated' };
  }

  async deregister(
    key: InstanceKey,
    options: session.SessionDeregisterOptions = {},
  ): Promise<session.SessionDeregistered> {
    checkArguments.sessionKey('key', key);
    const { reason = '' } = options;
    checkReason(reason);
    const { result, header } = await this.#call({ kind: 'deregister', name: this.#nameOf(key), reason }, options);
    return { header, existed: result.status === 'deregistered' };
  }

  async retire(key: InstanceKey, options: session.SessionRetireOptions = {}): Promise<session.SessionRetired> {
    checkArguments.sessionKey('key', key);
    if (this.#closing !== undefined) throw this.#closedError();
    const { clock, listWatchers } = this.#options;
    const call = new AbortController();
    const parts = { clock, listWatchers, holdings: this.#holdings, send: this.#send.bind(this), ended: call.signal };
    this.#retiring.add(call);
    try {
      return await retire(parts, this.#nameOf(key), options);
    } finally {
      this.#retiring.delete(call);
      this.#pump();
    }
  }

  async close(options: session.SessionCallOptions = {}): Promise<void> {
    checkArguments.sessionCall('', options);
    const { timeoutMs = this.#options.closeTimeoutMs, signal } = options;
    checkWithin('timeoutMs', timeoutMs, 1, clientLimits.callTimeoutMsMax);
    if (this.#ended) return;
    if (this.#closing !== undefined) {
      await this.#closing.promise;
      return;
    }
    // Do not restore instances only to remove them.
    const hasExpired = this.#link.sessionId === 0 || this.#restoring !== undefined;
    this.#dropInternal();
    if (this.#link.sessionId === 0 && this.#holdings.size === 0) {
      this.#end(undefined);
      return;
    }
    const closing = (this.#closing = newClosing());
    const giveUp = (error: ClientError): void => {
      closing.reject(error);
      this.#end(undefined);
    };
    closing.timer = this.#options.clock.setTimer(timeoutMs, () => giveUp(this.#timeoutError(timeoutMs, true)));
    const abort = (): void => {
      if (signal !== undefined) giveUp(ClientError.cancelled(signal, true));
    };
    signal?.addEventListener('abort', abort);
    closing.hasExpired = hasExpired;
    if (this.#link.sessionId === 0) this.#closed();
    else this.#pump();
    try {
      if (signal?.aborted === true) abort();
      await closing.promise;
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  abandon(): void {
    this.#closing?.reject(ClientError.closed('the session'));
    this.#end(undefined);
  }

  #nameOf(key: InstanceKey): WholeKey {
    return checkedName(this.#options.defaults?.scoped(key) ?? key);
  }

  #closedError(): ClientError {
    return this.#endError ?? ClientError.closed('the session');
  }

  #call(parts: OperationParts, options: session.SessionCallOptions): Promise<OperationResponse> {
    if (this.#closing !== undefined) throw this.#closedError();
    return this.#send(parts, options);
  }

  #send(parts: OperationParts, options: session.SessionCallOptions): Promise<OperationResponse> {
    checkArguments.sessionCall('', options);
    const { timeoutMs, signal } = options;
    if (signal?.aborted === true) throw ClientError.cancelled(signal);
    if (timeoutMs !== undefined) checkWithin('timeoutMs', timeoutMs, 1, clientLimits.callTimeoutMsMax);
    if (this.#ended) throw this.#closedError();
    return new Promise((resolve, reject) => {
      const onOutcome = (outcome: OperationResponse | ClientError): void => {
        signal?.removeEventListener('abort', abort);
        const error = outcome instanceof ClientError ? outcome : rejectionOf(operation, outcome.result);
        if (error !== undefined) reject(error);
        else if (!(outcome instanceof ClientError)) resolve(outcome);
      };
      const operation = operationOf({ ...parts, onOutcome });
      this.#queue.assertRoom(operation.bytes.length, this.#writes.underWay.length);
      this.#queue.push(operation);
      const abort = (): void => {
        if (signal !== undefined) settle(operation, ClientError.cancelled(signal, this.#giveUp(operation)));
      };
      signal?.addEventListener('abort', abort);
      if (timeoutMs !== undefined) {
        operation.timer = this.#options.clock.setTimer(timeoutMs, () => this.#timedOut(operation, timeoutMs));
      }
      // Calls in the same turn go in one write.
      if (this.#queue.size === 1) queueMicrotask(() => this.#pump());
    });
  }

  /** Sends waiting operations unless a write is in progress; after the last, closes the session if requested. */
  #pump(): void {
    if (this.#ended || !this.#link.isOpen) return;
    if (this.#writes.next()) {
      // No caller waits for this drain any more.
      if (this.#writes.underWay.every(({ drainMs, settled }) => settled && drainMs !== undefined)) this.#link.endWait();
    } else if (this.#closing !== undefined && this.#retiring.size === 0) {
      this.#link.halfClose();
    }
  }

  #opened(opened: rollcall.v1.SessionOpened.$Properties, isNew: boolean): string | undefined {
    const lastSequence = opened.lastSequence ?? 0;
    if (isNew) {
      if (lastSequence !== 0) return `write ${lastSequence} as the last one of a new session`;
      this.#restore();
    } else {
      const violation = this.#writes.resume(lastSequence);
      if (violation !== undefined) return violation;
      if (opened.moreLost === true) this.#queue.unshift(this.#holdings.verifyAll(this.#writes.underWay));
    }
    this.#lastTrouble = undefined;
    this.#pump();
    return undefined;
  }

  /** Registers the instances of the previous session again, unless the caller has changed them since. */
  #restore(): void {
    if (!this.#wasOpen) {
      this.#wasOpen = true;
      return;
    }
    const operations = this.#holdings.restoreAll((key) => {
      const first = this.#queue.first(key);
      return first !== undefined && first.kind !== 'update';
    });
    this.#queue.unshift(operations);
    this.#restoring = { left: operations.length, restored: 0, lost: 0 };
    this.#restoredOne(undefined);
  }

  #restoredOne(isBack: boolean | undefined): void {
    const restoring = this.#restoring;
    if (restoring === undefined) return;
    if (isBack !== undefined) restoring.left -= 1;
    if (isBack === true) restoring.restored += 1;
    if (isBack === false) restoring.lost += 1;
    if (restoring.left > 0) return;
    this.#restoring = undefined;
    const { restored: instances, lost } = restoring;
    this.#later(() => this.#listener.onRestored?.({ instances, lost }));
  }

  #written(written: rollcall.v1.SessionWritten.$Properties): string | undefined {
    const responses = this.#writes.answered(written);
    if (typeof responses === 'string') return responses;
    const header = fromHeader(written.header);
    for (const [operation, result] of responses) {
      this.#holdings.take(operation, result);
      if (operation.kind === 'restore') this.#restoredOne(result.status !== 'refused');
      settle(operation, { result, header });
    }
    this.#queue.unshift(this.#holdings.answered());
    this.#pump();
    return undefined;
  }

  #noticed({ key, incarnation }: rollcall.v1.SessionLost.$Properties): void {
    const notice = { name: fromKey(key), incarnation: incarnation ?? 0 };
    this.#queue.unshift(this.#holdings.notice(notice, this.#writes.underWay));
    this.#pump();
  }

  #rejected(operation: Operation, error: ClientError): void {
    settle(operation, error);
    if (operation.kind !== 'restore') return;
    this.#holdings.drop(operation);
    this.#restoredOne(false);
  }

  /** Handles the end of the session: opens a new one, unless the caller wanted it to end. */
  #gone(error: ClientError): void {
    if (this.#closing !== undefined) {
      this.#closing.hasExpired = true;
      this.#closed();
      return;
    }
    if (this.#options.session.restore === false) {
      this.#end(error);
      return;
    }
    this.#troubled(error);
    const sent = this.#writes.takeBack().filter((operation) => !isInternal(operation) && !operation.settled);
    for (const operation of sent) prepareRepeat(operation, this.#holdings.incarnationOf(operation.key) ?? 0);
    this.#dropInternal();
    this.#queue.unshift(sent);
    this.#restoring = undefined;
  }

  /** Under `fail-open full`, the instances of an expired session get calls until they are deregistered. */
  #closed(): void {
    const { deregister } = this.#options;
    const expired = this.#closing?.hasExpired === true ? this.#holdings.all() : [];
    if (deregister === undefined || expired.length === 0) {
      this.#end(undefined);
      return;
    }
    this.#link.stop();
    const removeRest = async (): Promise<void> => {
      for (let next = expired.pop(); next !== undefined && !this.#ended; next = expired.pop()) {
        // The id may belong to another process by now. Errors are ignored, since the registration has ended anyway.
        await deregister({ reason: 'the session was closed', ...next }).catch(() => undefined);
      }
    };
    void Promise.all(Array.from({ length: removalsAtOnceMax }, removeRest)).then(() => this.#end(undefined));
  }

  #dropInternal(): void {
    this.#queue.unshift(this.#queue.clear().filter((operation) => !isInternal(operation)));
    this.#restoring = undefined;
  }

  #troubled(error: ClientError): void {
    this.#lastTrouble = error;
    this.#later(() => this.#listener.onTrouble?.(error));
  }

  #timedOut(operation: Operation, timeoutMs: number): void {
    settle(operation, this.#timeoutError(timeoutMs, this.#giveUp(operation)));
  }

  /** Dequeues the operation if it is still queued. Returns whether it may have been applied. */
  #giveUp(operation: Operation): boolean {
    const waited = this.#queue.remove(operation);
    return operation.sent || !waited;
  }

  #timeoutError(timeoutMs: number, mayHaveApplied: boolean): ClientError {
    const trouble = this.#link.isOpen ? undefined : this.#lastTrouble;
    const message = `no answer within ${timeoutMs} ms${trouble === undefined ? '' : `: ${trouble.message}`}`;
    const code = trouble === undefined ? 'DEADLINE_EXCEEDED' : trouble.code;
    return new ClientError(code, trouble?.reason ?? 'TIMEOUT', message, {
      address: trouble?.address,
      facts: trouble?.facts,
      mayHaveApplied,
    });
  }

  #later(report: () => void): void {
    this.#notifications.push(report);
  }

  #report(): void {
    while (this.#notifications.length > 0) {
      const notifications = this.#notifications;
      this.#notifications = [];
      for (const report of notifications) callListener(report);
    }
    const { state } = this;
    if (state === this.#notifiedState) return;
    this.#notifiedState = state;
    callListener(() => this.#listener.onState?.(state));
  }

  #end(error: ClientError | undefined): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#endError = error;
    this.#link.stop();
    for (const call of this.#retiring) call.abort();
    const cause = error ?? ClientError.closed('the session');
    for (const operation of [...this.#writes.takeBack(), ...this.#queue.clear()]) {
      settle(operation, withOutcome(cause, operation.sent));
    }
    this.#holdings.clear();
    this.#restoring = undefined;
    const closing = this.#closing;
    closing?.timer?.cancel();
    if (error === undefined) closing?.resolve();
    else closing?.reject(error);
    this.#options.onGone(this);
    this.#report();
    callListener(() => this.#listener.onEnded?.(error));
  }
}

/** Undefined if the operation was not rejected. */
function rejectionOf({ drainMs, repeated, kind, key }: Operation, result: OperationResult): ClientError | undefined {
  if (result.status !== 'refused') return undefined;
  const { errorReason, errorMessage } = result;
  // The instance has a new owner, so this process has nothing to retire.
  if (drainMs !== undefined && errorReason === 'SUPERSEDED') return undefined;
  const message = errorMessage === '' ? `${kind} of ${key} was refused` : errorMessage;
  return withOutcome(ClientError.ofReason(undefined, errorReason, message), repeated);
}

function withOutcome(error: ClientError, mayHaveApplied: boolean): ClientError {
  const { code, reason, message, field, retryAfterMs, address } = error;
  return new ClientError(code, reason, message, {
    field,
    retryAfterMs,
    address,
    facts: error.facts,
    mayHaveApplied,
    cause: error,
  });
}

function newClosing(): Closing {
  let settleWith: Pick<Closing, 'resolve' | 'reject'> | undefined;
  const promise = new Promise<void>((resolve, reject) => {
    settleWith = { resolve, reject };
  });
  return { promise, ...must(settleWith, 'executor of a promise'), timer: undefined, hasExpired: false };
}
