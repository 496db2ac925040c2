import { ClientError } from '../../client/client-error.ts';
import type { Membership } from '../../client/types.ts';
import { configuredIdOf } from '../../domain/member-ids.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';

const members = 'rollcall cluster members';
const status = 'rollcall cluster status';

/** Hints for a rejected membership change, keyed by the error's `problem` fact. */
const hints: Readonly<Record<string, string>> = {
  'unknown-id': `see which members there are: \`${members}\``,
  'removed-before': 'an id can never be used again: give the new member another memberId and an empty directory',
  'directory-differs': 'start the new member with another memberId, or start this one with its old directory',
  'address-differs': 'to move a member to another address, see docs/operating/membership.md',
  unreachable: 'first start the member there with --join; use its address for members, not for clients',
  'forms-anew': 'restart the new member with --join ADDRESS, where ADDRESS is a member of this cluster',
  'former-answers':
    'wait until the old member times out; if it still runs, its directory is not lost: stop that process',
  'other-cluster': 'restart it with an empty directory and --join',
  'not-caught-up': `check its progress: \`${status}\`; then try again, or let it become a voter by itself`,
  'is-voter': `it already votes; to remove the other one: \`rollcall cluster remove ID\``,
  'not-voter': 'name a voter; see which members vote: `rollcall cluster members`',
  'not-learner': 'first add it: `rollcall cluster add PEER-ADDRESS --learner`',
  'no-voters-left': 'the last voter cannot be removed: stop it, or first add others',
  'too-many-members': 'remove a member that you do not need: `rollcall cluster remove ID`',
};

/** All other problems exit with `conflict`. */
const exitCodeByProblem: Readonly<Record<string, number>> = {
  'unknown-id': exitCodes.notFound,
  unreachable: exitCodes.unavailable,
};

/** Converts the error of a cluster operation to a CliError with a hint. */
export function operationErrorOf(error: unknown): unknown {
  if (!(error instanceof ClientError)) return error;
  const cliError = cliErrorOf(error);
  if (error.mayHaveApplied) return withHint(cliError, `check whether it was done: \`${members}\`, \`${status}\``);
  if (error.reason !== 'MEMBERSHIP_REFUSED') return cliError;
  const problem = problemOf(error);
  return withHint(cliError, hints[problem] ?? cliError.hint, exitCodeByProblem[problem]);
}

/** The id of a member that has joined again counts as removed, so its removal succeeds without an effect. */
export function checkGone({ members }: Membership, removedId: string, successorId?: string): void {
  const { memberId } = members.find((member) => configuredIdOf(member.memberId) === removedId) ?? {};
  if (memberId === undefined || memberId === removedId || memberId === successorId) return;
  const message = `${removedId} has joined again as ${memberId}, which is still a member`;
  throw new CliError(exitCodes.conflict, message, `remove that: \`rollcall cluster remove ${memberId}\``);
}

/** Whether a promotion was rejected because the learner has not caught up. */
export function isLagging(error: unknown): error is ClientError {
  return error instanceof ClientError && error.reason === 'MEMBERSHIP_REFUSED' && problemOf(error) === 'not-caught-up';
}

function problemOf({ facts }: ClientError): string {
  return facts['problem'] ?? '';
}

export function withHint({ message, ...facts }: CliError, hint: string, exitCode = facts.exitCode): CliError {
  return new CliError(exitCode, message, hint, facts);
}
