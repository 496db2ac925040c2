import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { checkedAddress } from '../../client/connection/addresses.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { Membership } from '../../client/types.ts';
import type { CliContext, CliIo } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { contextOf, withRetryNotices } from '../context.ts';
import type { ForceFlags } from './force.ts';
import { confirmForce, withForce } from './force.ts';
import { showMembership, warnIfEvenVoters } from './membership-table.ts';
import { checkGone, operationErrorOf } from './operation-errors.ts';
import type { ReasonFlags } from './reason-option.ts';
import { withReason } from './reason-option.ts';

const membersExamples = `
Examples:
  rollcall cluster members
  rollcall cluster members --output json`;
const addExamples = `
Examples:
  rollcall cluster add 127.0.0.1:7441
  rollcall cluster add 127.0.0.1:7441 --learner`;
const promoteExamples = `
Examples:
  rollcall cluster promote d`;
const removeExamples = `
Examples:
  rollcall cluster remove c --reason "its disk fails"
  rollcall cluster remove c --force --yes`;
const transferExamples = `
Examples:
  rollcall cluster transfer
  rollcall cluster transfer b`;

const promoteRisk =
  'makes it a voter although it has not caught up: until it has, the cluster tolerates one failure fewer';
const removeRisk =
  'removes it although too few of the remaining voters answer: nothing can be written until a majority of them ' +
  'answers, and the id of the removed member can never be used again';

export function addMembershipCommands(cluster: Command, io: CliIo): void {
  addMembers(cluster, io);
  addAdd(cluster, io);
  addPromote(cluster, io);
  addRemove(cluster, io);
  addTransfer(cluster, io);
}

function addMembers(cluster: Command, io: CliIo): void {
  cluster
    .command('members')
    .summary('list the members of the cluster')
    .description('Lists the members according to the first server that responds. Works without a leader.')
    .addHelpText('after', membersExamples)
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      const membership = await ordered(context, (client) => client.cluster.members());
      await showMembership(context, membership);
      warnIfEvenVoters(context, membership);
    });
}

function addAdd(cluster: Command, io: CliIo): void {
  const add = cluster
    .command('add')
    .argument('<peer-address>', 'address of the new member for other members, host:port', parsePeerAddress)
    .summary('add a waiting member')
    .description(
      'Adds the empty member that waits at this address. It receives the log and becomes a voter by itself once it ' +
        'has caught up. A member started with --join needs no `cluster add`: it sends the request itself.',
    )
    .option('--learner', 'keep it a learner until it is promoted or replaces a voter');
  withReason(add)
    .addHelpText('after', addExamples)
    .action(async (peerAddress: string, flags: ReasonFlags & { readonly learner?: boolean }) => {
      const { learner: learnerOnly = false, reason = '' } = flags;
      const context = contextOf(add, io);
      const membership = await ordered(context, (client) =>
        client.cluster.addMember({ peerAddress, learnerOnly, reason }),
      );
      if (learnerOnly) checkLearner(membership, peerAddress);
      await printMembership(context, membership, addedText(membership, peerAddress));
    });
}

/** Members accept the addition of a voter without an effect, so that it can be repeated. */
function checkLearner({ members }: Membership, peerAddress: string): void {
  const voter = members.find((member) => member.peerAddress === peerAddress && member.kind !== 'learner');
  if (voter === undefined) return;
  const message = `${voter.memberId} (${peerAddress}) is already a voter, and cannot become a learner again`;
  const hint = 'keep it, or remove it and start a member with a new id, with --join and --learner';
  throw new CliError(exitCodes.conflict, message, hint);
}

function addedText({ members }: Membership, peerAddress: string): string {
  const added = members.find((member) => member.peerAddress === peerAddress);
  // The cluster identifies a member by id and directory, so it may list this one under another address.
  if (added === undefined) return `the member at ${peerAddress} already belongs to the cluster`;
  const name = `${added.memberId} (${peerAddress})`;
  if (added.kind !== 'learner') return `${name} is already a voter`;
  return `added ${name} as a learner${added.autoPromote ? ': it becomes a voter once it has caught up' : ''}`;
}

function addPromote(cluster: Command, io: CliIo): void {
  const promote = cluster
    .command('promote <member-id>')
    .summary('make a learner a voter')
    .description('Makes a learner a voter. It must have caught up with the log.');
  withReason(withForce(promote, 'promote it even if it has not caught up'))
    .addHelpText('after', promoteExamples)
    .action(async (memberId: string, flags: ForceFlags & ReasonFlags) => {
      const context = contextOf(promote, io);
      const force = await confirmForce(context, flags, promoteRisk);
      const { reason = '' } = flags;
      const membership = await ordered(context, (client) => client.cluster.promoteMember({ memberId, force, reason }));
      await printMembership(context, membership, `${memberId} is a voter`);
    });
}

function addRemove(cluster: Command, io: CliIo): void {
  const remove = cluster
    .command('remove <member-id>')
    .summary('remove a member permanently')
    .description(
      'Removes a member. Its id can never be used again, and the member stops when it learns of the removal. A ' +
        'leader hands over leadership when it is removed.',
    );
  withReason(withForce(remove, 'remove it even if too few of the other voters respond'))
    .addHelpText('after', removeExamples)
    .action(async (memberId: string, flags: ForceFlags & ReasonFlags) => {
      const context = contextOf(remove, io);
      const force = await confirmForce(context, flags, removeRisk);
      const { reason = '' } = flags;
      const membership = await ordered(context, (client) => client.cluster.removeMember({ memberId, force, reason }));
      checkGone(membership, memberId);
      await printMembership(context, membership, `removed ${memberId}: its id can never be used again`);
    });
}

function addTransfer(cluster: Command, io: CliIo): void {
  cluster
    .command('transfer [member-id]')
    .summary('hand over leadership')
    .description('Hands leadership to the named voter, or to the one whose log is most complete.')
    .addHelpText('after', transferExamples)
    .action(async (memberId: string | undefined, _flags: object, command: Command) => {
      const context = contextOf(command, io);
      const { output } = context;
      const leader = await ordered(context, (client) => client.cluster.transferLeadership(memberId));
      if (output.format === 'json') await output.json('rollcall.cluster-transfer.v1', { leader });
      else await output.lines([`${leader} leads`]);
    });
}

/** @throws CliError with what to try next. */
async function ordered<A>(context: CliContext, operation: (client: RollcallClient) => Promise<A>): Promise<A> {
  try {
    return await withRetryNotices(context, operation);
  } catch (error) {
    throw operationErrorOf(error);
  }
}

async function printMembership(context: CliContext, membership: Membership, what: string): Promise<void> {
  await showMembership(context, membership, what);
  warnIfEvenVoters(context, membership);
}

function parsePeerAddress(text: string): string {
  try {
    return checkedAddress(text);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    throw new InvalidArgumentError(`"${text}" is not a valid address; write host:port, e.g. 127.0.0.1:7441.`);
  }
}
