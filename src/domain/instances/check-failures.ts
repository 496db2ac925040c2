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
] as const;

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
};

/** A human-readable reason for a check failure. */
export function failureText(failure: (typeof checkFailures)[number] | 'unrecognised' | undefined): string {
  if (failure === undefined || failure === 'unrecognised') return 'for a reason that this version does not know';
  return texts[failure];
}

/** Whether a rollcall.v1.CheckFailure is only the absence of a response, which a partition causes too. */
export function isSilence(failure: number): boolean {
  const name = checkFailures[failure - 1];
  return name === 'timeout' || name === 'unreachable' || name === 'silent';
}
