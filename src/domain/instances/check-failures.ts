/** In the order of rollcall.v1.CheckFailure, starting at 1. */
export const checkFailures = [
  'refused',
  'timeout',
  'unreachable',
  'name',
  'tls',
  'protocol',
  'status',
  'silent',
  'reported',
  'pending',
] as const;

/** The rollcall.v1.CheckFailure of a new instance: it gets no calls yet, but it has not failed either. */
export const pendingFailure: number = checkFailures.indexOf('pending') + 1;

const texts: Readonly<Record<(typeof checkFailures)[number], string>> = {
  refused: 'the port refuses connections',
  timeout: 'no answer in time',
  unreachable: 'there is no route to the address',
  name: 'the host name has no address',
  tls: 'the TLS handshake fails',
  protocol: 'connection closed, or invalid response',
  status: 'the response has a bad status',
  silent: 'the service did not report in time',
  reported: 'the service reports a failure',
  pending: 'it waits for its first check',
};

/** A human-readable reason for a check failure. */
export function failureText(failure: (typeof checkFailures)[number] | 'unrecognised' | undefined): string {
  if (failure === undefined || failure === 'unrecognised') return 'for a reason that this version does not know';
  return texts[failure];
}

/** Whether two rollcall.v1.CheckFailure values differ at most in the reason for a failure. */
export function isSameResult(a: number, b: number): boolean {
  return a > 0 === b > 0 && (a === pendingFailure) === (b === pendingFailure);
}

/** Whether a rollcall.v1.CheckFailure is only the absence of a response, which a partition causes too. */
export function isSilence(failure: number): boolean {
  const name = checkFailures[failure - 1];
  return name === 'timeout' || name === 'unreachable' || name === 'silent';
}
