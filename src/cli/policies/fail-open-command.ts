import { Argument, type Command, Option } from 'commander';
import { type FailOpenMode, failOpenModes } from '../../domain/routing/callable-set.ts';
import { type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { noteInherited, type PolicyKind, showPolicies, showPolicySet } from './policy-list.ts';
import { warnIfUnknown } from '../drain/unknown-names.ts';

const help = `
Modes:
  off     never call a failing instance; use it for a primary
  checks  call failing instances if no other is left; the default
  full    also call instances whose lease has expired, while they still work
          and most of the service is gone; recommended for stateless services

Instances registered through Consul's API count as off, unless a policy names
their service.

Examples:
  rollcall fail-open web full
  rollcall fail-open db off
  rollcall fail-open '*' off
  rollcall fail-open db --remove
  rollcall fail-open`;

interface FailOpenFlags {
  readonly reason?: string;
  readonly remove?: true;
  readonly history?: true;
}

export const failOpenPolicies: PolicyKind = {
  noun: 'fail-open policy',
  textOf: ({ failOpen }) => (failOpen === null ? '' : failOpen),
};

export function addFailOpenCommand(program: Command, io: CliIo): void {
  const command = program
    .command('fail-open')
    .summary('decide whether failing instances are called')
    .description(
      'Sets what callers get when the instances of a service fail. Without a mode, shows the current policy.',
    )
    .argument('[service]', "'*' stands for all services of the namespace that have no policy of their own")
    .addArgument(new Argument('[mode]', 'see below').choices(failOpenModes))
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .addOption(new Option('--remove', 'remove the policy').conflicts('history'))
    .addOption(new Option('--history', 'show the earlier policies').conflicts('reason'))
    .addHelpText('after', help)
    .action(async (service: string | undefined, mode: FailOpenMode | undefined, flags: FailOpenFlags) => {
      const context = contextOf(command, io);
      const { history, reason, remove } = flags;
      const problem = usageProblem(service, mode, flags);
      if (problem !== undefined) throw new CliError(exitCodes.usage, problem, 'write e.g. `rollcall fail-open db off`');
      await withRetryNotices(context, async (client) => {
        if (service === undefined || !(mode ?? remove))
          return showPolicies(client, context, failOpenPolicies, { service, history });
        const set = await client.setPolicy(service, { namespace: context.namespace, failOpen: mode ?? null, reason });
        await showPolicySet(context, failOpenPolicies, { service, what: mode ?? '' }, set);
        if (remove) await noteInherited(client, context, failOpenPolicies, service);
        if (!remove || !set.existed) await warnIfUnknown(client, context, service);
      });
    });
}

function usageProblem(service: string | undefined, mode: string | undefined, flags: FailOpenFlags): string | undefined {
  const { history, reason, remove } = flags;
  if (service === undefined && (history ?? remove)) return 'the service is missing';
  if (mode !== undefined && (history ?? remove)) return `a mode conflicts with --${history ? 'history' : 'remove'}`;
  return mode === undefined && !remove && reason !== undefined ? 'the mode is missing' : undefined;
}
