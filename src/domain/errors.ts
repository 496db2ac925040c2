/**
 * The errors that callers of Rollcall may get: a bad request or an unavailable service. A broken invariant is an
 * InvariantError instead (assert.ts) and ends the process.
 */

/** Canonical gRPC status names in use. */
export type StatusCode =
  | 'INVALID_ARGUMENT'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'FAILED_PRECONDITION'
  | 'ABORTED'
  | 'OUT_OF_RANGE'
  | 'RESOURCE_EXHAUSTED'
  | 'UNAVAILABLE'
  | 'DEADLINE_EXCEEDED'
  | 'UNAUTHENTICATED'
  | 'PERMISSION_DENIED'
  | 'UNIMPLEMENTED'
  | 'CANCELLED'
  | 'INTERNAL';

/** All reasons with their codes; callers get them as google.rpc.ErrorInfo.reason. */
export const reasonCodes = {
  /** A field is malformed or exceeds its limit; `field` names it. */
  INVALID_FIELD: 'INVALID_ARGUMENT',
  /** The bytes are not the protobuf message that the method takes. */
  MALFORMED_MESSAGE: 'INVALID_ARGUMENT',
  UNKNOWN_INSTANCE: 'NOT_FOUND',
  UNKNOWN_LEASE: 'NOT_FOUND',
  /** The session does not exist or has ended: it expired, was closed or was revoked. Open a new one. */
  UNKNOWN_SESSION: 'NOT_FOUND',
  /** Another stream has taken over the session; this one has ended. */
  SESSION_TAKEN: 'ABORTED',
  /** The condition `if_absent` was not met. */
  ALREADY_REGISTERED: 'ALREADY_EXISTS',
  /** The given incarnation is not the current one. */
  SUPERSEDED: 'FAILED_PRECONDITION',
  /** The condition `if_modify_revision` was not met: read the instance again and retry. */
  CHANGED_MEANWHILE: 'ABORTED',
  /** Another lease holds the lock. */
  LOCKED: 'FAILED_PRECONDITION',
  /** The same request id was used for another request. */
  REQUEST_ID_REUSED: 'FAILED_PRECONDITION',
  /** The revision or incarnation is older than a restore, which started a new history. */
  HISTORY_CHANGED: 'FAILED_PRECONDITION',
  /** The page token or resume point is not from this cluster. */
  OUT_OF_HISTORY: 'OUT_OF_RANGE',
  /** The member has reached a limit (calls, streams, watches, bytes); retry after the given time. */
  OVERLOADED: 'RESOURCE_EXHAUSTED',
  /** The certificate or token is missing, has expired, was revoked or is wrong. */
  UNAUTHENTICATED: 'UNAUTHENTICATED',
  /** The caller is authenticated, but lacks the permission. */
  PERMISSION_DENIED: 'PERMISSION_DENIED',
  /** The caller's permissions or credentials have changed: retry the call, or reopen the stream. */
  RIGHTS_CHANGED: 'UNAVAILABLE',
  /** There is no known leader or no quorum; nothing was proposed. */
  NO_LEADER: 'UNAVAILABLE',
  /** The write was certainly not accepted; it is safe to retry. */
  NOT_PROPOSED: 'UNAVAILABLE',
  /** The write may still be applied; retry with the same request id. */
  OUTCOME_UNKNOWN: 'UNAVAILABLE',
  /** The member has not applied the requested revision yet. */
  MEMBER_BEHIND: 'UNAVAILABLE',
  /** The member has no instances of the service from that other cluster. */
  REMOTE_UNAVAILABLE: 'UNAVAILABLE',
  /** The state of the member differs from that of the majority, so it serves nothing. */
  MEMBER_FENCED: 'UNAVAILABLE',
  /** The membership change is not possible. The fact `problem` gives the cause. */
  MEMBERSHIP_REFUSED: 'FAILED_PRECONDITION',
  /** After the change, fewer than a majority of the voters would respond. `force` removes or replaces anyway. */
  QUORUM_AT_RISK: 'FAILED_PRECONDITION',
  /** The change of roots or of a rule would make calls fail, or leave instances unprotected. `force` makes it anyway. */
  CALLS_AT_RISK: 'FAILED_PRECONDITION',
  /** The member has no company login, or cannot use its provider. */
  LOGIN_UNAVAILABLE: 'FAILED_PRECONDITION',
  /** The cluster issues no certificates: it has no root, or does not enforce permissions. */
  NOT_ISSUING: 'FAILED_PRECONDITION',
  /** This member has no issuer of the first root; try another one. */
  NO_ISSUER: 'UNAVAILABLE',
  /** Another membership change is in progress. */
  CHANGE_UNDER_WAY: 'UNAVAILABLE',
  /** The other member did not take over within an election timeout; the old leader still leads. */
  TRANSFER_FAILED: 'UNAVAILABLE',
  /** The member is starting or stopping. */
  NOT_SERVING: 'UNAVAILABLE',
  DEADLINE: 'DEADLINE_EXCEEDED',
  UNKNOWN_METHOD: 'UNIMPLEMENTED',
  CANCELLED: 'CANCELLED',
  INTERNAL: 'INTERNAL',
} as const satisfies Record<string, StatusCode>;

export type Reason = keyof typeof reasonCodes;

export function isReason(text: string): text is Reason {
  return Object.hasOwn(reasonCodes, text);
}

export interface RollcallErrorOptions {
  /** Path of the invalid field as in the proto file, e.g. `instance.endpoints[2].port`. */
  readonly field?: string;
  /** How long to wait before a retry. Absent: the same call would fail again. */
  readonly retryAfterMs?: number;
  /** Further facts for ErrorInfo.metadata, e.g. `{leader: 'b'}`; values are short and never user secrets. */
  readonly facts?: Readonly<Record<string, string>>;
  readonly cause?: unknown;
}

/** A bad request or an unavailable service, as the caller gets it. */
export class RollcallError extends Error {
  override readonly name = 'RollcallError';
  readonly reason: Reason;
  readonly code: StatusCode;
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
  readonly facts: Readonly<Record<string, string>>;

  constructor(reason: Reason, message: string, options: RollcallErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.reason = reason;
    this.code = reasonCodes[reason];
    this.field = options.field;
    this.retryAfterMs = options.retryAfterMs;
    this.facts = options.facts ?? {};
  }

  get retryable(): boolean {
    return this.retryAfterMs !== undefined;
  }
}

/** The error that a caller gets for a bug in the member. The details are only in the log. */
export function internalError(): RollcallError {
  return new RollcallError('INTERNAL', 'internal error; see the log of this member, or try another one');
}

/** INVALID_FIELD for one field: what is wrong with it, and what is allowed. */
export function invalidField(field: string, problem: string): RollcallError {
  return new RollcallError('INVALID_FIELD', `${field}: ${problem}`, { field });
}

/** INVALID_FIELD for a field that needs a newer member. */
export function tooNewField(
  field: string,
  problem: string = 'has fields that this member does not know',
): RollcallError {
  return new RollcallError('INVALID_FIELD', `${field}: ${problem}`, { field, facts: { problem: 'member-too-old' } });
}

/**
 * A write, sync or read of the disk failed, or the data read is corrupt. Nothing may be acknowledged after it: the
 * process ends with this message. A failed sync is never retried, since the system may have dropped the data.
 */
export class StorageError extends Error {
  override readonly name = 'StorageError';
  readonly kind: 'io' | 'damaged' | 'refused';
  readonly file: string;
  /** Byte offset of the corruption, if known. */
  readonly offset: number | undefined;

  constructor(
    kind: 'io' | 'damaged' | 'refused',
    file: string,
    message: string,
    options: { offset?: number; cause?: unknown } = {},
  ) {
    super(`${file}${options.offset === undefined ? '' : ` at byte ${options.offset}`}: ${message}`, {
      cause: options.cause,
    });
    this.kind = kind;
    this.file = file;
    this.offset = options.offset;
  }
}
