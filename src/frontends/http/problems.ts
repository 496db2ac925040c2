import type { RollcallError } from '../../domain/errors.ts';
import { httpStatuses } from '../../base/net/http-statuses.ts';
import type { Page } from '../../daemon/http/routes.ts';

const problemType = 'application/problem+json; charset=utf-8';

/** Problem details as defined by RFC 9457. */
export function problemOf({ code, field, message, reason, retryAfterMs }: RollcallError): { readonly status: number } {
  const status = reason === 'UNKNOWN_METHOD' ? 404 : httpStatuses[code];
  const problem = { type: 'about:blank', title: code, status, detail: message, reason, field, retryAfterMs };
  return problem;
}

export function problemPage(error: RollcallError): Page {
  const { retryAfterMs } = error;
  const problem = problemOf(error);
  const { status } = problem;
  const headers: Record<string, string> = {};
  if (status === 401) headers['WWW-Authenticate'] = 'Bearer';
  if (retryAfterMs !== undefined) headers['Retry-After'] = `${Math.ceil(retryAfterMs / 1_000)}`;
  return { status, contentType: problemType, body: `${JSON.stringify(problem)}\n`, headers };
}
