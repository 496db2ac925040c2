// The only module that decides by Rollcall's own sentences: those that released versions have sent or stored. Never
// reword them. New code sends a field instead.

/** The fact `problem` of an error; docs/reference/errors.md lists them. */
export type ErrorProblem = 'expired' | 'login-ended' | 'member-too-old' | 'restored';

interface Failure {
  readonly reason: string;
  readonly message: string;
  readonly facts: Readonly<Record<string, string>>;
}

const releasedProblems: readonly (readonly [reason: string, message: RegExp, problem: ErrorProblem])[] = [
  // An older member sees a policy of a new kind as missing.
  ['INVALID_FIELD', /\bpolicy: is missing|this member does not know|upgrade all members/, 'member-too-old'],
  ['LOCKED', /the cluster was restored a moment ago/, 'restored'],
  ['UNAUTHENTICATED', /\blog in again\b/, 'login-ended'],
  ['UNAUTHENTICATED', /\bexpired\b/, 'expired'],
];

/** The fact `problem`, which released members only say in their message. */
export function problemOf({ facts, message, reason }: Failure): string | undefined {
  return facts['problem'] ?? releasedProblems.find(([own, text]) => own === reason && text.test(message))?.[2];
}

// The reasons of changes. They are in the log and the history, so every version writes the same.

export const checksReason = 'health checks';
export const failedCheckReason = 'its check has failed for too long';

/** Success, SIGHUP, SIGINT and SIGTERM. */
const plannedCodes = new Set([0, 129, 130, 143]);

export function exitReason(exitCode: number): string {
  return `its command exited with ${exitCode}`;
}

export function signalReason(signal: string): string {
  return `stopped by ${signal}`;
}

/** `rollcall run` knows how its command has ended. */
export function isFromRun(reason: string): boolean {
  return /^(?:its command exited with|stopped by SIG)/.test(reason);
}

export function isCrash(reason: string): boolean {
  if (reason === failedCheckReason) return true;
  return !plannedCodes.has(Number(/^its command exited with (\d{1,10})$/.exec(reason)?.[1] ?? 0));
}
