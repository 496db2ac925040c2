import type { ServiceError } from '@grpc/grpc-js';
import { status } from '@grpc/grpc-js';
import type { Reason } from '../domain/errors.ts';
import { isReason, reasonCodes } from '../domain/errors.ts';
import { connectFailure } from '../base/net/connect-failure.ts';
import { google } from '../gen/rollcall.js';

/** Names of the gRPC status codes. */
export type ClientCode = Exclude<keyof typeof status, number>;

/**
 * What went wrong: the reason of a member (src/domain/errors.ts), or one of the client.
 *
 * - UNREACHABLE: no connection; nothing was sent.
 * - BROKEN: the connection ended during the call.
 * - TIMEOUT: no response in time.
 * - TOO_MANY: a limit of this client (limits.ts).
 * - CLOSED: the client, watch or keeper was closed.
 * - CANCELLED: the AbortSignal of the call was aborted; `cause` is its reason.
 * - BAD_ANSWER: the member broke the protocol.
 * - UNRECOGNISED: an error from a newer member, a server that is not Rollcall, or a lease keeper's listener.
 * - NOT_CALLABLE: a service has no instance to call.
 * - NO_IDENTITY: a call needs this program's identity, which is missing or unreadable; nothing was sent.
 */
export type ClientReason = Reason | (typeof ownReasons)[number];

/** Reasons that originate in the client; docs/reference/json.md lists them. */
export const ownReasons = [
  'UNREACHABLE',
  'BROKEN',
  'TIMEOUT',
  'TOO_MANY',
  'CLOSED',
  'CANCELLED',
  'BAD_ANSWER',
  'UNRECOGNISED',
  'NOT_CALLABLE',
  'NO_IDENTITY',
] as const;

export interface ClientErrorOptions {
  readonly field?: string | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly address?: string | undefined;
  readonly mayHaveApplied?: boolean;
  readonly facts?: Readonly<Record<string, string>> | undefined;
  readonly cause?: unknown;
}

/** The only error that the methods of a client throw or reject with. */
export class ClientError extends Error {
  override readonly name = 'ClientError';
  /** The gRPC status code, such as `UNAVAILABLE`. */
  readonly code: ClientCode;
  /** The exact cause. Decide by this, not by the message. */
  readonly reason: ClientReason;
  /** Path of the invalid field as in the proto files, e.g. `instance.endpoints[2].port`. */
  readonly field: string | undefined;
  /** The retry delay that the member requested. */
  readonly retryAfterMs: number | undefined;
  /** `host:port` of the member that was tried last, if any. */
  readonly address: string | undefined;
  /** For writes: the change may have been applied although it was not acknowledged. */
  readonly mayHaveApplied: boolean;
  /** Machine-readable details; docs/reference/errors.md lists them. */
  readonly facts: Readonly<Record<string, string>>;

  constructor(code: ClientCode, reason: ClientReason, message: string, options: ClientErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = reason;
    this.field = options.field;
    this.retryAfterMs = options.retryAfterMs;
    this.address = options.address;
    this.mayHaveApplied = options.mayHaveApplied ?? false;
    this.facts = options.facts ?? {};
  }

  /** The same call may succeed later, or on another member. The client itself retries these until its deadline. */
  get retryable(): boolean {
    if (this.reason === 'CLOSED' || this.reason === 'TOO_MANY') return false;
    return this.code === 'UNAVAILABLE' || this.code === 'DEADLINE_EXCEEDED' || this.retryAfterMs !== undefined;
  }

  /** The error is specific to this member, so another can be tried without backoff. */
  get isOfOneMember(): boolean {
    return this.reason === 'NOT_SERVING' || this.reason === 'MEMBER_FENCED';
  }

  /** The server does not implement the method: the port is wrong, or the member runs another version. */
  get isForeign(): boolean {
    return this.code === 'UNIMPLEMENTED';
  }

  static invalidField(field: string, problem: string): ClientError {
    return new ClientError('INVALID_ARGUMENT', 'INVALID_FIELD', `${field}: ${problem}`, { field });
  }

  static closed(what: string): ClientError {
    return new ClientError('CANCELLED', 'CLOSED', `${what} is closed`);
  }

  /** The caller's AbortSignal has ended the call. */
  static cancelled({ reason }: AbortSignal, mayHaveApplied = false): ClientError {
    return new ClientError('CANCELLED', 'CANCELLED', 'the call was aborted by its signal', {
      cause: reason,
      mayHaveApplied,
    });
  }

  static badAnswer(address: string, problem: string, cause?: unknown, mayHaveApplied = false): ClientError {
    // UNAVAILABLE: another member, or a new stream, may succeed.
    return new ClientError('UNAVAILABLE', 'BAD_ANSWER', `${address} sent an invalid response: ${problem}`, {
      address,
      cause,
      mayHaveApplied,
    });
  }

  /** Converts an error embedded in a response, which has only a reason and a message. */
  static ofReason(address: string | undefined, reason: string, message: string): ClientError {
    if (!isReason(reason)) return new ClientError('UNKNOWN', 'UNRECOGNISED', `${reason}: ${message}`, { address });
    return new ClientError(reasonCodes[reason], reason, message, {
      address,
      retryAfterMs: reasonCodes[reason] === 'RESOURCE_EXHAUSTED' ? 1_000 : undefined,
    });
  }

  /**
   * Converts an encoded google.rpc.Status in a response.
   * @internal
   */
  static ofStatus(bytes: Uint8Array, address: string): ClientError {
    try {
      const { code, message } = google.rpc.Status.decode(bytes);
      const { reason, ...details } = detailsOf(bytes);
      return new ClientError(codeName(code), isReason(reason) ? reason : 'UNRECOGNISED', message, {
        address,
        ...details,
      });
    } catch (cause) {
      return ClientError.badAnswer(address, 'no google.rpc.Status', cause);
    }
  }

  /** Converts the error of grpc-js for a call to `address`. */
  static ofCall(error: ServiceError, address: string): ClientError {
    const details = detailsOf(error.metadata?.get(detailsKey)[0]);
    const code = codeName(error.code);
    const message = error.details === '' ? code : error.details;
    const { field, retryAfterMs, facts } = details;
    const options = { field, retryAfterMs, facts, address, cause: error };
    if (isReason(details.reason)) return new ClientError(code, details.reason, message, options);
    if (code === 'UNAUTHENTICATED' || code === 'PERMISSION_DENIED') {
      return new ClientError(code, code, `${address}: ${message}`, options);
    }
    const reason = connectionReason(error);
    if (reason === undefined) {
      const why = noClientPort(message);
      const own = why === undefined ? options : { ...options, facts: { problem: 'not-client-port' } };
      return new ClientError(code, 'UNRECOGNISED', `${address}: ${why ?? message}`, own);
    }
    if (reason === 'BROKEN') return new ClientError('UNAVAILABLE', reason, `${address}: ${message}`, options);
    const { problem, why } = whyUnreachable(message);
    const own = problem === undefined ? options : { ...options, facts: { problem } };
    return new ClientError('UNAVAILABLE', reason, `${address}: no connection (${why})`, own);
  }
}

/**
 * Whether `error` is more informative than `bestError`. From most to least informative: a response, a failed connection, a
 * refused connection, a timeout.
 */
export function tellsMore(error: ClientError, bestError: ClientError | undefined): boolean {
  if (error.reason === 'TIMEOUT') return false;
  if (error.reason !== 'UNREACHABLE' || bestError === undefined) return true;
  return bestError.reason === 'UNREACHABLE' && (nothingListens(bestError) || !nothingListens(error));
}

function nothingListens({ message }: ClientError): boolean {
  return message.includes('ECONNREFUSED');
}

/** Explains an unknown method: members know all of them on their client port, and none on other ports. */
function noClientPort(message: string): string | undefined {
  if (!/does not implement the method \/rollcall\.v1\.(?:Registry\/|Cluster\/Status)/.test(message)) return undefined;
  return 'this is not the client port of a member; use the port of `listen.client`, such as 127.0.0.1:7400';
}

/** grpc-js passes on only the text of a connection's error. */
function whyUnreachable(message: string): { readonly why: string; readonly problem?: string } {
  const why = connectFailure(message);
  if (why === 'TLS: wrong version number') return { why: 'this port does not use TLS, and this client does' };
  if (why.includes('before secure TLS connection')) return { why: `${why}; perhaps this port does not use TLS` };
  if (why.includes('certificate has expired')) return { why, problem: 'certificate-expired' };
  if (/unable to (?:verify|get)|self.signed/.test(why)) return { why, problem: 'certificate-untrusted' };
  // An HTTP/1 response causes the first error; a TLS server that offers only HTTP/1 causes the second.
  if (!why.startsWith('Protocol error') && !why.includes('no application protocol')) return { why };
  return {
    why: 'this is not a gRPC port, but perhaps the HTTP port of a member; use the port of `listen.client`',
    problem: 'not-client-port',
  };
}

function codeName(code: number): ClientCode {
  const name = status[code];
  return name === undefined ? 'UNKNOWN' : (name as ClientCode);
}

/** Classifies a connection failure by the grpc-js message; undefined if the server responded. */
function connectionReason(error: ServiceError): 'UNREACHABLE' | 'BROKEN' | undefined {
  if (error.code === status.UNAVAILABLE) {
    return /^(?:No connection established|Name resolution failed)/.test(error.details) ? 'UNREACHABLE' : 'BROKEN';
  }
  // HTTP/2 accepts no further stream on this connection. An error of the member itself would have a reason.
  if (error.code === status.RESOURCE_EXHAUSTED && error.details.startsWith('Bandwidth exhausted')) return 'BROKEN';
  // A member that was killed resets its streams; this client did not cancel the call.
  if (error.code === status.CANCELLED) return 'BROKEN';
  return error.code === status.INTERNAL && error.details.includes('RST_STREAM') ? 'BROKEN' : undefined;
}

interface Details {
  reason: string;
  field: string | undefined;
  retryAfterMs: number | undefined;
  facts: Readonly<Record<string, string>>;
}

const errorDomain = 'rollcall';
const detailsKey = 'grpc-status-details-bin';

/** Reads an encoded google.rpc.Status. Ignores details that cannot be read. */
function detailsOf(bytes: Uint8Array | string | undefined): Details {
  const details: Details = { reason: '', field: undefined, retryAfterMs: undefined, facts: {} };
  if (!(bytes instanceof Uint8Array)) return details;
  try {
    for (const { type_url, value } of google.rpc.Status.decode(bytes).details) {
      if (typeof type_url === 'string' && value instanceof Uint8Array) readDetail(details, type_url, value);
    }
  } catch {
    // The code and message are still valid if the trailer is malformed.
  }
  return details;
}

function readDetail(details: Details, typeUrl: string, value: Uint8Array): void {
  switch (typeUrl.slice(typeUrl.lastIndexOf('/') + 1)) {
    case 'google.rpc.ErrorInfo': {
      const info = google.rpc.ErrorInfo.decode(value);
      if (info.domain !== errorDomain) return;
      details.reason = info.reason;
      details.facts = info.metadata;
      return;
    }
    case 'google.rpc.RetryInfo': {
      const delay = google.rpc.RetryInfo.decode(value).retryDelay;
      details.retryAfterMs = (delay?.seconds ?? 0) * 1_000 + (delay?.nanos ?? 0) / 1_000_000;
      return;
    }
    case 'google.rpc.BadRequest':
      details.field = google.rpc.BadRequest.decode(value).fieldViolations[0]?.field ?? undefined;
      return;
    default:
    // Details that this version does not know.
  }
}
