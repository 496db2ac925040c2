import { callFailure } from '../domain/call-failure.ts';
import { httpStatuses } from '../base/net/http-statuses.ts';
import type { ClientCode, ClientError } from '../client/client-error.ts';
import type { CalledEndpoint } from '../client/mutual-tls/mutual-tls.ts';

/** The error for a request that the gateway rejects or cannot forward, with advice for the caller. */
export class Problem extends Error {
  readonly status: number;
  /** Response headers, by lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  /** Further members of the problem details. */
  readonly more: object;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}, more: object = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
    this.more = more;
  }
}

/** An instance could not be reached, or has not responded. Only callers with a token get the message. */
export class InstanceProblem extends Problem {
  /** For the trace. */
  readonly code: string;

  constructor(status: number, service: string, { address, id, identity, port }: CalledEndpoint, error: unknown) {
    const { code, next, what } = callFailure(error, identity);
    super(status, `instance ${id} of ${service} at ${address}:${port}: ${what}; ${next}`);
    this.code = code;
  }
}

/** The error for a response timeout. */
export function timeoutError(): Error {
  return Object.assign(new Error('no answer in time'), { code: 'TIMEOUT' });
}

/** Headers for transient errors. */
export const retrySoonHeaders = { 'retry-after': '1' } as const;

/** Permanent registry errors; all others may be transient. /register reports a failed precondition as a conflict. */
const lasting: Partial<Record<ClientCode, number>> = {
  INVALID_ARGUMENT: httpStatuses.INVALID_ARGUMENT,
  PERMISSION_DENIED: httpStatuses.PERMISSION_DENIED,
  FAILED_PRECONDITION: httpStatuses.ABORTED,
  ABORTED: httpStatuses.ABORTED,
};
/** Fields with the same name in the gateway and the registry. */
const knownFields = /\b(address|id|metadata|port|protocol|tags|ttl|version|weight|zone)/;

/** Converts a registry error, using the gateway's name for the field. */
export function problemOfRegistry({ code, field = '', message, reason, retryAfterMs }: ClientError): Problem {
  if (reason === 'NO_IDENTITY') {
    return new Problem(503, `the gateway cannot call: ${message}; see \`identity\` in its configuration`);
  }
  const known = knownFields.exec(field)?.[1];
  const text = known !== undefined && message.startsWith(`${field}:`) ? known + message.slice(field.length) : message;
  const headers = retryAfterMs === undefined ? {} : { 'retry-after': `${Math.ceil(retryAfterMs / 1_000)}` };
  return new Problem(lasting[code] ?? 503, text, headers);
}
