import { type Command, Option } from 'commander';
import type { RollcallClient } from '../../client/client.ts';
import { type CallerMode, callerModes, type CallerRule } from '../../domain/security/caller-rule.ts';
import { callerText, type NamedService } from '../../domain/security/spiffe-id.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { checkGivenService } from '../instances/instance-options.ts';
import { collecting, single } from '../values.ts';
import { showCallers, showProposal, showRules } from './callers-text.ts';
import {
  type ChangeFlags,
  changeOf,
  untilConfirmed,
  untilSafe,
  warnOfOlderMembers,
  withChangeOptions,
} from './guarded-change.ts';

const help = `
Modes:
  open     relays accept everybody, and callers use plaintext
  report   relays accept everybody; callers with an identity use TLS
  enforce  relays accept only the listed callers

A caller is SERVICE in this namespace, NAMESPACE/SERVICE, or a SPIFFE ID.

Examples:
  rollcall callers pay --mode report
  rollcall callers pay --propose
  rollcall callers pay --mode enforce --allow web,billing/invoices
  rollcall callers pay --withdraw web
  rollcall callers pay --forget pay-3
  rollcall callers pay`;

interface CallersFlags extends ChangeFlags {
  readonly mode?: CallerMode;
  readonly allow?: readonly string[];
  readonly withdraw?: readonly string[];
  readonly identity?: string;
  readonly propose?: true;
  readonly remove?: true;
  readonly forget?: readonly string[];
}

const edits = ['mode', 'allow', 'withdraw', 'identity'];

export function addCallersCommand(program: Command, io: CliIo): void {
  const callers = program
    .command('callers [service]')
    .summary('show or set who may call a service')
    .description(
      'Shows the rule of a service, and who has called its relays; without a service, all rules. The options change ' +
        'the rule, and wait until its relays have it. That needs the permission admin for the service.',
    )
    .addOption(new Option('--mode <mode>', 'see below').choices(callerModes))
    .option('--allow <callers>', 'add these callers, separated by commas; may be repeated', collecting(String))
    .option('--withdraw <callers>', 'remove these callers; relays close their connections', collecting(String))
    .option('--identity <id>', 'the SPIFFE ID of its instances, if another issuer names them differently', single)
    .addOption(
      new Option('--propose', 'print the command that enforces the callers seen so far').conflicts([
        ...edits,
        'remove',
      ]),
    )
    .addOption(new Option('--remove', 'remove a rule whose mode is open').conflicts(edits))
    .addOption(
      new Option(
        '--forget <instance>',
        'declare that this instance or program has ended; all: each that lacks the rule or roots; may be repeated',
      )
        .argParser(collecting(String))
        .conflicts([...edits, 'remove', 'propose', 'force', 'wait']),
    );
  withChangeOptions(callers)
    .addHelpText('after', help)
    .action(async (service: string | undefined, flags: CallersFlags) => {
      const context = contextOf(callers, io);
      const { allow, force, forget, identity, mode, propose, reason, remove, wait, withdraw } = flags;
      const isChange = (mode ?? allow ?? withdraw ?? identity ?? remove ?? forget) !== undefined;
      const missing =
        service === undefined && (isChange || propose)
          ? 'the service'
          : !isChange && (force ?? wait ?? reason) !== undefined && 'the change';
      if (missing)
        throw new CliError(exitCodes.usage, `${missing} is missing`, 'write e.g. `rollcall callers pay --mode report`');
      if (service !== undefined) checkGivenService(service);
      const name = { namespace: context.namespace, service: service ?? '' };
      await withRetryNotices(context, async (client) => {
        const orders = client.access.identities;
        if (forget !== undefined) await forgetPrograms(client, context, name, forget, reason);
        else if (isChange) return change(client, context, name, flags);
        const read = await orders.callers(name);
        if (service === undefined) await showRules(context, read);
        else if (propose) await showProposal(client, context, name, read);
        else await showCallers(context, name, read);
      });
    });
}

/** Resolves once the relays have the rule. */
async function change(
  client: RollcallClient,
  context: CliContext,
  name: NamedService,
  flags: CallersFlags,
): Promise<void> {
  const orders = client.access.identities;
  await untilSafe(context, flags, async () => {
    const {
      header,
      rules: [present],
    } = await orders.callers(name);
    await orders.setCallers(
      name,
      flags.remove ? undefined : edited(present?.rule, header.clusterId, name, flags),
      changeOf(flags, present?.revision ?? 0),
    );
  });
  const isWithdrawal = flags.withdraw !== undefined || flags.mode === 'enforce';
  const { error, read } = await untilConfirmed(context, flags, isWithdrawal, () => orders.callers(name));
  await showCallers(context, name, read);
  const mode = read.rules[0]?.rule.mode;
  if (flags.withdraw !== undefined && mode !== 'enforce')
    context.output.message(
      `in the mode ${mode}, relays still admit every caller; the list applies from --mode enforce`,
    );
  if (isWithdrawal) await warnOfOlderMembers(client, context);
  if (error !== undefined) throw error;
}

async function forgetPrograms(
  client: RollcallClient,
  { output }: CliContext,
  name: NamedService,
  instances: readonly string[],
  reason: string = '',
): Promise<void> {
  const named = instances.includes('all')
    ? []
    : instances.map((each) => each.replace(`${name.namespace}/${name.service}/`, ''));
  const forgotten = await client.access.identities.forgetPrograms(name, named, reason);
  if (forgotten.length > 0)
    output.message(
      `forgot ${forgotten.join('; ')}. Before a relay among them starts again, remove its identity's directory, which has the former rule`,
    );
  const { stalePrograms } = await client.access.identities.callers(name);
  const left = stalePrograms.filter((each) => named.length === 0 || named.includes(each));
  if (left.length > 0) {
    const hint = `stop them, or run \`rollcall deregister ${name.service} --id ID\``;
    const message = `these instances still report or are registered, so withdrawals wait for them: ${left.join(', ')}`;
    throw new CliError(exitCodes.conflict, message, hint, { field: 'forget' });
  }
  const unknown = named.filter((instance) => !forgotten.includes(instance));
  if (unknown.length > 0 || forgotten.length === 0)
    output.message(`warning: no change waits for ${unknown.join(', ') || `a program of ${name.service}`}`);
}

function namesIn(lists: readonly string[] = []): string[] {
  return lists.flatMap((list) => list.split(',').map((each) => each.trim()));
}

function edited(
  present: CallerRule | undefined,
  clusterId: string,
  { namespace, service }: NamedService,
  flags: CallersFlags,
): Pick<CallerRule, 'callers' | 'identity' | 'mode'> {
  const { identity = present?.identity ?? '', mode = present?.mode } = flags;
  if (mode === undefined) {
    throw new CliError(exitCodes.usage, `${service} has no rule yet`, 'add --mode open, which changes no call', {
      field: 'mode',
    });
  }
  const listed = present?.callers ?? [];
  const listedIdOf = (caller: string): string | undefined => {
    const given = caller.includes('/') ? caller : `${namespace}/${caller}`;
    return listed.find((each) => each === given || (present !== undefined && callerText(each, present) === given));
  };
  const withdrawn = namesIn(flags.withdraw).map((caller) => {
    const id = listedIdOf(caller);
    if (id !== undefined) return id;
    if (present !== undefined && present.clusterId !== clusterId) {
      const message = `${caller} is not on the restored list of ${service}, but relays keep their own, and may admit it`;
      const hint = `give them this list: \`rollcall callers ${service} --mode ${mode} --force\`, with --allow for any caller that it lacks`;
      throw new CliError(exitCodes.conflict, message, hint, { field: 'withdraw' });
    }
    throw new CliError(
      exitCodes.notFound,
      `${caller} is not on the list of ${service}`,
      `see the list: \`rollcall callers ${service}\``,
      { field: 'withdraw' },
    );
  });
  const allowed = namesIn(flags.allow);
  const both = allowed.find((caller) => withdrawn.includes(listedIdOf(caller) ?? ''));
  if (both !== undefined)
    throw new CliError(exitCodes.usage, `${both} is both allowed and withdrawn`, 'name it once', { field: 'allow' });
  return { mode, identity, callers: [...listed.filter((id) => !withdrawn.includes(id)), ...allowed] };
}
