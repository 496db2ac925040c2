import { rollcall } from '../../gen/rollcall.js';
import type { ProbeResult } from '../health/probe.ts';

const { CheckFailure } = rollcall.v1;

export const failures = {
  none: CheckFailure.CHECK_FAILURE_UNSPECIFIED,
  refused: CheckFailure.CHECK_FAILURE_REFUSED,
  timeout: CheckFailure.CHECK_FAILURE_TIMEOUT,
  unreachable: CheckFailure.CHECK_FAILURE_UNREACHABLE,
  name: CheckFailure.CHECK_FAILURE_NAME,
  tls: CheckFailure.CHECK_FAILURE_TLS,
  protocol: CheckFailure.CHECK_FAILURE_PROTOCOL,
  status: CheckFailure.CHECK_FAILURE_STATUS,
} as const;

const dialFailures: ReadonlyMap<string, number> = new Map([
  ['ECONNREFUSED', failures.refused],
  // The connection was accepted and immediately reset.
  ['ECONNRESET', failures.protocol],
  ['ETIMEDOUT', failures.timeout],
  ['EHOSTUNREACH', failures.unreachable],
  ['ENETUNREACH', failures.unreachable],
]);

/** Classifies a connect error. Unlisted codes, such as EMFILE, are local problems. */
export function dialFailure(error: Error): ProbeResult {
  const code = codeOf(error);
  const failure = dialFailures.get(code);
  return failure === undefined ? { unknown: `cannot connect: ${code}` } : { failure };
}

/** Whether the host responded by refusing or resetting the connection. */
export function isRejection(result: ProbeResult): boolean {
  return 'failure' in result && (result.failure === failures.refused || result.failure === failures.protocol);
}

/**
 * The more informative of two results for a name with several addresses. An address that this machine cannot even try
 * (usually IPv6) must not mask the result of another.
 */
export function mostInformative(earlier: ProbeResult | undefined, latest: ProbeResult): ProbeResult {
  return earlier !== undefined && weight(earlier) > weight(latest) ? earlier : latest;
}

function weight(result: ProbeResult): number {
  if (!('failure' in result)) return 0;
  return result.failure === failures.unreachable ? 1 : 2;
}

/** Classifies an error on an open connection; `otherwise` is the default. */
export function breakFailure(error: Error, otherwise: number): number {
  const code = codeOf(error);
  if (code === 'ETIMEDOUT') return failures.timeout;
  // A server that requires a client certificate says so after the handshake.
  return code.startsWith('ERR_SSL') ? failures.tls : otherwise;
}

function codeOf(error: Error): string {
  return 'code' in error ? String(error.code) : error.message;
}
