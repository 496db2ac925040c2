import { type Command, Option } from 'commander';
import { printable } from '../../base/text/printable.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Fallback } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { fallbackLines } from '../../format/remote-text.ts';
import { parseInteger } from '../values.ts';
import { noteInherited, type PolicyKind, showPolicies, showPolicySet } from './policy-list.ts';
import { ClientError } from '../../client/client-error.ts';
import { inspectingCaller } from '../../domain/recent-caller.ts';

const examples = `
Examples:
  rollcall fallback web eu us --at-least 5
  rollcall fallback '*' eu
  rollcall fallback web
  rollcall fallback web --remove`;

/** A member waits 2 s for the first response of another cluster. */
const lookupMsMax = 2_500;

interface FallbackFlags {
  readonly atLeast?: number;
  readonly reason?: string;
  readonly remove?: true;
  readonly history?: true;
}

export const fallbacks: PolicyKind = { noun: 'fallback', textOf: ({ fallback }) => fallback && fallbackText(fallback) };

export function addFallbackCommand(program: Command, io: CliIo): void {
  const command = program
    .command('fallback [service] [clusters...]')
    .summary('fail over to other clusters')
    .description(
      'Sends calls to the named clusters, in their order, while too few instances can be called here. The service ' +
        "'*' stands for all services of the namespace that have no fallback of their own. Without clusters, shows " +
        'the current fallback.',
    )
    .option(
      '--at-least <number>',
      'minimum of callable local instances; the share of each missing one fails over; default 1',
      (text) => parseInteger(text, 1),
    )
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .addOption(new Option('--remove', 'remove the fallback').conflicts(['atLeast', 'history']))
    .addOption(new Option('--history', 'show the earlier fallbacks').conflicts(['atLeast', 'reason']))
    .addHelpText('after', examples)
    .action(async (service: string | undefined, clusters: readonly string[], flags: FallbackFlags) => {
      const context = contextOf(command, io);
      const { atLeast, history, reason, remove } = flags;
      checkUsage(service, clusters, flags);
      await withRetryNotices(context, async (client) => {
        if (service === undefined || (clusters.length === 0 && !remove)) {
          await showPolicies(client, context, fallbacks, { service, history });
          if (service !== undefined && !history) await showEffect(client, context, service);
          return;
        }
        const fallback = remove ? null : { clusters, atLeast };
        const set = await client.setPolicy(service, { namespace: context.namespace, fallback, reason });
        await showPolicySet(
          context,
          fallbacks,
          { service, what: fallback === null ? '' : fallbackText(fallback) },
          set,
        );
        if (remove) await noteInherited(client, context, fallbacks, service);
        else await warnIfUseless(client, context, service, clusters);
      });
    });
}

function checkUsage(service: string | undefined, { length }: readonly string[], flags: FallbackFlags): void {
  const { atLeast, history, reason, remove } = flags;
  const reject = (message: string): never => {
    throw new CliError(exitCodes.usage, message, 'write e.g. `rollcall fallback web eu`');
  };
  if (service === undefined && (history ?? remove)) reject('the service is missing');
  if (length > 0 && (history ?? remove)) reject(`clusters conflict with --${history ? 'history' : 'remove'}`);
  if (length === 0 && !remove && (reason ?? atLeast) !== undefined) reject('the clusters are missing');
}

/** The service may be unknown here on purpose, so only the other clusters can reveal a typo. */
async function warnIfUseless(
  client: RollcallClient,
  { namespace, output }: CliContext,
  service: string,
  clusters: readonly string[],
): Promise<void> {
  const problemIn = async (cluster: string): Promise<string[]> => {
    try {
      const query = { namespace, cluster, caller: inspectingCaller, limit: 1, timeoutMs: lookupMsMax };
      const { registered } = await client.resolve(service, query);
      return registered > 0 ? [] : [`cluster ${cluster} has no instance of ${service}`];
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const unknown = `the instances of ${service} in cluster ${cluster} are unknown; see \`rollcall remote list\``;
      return error.code === 'PERMISSION_DENIED' ? [] : [unknown];
    }
  };
  if (service === '*') return;
  for (const problem of (await Promise.all(clusters.map(problemIn))).flat()) output.message(`warning: ${problem}`);
}

async function showEffect(client: RollcallClient, { namespace, output }: CliContext, service: string): Promise<void> {
  if (service === '*' || output.format === 'json') return;
  const { fallback } = await client.explain(service, { namespace });
  if (fallback !== undefined) await output.lines(fallbackLines(fallback).map(printable));
}

function fallbackText({ atLeast = 1, clusters }: Fallback): string {
  return clusters.length === 0 ? '' : `${clusters.join(', then ')}, below ${atLeast}`;
}
