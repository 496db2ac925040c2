import { unreachable } from '../base/assert.ts';
import type { ClientCode, ClientError, ClientReason } from '../client/client-error.ts';
import { problemOf } from '../domain/released-texts.ts';

/** The exit codes of the process; docs/reference/cli.md explains each. */
export const exitCodes = {
  ok: 0,
  other: 1,
  usage: 2,
  notFound: 3,
  denied: 4,
  unavailable: 5,
  conflict: 6,
  timeout: 7,
  rolledBack: 8,
  /** Of `apply --diff`. Unlike the 1 of `diff`, no failure has it. */
  different: 9,
  interrupted: 130,
} as const;

/** Error reasons specific to the CLI; docs/reference/json.md lists them. */
export const commandReasons = [
  'USAGE',
  'UNKNOWN_SERVICE',
  'UNKNOWN_KEY',
  'NOT_ACKNOWLEDGED',
  'STILL_DRAINED',
  'NOT_READY',
  'CALL_FAILED',
  'PORT_IN_USE',
  'COMMAND_NOT_FOUND',
  'COMMAND_NOT_STARTED',
  'OUTPUT_FAILED',
  'REGISTRY_FAILED',
  'FAULT',
] as const;
export type CommandReason = ClientReason | (typeof commandReasons)[number];

/** The machine-readable part of an error; `rollcall.error.v1` in docs/reference/json.md. */
export interface ErrorFacts {
  /** Default: `USAGE`. */
  readonly reason?: CommandReason;
  /** Name of a gRPC status code. Default: the one for the exit code. */
  readonly code?: ClientCode;
  /** The offending field, option or argument. */
  readonly field?: string | undefined;
  readonly mayHaveApplied?: boolean;
  readonly retryAfterMs?: number | undefined;
}

/** A failure of a command: what happened, and what to try next. */
export class CliError extends Error {
  override readonly name = 'CliError';
  /** One of `exitCodes`, or the exit code of a child process. */
  readonly exitCode: number;
  readonly hint: string;
  readonly reason: CommandReason;
  readonly code: ClientCode;
  readonly field: string | undefined;
  readonly mayHaveApplied: boolean;
  readonly retryAfterMs: number | undefined;

  constructor(exitCode: number, message: string, hint: string, facts: ErrorFacts = {}) {
    super(message);
    this.exitCode = exitCode;
    this.hint = hint;
    this.reason = facts.reason ?? 'USAGE';
    this.code = facts.code ?? usualCodes.get(exitCode) ?? 'UNKNOWN';
    this.field = facts.field;
    this.mayHaveApplied = facts.mayHaveApplied ?? false;
    this.retryAfterMs = facts.retryAfterMs;
  }
}

const usualCodes: ReadonlyMap<number, ClientCode> = new Map([
  [exitCodes.usage, 'INVALID_ARGUMENT'],
  [exitCodes.notFound, 'NOT_FOUND'],
  [exitCodes.unavailable, 'UNAVAILABLE'],
  [exitCodes.conflict, 'FAILED_PRECONDITION'],
  [exitCodes.timeout, 'DEADLINE_EXCEEDED'],
]);

/**
 * Converts a ClientError to a CliError.
 *
 * @param takesStale The command is a read that could be given --stale, and was not.
 */
export function cliErrorOf(error: ClientError, takesStale = false): CliError {
  const { code, reason, field, mayHaveApplied, retryAfterMs } = error;
  // The message of OUTCOME_UNKNOWN says so already.
  const maybe = mayHaveApplied && reason !== 'OUTCOME_UNKNOWN' ? '. The change may still have been applied' : '';
  return new CliError(exitCodeOf(code, reason), `${error.message}${maybe}`, hintOf(error, takesStale), {
    reason,
    code,
    field,
    mayHaveApplied,
    retryAfterMs,
  });
}

function exitCodeOf(code: ClientCode, reason: ClientReason): number {
  if (reason === 'BAD_ANSWER') return exitCodes.other;
  if (reason === 'LOGIN_UNAVAILABLE') return exitCodes.unavailable;
  switch (code) {
    case 'OK':
      return exitCodes.ok;
    case 'INVALID_ARGUMENT':
    case 'OUT_OF_RANGE':
      return exitCodes.usage;
    case 'NOT_FOUND':
      return exitCodes.notFound;
    case 'PERMISSION_DENIED':
    case 'UNAUTHENTICATED':
      return exitCodes.denied;
    case 'UNAVAILABLE':
    case 'RESOURCE_EXHAUSTED':
      return exitCodes.unavailable;
    case 'ALREADY_EXISTS':
    case 'FAILED_PRECONDITION':
    case 'ABORTED':
      return exitCodes.conflict;
    case 'DEADLINE_EXCEEDED':
      return exitCodes.timeout;
    case 'CANCELLED':
    case 'UNKNOWN':
    case 'UNIMPLEMENTED':
    case 'INTERNAL':
    case 'DATA_LOSS':
      return exitCodes.other;
    default:
      return unreachable(code);
  }
}

/** Maps request fields to their options, where the names differ. */
const optionOf: ReadonlyMap<string, string> = new Map([
  ['namespace', '--namespace or ROLLCALL_NAMESPACE'],
  ['service', "the service's name (-n names its namespace)"],
  ['tls.ca', '--ca or ROLLCALL_CA'],
  ['tls.certificate', '--certificate or ROLLCALL_CERTIFICATE'],
  ['tls.key', '--key or ROLLCALL_KEY'],
  ['tokenFile', '--token-file or ROLLCALL_TOKEN_FILE'],
  ['ttl_ms', '--ttl'],
]);

/** The advice if no member responds. */
export const startHint =
  'a member that was just started needs a moment; otherwise name running members with --server host:port,host:port, ' +
  'or start one to try: `rollcall dev`';
const status = 'rollcall cluster status';
const lookHint = `check whether it was applied: \`rollcall discover SERVICE\`, \`${status}\``;

/** By the fact `problem`. */
const problemHints: ReadonlyMap<string, string> = new Map([
  ['not-client-port', 'correct --server or ROLLCALL_SERVER'],
  ['certificate-expired', 'check your clock, or renew the certificates of the members: `rollcall certs renew`'],
  ['certificate-untrusted', 'name the ca.crt of this cluster with --ca or ROLLCALL_CA'],
  ['member-too-old', `a member is too old for this; upgrade all, and see their levels with \`${status} --wide\``],
  ['login-ended', 'run `rollcall login`'],
  ['expired', 'get a new token or certificate, and name its file if the path changes'],
]);

function hintOf(error: ClientError, takesStale: boolean): string {
  if (error.mayHaveApplied) return lookHint;
  const ofProblem = problemHints.get(problemOf(error) ?? '');
  if (ofProblem !== undefined) return ofProblem;
  const { reason } = error;
  if (reason === 'CALLS_AT_RISK')
    return `do that and run the command again${error.field === 'force' ? ', or accept the risk with --force' : ''}`;
  if (reason === 'NOT_ISSUING' || reason === 'NO_ISSUER' || reason === 'NO_IDENTITY')
    return 'see docs/guides/secure-calls.md';
  if (reason === 'LOGIN_UNAVAILABLE')
    return 'try again later, or name other credentials: --certificate and --key, or --token-file';
  return hintByReason(reason, error, takesStale);
}

type CommonReason = Exclude<
  ClientReason,
  'CALLS_AT_RISK' | 'LOGIN_UNAVAILABLE' | 'NO_IDENTITY' | 'NO_ISSUER' | 'NOT_ISSUING'
>;

function hintByReason(reason: CommonReason, error: ClientError, takesStale: boolean): string {
  switch (reason) {
    case 'UNREACHABLE':
      return startHint;
    case 'NO_LEADER':
    case 'NOT_PROPOSED':
    case 'NOT_SERVING':
    case 'MEMBER_FENCED':
      return `see which members answer: \`${status}\`${takesStale ? '; --stale works without a leader' : ''}`;
    case 'OUTCOME_UNKNOWN':
    case 'BROKEN':
      return lookHint;
    case 'REMOTE_UNAVAILABLE':
      return 'check the status of the remote cluster: `rollcall remote list`';
    case 'MEMBER_BEHIND':
      return `try again, or name another member with --server; check their lag: \`${status}\``;
    case 'OVERLOADED':
    case 'TOO_MANY':
      return 'try again in a moment';
    case 'TIMEOUT':
    case 'DEADLINE':
      return `try again with a longer --timeout; see the state of the members: \`${status}\``;
    case 'ALREADY_REGISTERED':
      return 'see the registered instance: `rollcall discover SERVICE`; to take the id over, leave out --if-absent';
    case 'SUPERSEDED':
    case 'CHANGED_MEANWHILE':
    case 'UNKNOWN_INSTANCE':
      return 'see what is registered now, and its incarnation: `rollcall discover SERVICE`';
    case 'LOCKED':
      return 'see who has it and who waits: `rollcall locks`; wait longer with --wait';
    case 'UNKNOWN_LEASE':
      return 'register with --ttl, or first grant a lease';
    case 'UNKNOWN_SESSION':
    case 'SESSION_TAKEN':
      return 'run the command again: it starts a new session';
    case 'HISTORY_CHANGED':
    case 'OUT_OF_HISTORY':
      return 'start again without the old revision';
    case 'MEMBERSHIP_REFUSED':
    case 'CHANGE_UNDER_WAY':
      return 'see the members, and any change in progress: `rollcall cluster members`';
    case 'QUORUM_AT_RISK':
      return `restart the silent members (\`${status}\`) or first add others; --force removes or replaces anyway`;
    case 'TRANSFER_FAILED':
      return `check the lag of the other members: \`${status}\``;
    case 'INVALID_FIELD':
    case 'MALFORMED_MESSAGE':
    case 'REQUEST_ID_REUSED':
      return `correct ${optionOf.get(error.field ?? '') ?? 'it'} and run the command again; --help shows examples`;
    case 'UNKNOWN_METHOD':
    case 'UNRECOGNISED':
    case 'BAD_ANSWER':
      return 'check that --server names Rollcall members of this version: `rollcall --version`';
    case 'UNAUTHENTICATED':
      return 'name your files with --ca, --certificate and --key, or --token-file; or run `rollcall login`';
    case 'PERMISSION_DENIED':
      return 'see who you are with `rollcall whoami`, and add --can to test a permission';
    case 'NOT_CALLABLE':
      return 'see why: `rollcall explain`';
    case 'RIGHTS_CHANGED':
    case 'CANCELLED':
    case 'CLOSED':
      return 'run the command again';
    case 'INTERNAL':
      return 'see the log of that member';
    default:
      return unreachable(reason);
  }
}
