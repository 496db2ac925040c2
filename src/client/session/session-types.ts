import type { ClientError } from '../client-error.ts';
import type { CallOptions, Header, InstanceKey, SessionInstance, WholeKey } from '../types.ts';

/**
 * - `connecting`: the first session, or a new one after the last has ended, is being opened.
 * - `live`: everything is registered, except what was reported as lost, even while the stream is being reopened.
 * - `uncertain`: the time to live has run out since the last acknowledged ping was sent: the members may have removed
 *   everything. Changes to `live` or, if they have, to `connecting`.
 * - `ended`: closed, abandoned or failed; nothing more happens.
 */
export type SessionState = 'connecting' | 'live' | 'uncertain' | 'ended';

/**
 * Why an instance no longer belongs to the session: another process registered the id, another client deregistered it,
 * or it could not be registered again after the previous session had ended.
 */
export type LostCause = 'superseded' | 'deregistered' | 'not-restored';

export interface LostInstance {
  readonly key: WholeKey;
  readonly cause: LostCause;
  /** The current incarnation; 0 if there is none, or it is unknown. */
  readonly incarnation: number;
}

/** A new session has registered the instances of the previous one again. */
export interface Restored {
  /** Instances that were restored. The others are reported as lost. */
  readonly instances: number;
  readonly lost: number;
}

/** The events of a session. Listeners may call the session. */
export interface SessionListener {
  /** Called after each change of the session's `state`. */
  readonly onState?: ((state: SessionState) => void) | undefined;
  /** An instance is lost. Only `register` can register it again. */
  readonly onLost?: ((lost: LostInstance) => void) | undefined;
  /** The session had ended while it was disconnected, and its instances were registered again. */
  readonly onRestored?: ((restored: Restored) => void) | undefined;
  /** The stream broke or a member could not serve. The session continues by itself, on another member if possible. */
  readonly onTrouble?: ((error: ClientError) => void) | undefined;
  /** Called once: `undefined` after `close` and `abandon`, otherwise why the session cannot go on. */
  readonly onEnded?: (error: ClientError | undefined) => void;
}

export interface SessionOptions extends SessionListener, CallOptions {
  /** How long the instances stay without a ping, ms; 1,000 to 86,400,000, default 10,000. */
  readonly ttlMs?: number | undefined;
  /**
   * If the session ended while it was disconnected, register its instances again, but never take over those of other
   * processes. False: the session ends with UNKNOWN_SESSION. Default true.
   */
  readonly restore?: boolean | undefined;
}

export interface SessionCallOptions extends CallOptions {
  /** Time out after this; 1 to 600,000. Default: wait until the session ends. */
  readonly timeoutMs?: number | undefined;
}

export interface SessionRegistered {
  readonly header: Header;
  readonly incarnation: number;
  /** The id was already registered and has been taken over. */
  readonly replaced: boolean;
}

export interface SessionUpdated {
  readonly header: Header;
  readonly incarnation: number;
  /** False if the content was already the same. */
  readonly changed: boolean;
}

export interface SessionDeregisterOptions extends SessionCallOptions {
  /** Shown to watchers; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface SessionDeregistered {
  readonly header: Header;
  readonly existed: boolean;
}

export interface SessionRetireOptions extends SessionDeregisterOptions {
  /** The longest wait for watchers, ms; 1 to 86,400,000, default 5,000. It starts again after a move to another member. */
  readonly drainTimeoutMs?: number | undefined;
}

export interface SessionRetired extends SessionDeregistered {
  /** Watchers that had not acknowledged the drain in time, as far as known. */
  readonly unacknowledgedWatchers: number;
}

/**
 * Keeps the instances of one process registered over one stream. It renews them, moves to another member if its own
 * fails, resumes a session that is still alive, and restores one that has ended.
 *
 * Calls may run at the same time. Those for one instance are carried out in order, and many go in one message. Each
 * rejects only with ClientError: a member's rejection, TOO_MANY if the local queue is full, CLOSED, TIMEOUT, or the
 * error that ended the session. If the cause of a timeout is known, such as UNREACHABLE, it replaces TIMEOUT. If
 * `mayHaveApplied` is true, the change may still have been applied.
 */
export interface Session {
  readonly state: SessionState;
  /** Also the lease of its instances. 0 while no session is open. */
  readonly sessionId: number;
  /** The number of its instances, as far as members have reported. */
  readonly size: number;
  /**
   * How long the session is certain to live, ms, counted from when the last acknowledged ping was sent. 0 or less: it
   * may have ended. Undefined: no session is open.
   */
  readonly remainingMs: number | undefined;
  /** The incarnation of one of its instances. */
  incarnationOf(key: InstanceKey): number | undefined;
  /** Registers an instance, and takes over its id if necessary. Resolves once that is on a majority of disks. */
  register(instance: SessionInstance, options?: SessionCallOptions): Promise<SessionRegistered>;
  /** Replaces the content of one of its instances. SUPERSEDED or UNKNOWN_INSTANCE if it belongs to somebody else. */
  update(instance: SessionInstance, options?: SessionCallOptions): Promise<SessionUpdated>;
  /** Removes one of its instances. Resolves with `existed: false` if it was not registered. */
  deregister(key: InstanceKey, options?: SessionDeregisterOptions): Promise<SessionDeregistered>;
  /**
   * Removes one of its instances without losing calls: sets it to `draining`, waits for at least 1 s and until its
   * watchers have acknowledged that, and deregisters it. Keep serving until this resolves. If another process has taken
   * the id, it resolves with `existed: false`.
   *
   * Up to 100 calls of one turn wait together, and later calls of the session may wait behind them. Once the wait has
   * begun, `signal` and `timeoutMs` end it: the call rejects, and the instance is deregistered. If they end the call
   * before it is sent, the instance stays. With older members, waiting for watchers needs the permission `read`.
   */
  retire(key: InstanceKey, options?: SessionRetireOptions): Promise<SessionRetired>;
  /**
   * Finishes earlier calls, deregisters all instances, and resolves once that is acknowledged. Times out
   * after `timeoutMs` (default: the `callTimeoutMs` of the client); the instances then expire with their time to live.
   */
  close(options?: SessionCallOptions): Promise<void>;
  /** Ends at once without deregistering: the instances expire with their time to live. */
  abandon(): void;
}
