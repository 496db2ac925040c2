import { callFailure } from '../base/call-failure.ts';
import { httpStatuses } from '../base/net/http-statuses.ts';
import type { ClientCode, ClientError } from '../client/client-error.ts';
import type { ResolvedEndpoint } from '../client/types.ts';

/** A call that the gateway refuses or cannot forward, with what to do next. */
export class Problem extends Error {
  readonly status: number;
  /** Of the answer, by lower-case names. */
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

/** An instance could not be reached, or has not answered. Only callers with a token get the message. */
export class InstanceProblem extends Problem {
  /** For the trace. */
  readonly code: string;

  constructor(status: number, service: string, { address, id, port }: ResolvedEndpoint, error: unknown) {
    const { code, next, what } = callFailure(error);
    super(status, `instance ${id} of ${service} at ${address}:${port}: ${what}; ${next}`);
    this.code = code;
  }
}

/** Of an instance that has had all its time. */
export function lateError(): Error {
  return Object.assign(new Error('no answer in time'), { code: 'TIMEOUT' });
}

/** For what has passed in a moment. */
export const soon = { 'retry-after': '1' } as const;

/** Any other error of the registry may pass. Callers of /register know a failed precondition as a conflict. */
const lasting: Partial<Record<ClientCode, number>> = {
  INVALID_ARGUMENT: httpStatuses.INVALID_ARGUMENT,
  PERMISSION_DENIED: httpStatuses.PERMISSION_DENIED,
  FAILED_PRECONDITION: httpStatuses.ABORTED,
  ABORTED: httpStatuses.ABORTED,
};
/** What callers know by the same name as the registry. */
const knownFields = /\b(address|id|metadata|port|protocol|tags|ttl|version|weight|zone)/;

/** What the registry has refused, with the field as callers of the gateway know it. */
export function problemOfRegistry({ code, field = '', message, retryAfterMs }: ClientError): Problem {
  const known = knownFields.exec(field)?.[1];
  const text = known !== undefined && message.startsWith(`${field}:`) ? known + message.slice(field.length) : message;
  const headers = retryAfterMs === undefined ? {} : { 'retry-after': `${Math.ceil(retryAfterMs / 1_000)}` };
  return new Problem(lasting[code] ?? 503, text, headers);
}
