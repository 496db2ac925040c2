import { type Command, InvalidArgumentError, Option } from 'commander';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { TrafficPolicy } from '../../client/types.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';
import { defaultFailOpen } from '../../domain/routing/callable-set.ts';
import { type ZoneMode, zoneModes } from '../../domain/routing/zone-loads.ts';
import { changedByText } from '../../format/route-text.ts';
import { type CliContext, type CliIo, clockOf, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { formatDuration, parseDuration } from '../values.ts';
import { namespaceCells } from '../instances/all-namespaces.ts';
import { failOpenPolicies } from './fail-open-command.ts';
import { fallbacks } from './fallback-command.ts';
import { inListedNamespace, type PolicyKind, serviceCells, showPolicySet } from './policy-list.ts';
import { routes } from './route-command.ts';
import { secrets } from '../secure-calls/secure-command.ts';
import { warnIfUnknown } from '../drain/unknown-names.ts';

const help = `
Zones:
  prefer    calls stay in the caller's zone; the default
  balanced  a zone keeps calls until its instances get 1.2 times the mean
  off       the caller's zone does not matter

The other policies have their own commands: route, fail-open, fallback, secure.

Examples:
  rollcall policy web
  rollcall policy web --warm-up 90s
  rollcall policy web --zones balanced
  rollcall policy web --warm-up off --zones prefer
  rollcall policy web --history
  rollcall policy`;

interface PolicyFlags {
  readonly warmUp?: number;
  readonly zones?: ZoneMode;
  readonly reason?: string;
  readonly history?: true;
}

const warmUps: PolicyKind = {
  noun: 'warm-up',
  textOf: ({ warmUpMs }) => (warmUpMs === undefined ? undefined : warmUpMs === 0 ? '' : formatDuration(warmUpMs)),
};
const zonePolicies: PolicyKind = { noun: 'zone policy', textOf: ({ zones }) => (zones === 'prefer' ? '' : zones) };

/** With what applies to a service that has none. */
const kinds = [
  { name: 'route', kind: routes, unset: 'none' },
  { name: 'warm-up', kind: warmUps, unset: 'none' },
  { name: 'zones', kind: zonePolicies, unset: 'prefer' },
  { name: 'fail-open', kind: failOpenPolicies, unset: defaultFailOpen.mode },
  { name: 'fallback', kind: fallbacks, unset: 'none' },
  { name: 'tls', kind: secrets, unset: 'none' },
] as const;

export function addPolicyCommand(program: Command, io: CliIo): void {
  const command = program
    .command('policy [service]')
    .summary("show a service's policies; set warm-up and zones")
    .description(
      'Shows the route, warm-up, zones, fail-open policy, fallback and TLS policy of a service; without a service, ' +
        'all that are set. The options set warm-up and zones.',
    )
    .option('--warm-up <duration>', 'raise a new instance from 10% to its full share in this time, or off', parseWarmUp)
    .addOption(new Option('--zones <mode>', 'see below').choices(zoneModes))
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .addOption(new Option('--history', 'show the earlier policies').conflicts(['warmUp', 'zones', 'reason']))
    .addHelpText('after', help)
    .action(async (service: string | undefined, flags: PolicyFlags) => {
      const context = contextOf(command, io);
      const { history = false, reason, warmUp, zones } = flags;
      const isChange = (warmUp ?? zones) !== undefined;
      const missing =
        service === undefined && (isChange || history) ? 'the service' : !isChange && reason && '--warm-up or --zones';
      if (missing)
        throw new CliError(exitCodes.usage, `${missing} is missing`, 'write e.g. `rollcall policy web --warm-up 90s`');
      await withRetryNotices(context, (client) =>
        service !== undefined && isChange
          ? change(client, context, service, flags)
          : show(client, context, service, history),
      );
    });
}

function parseWarmUp(text: string): number {
  if (/^(?:off|0s?)$/.test(text)) return 0;
  const [ms, { warmUpMsMax, warmUpMsMin }] = [parseDuration(text), apiLimits];
  if (ms >= warmUpMsMin && ms <= warmUpMsMax) return ms;
  throw new InvalidArgumentError(
    `it must be ${formatDuration(warmUpMsMin)} to ${formatDuration(warmUpMsMax)}, or off.`,
  );
}

async function change(client: RollcallClient, context: CliContext, service: string, flags: PolicyFlags): Promise<void> {
  const { namespace } = context;
  const { reason, warmUp: warmUpMs, zones } = flags;
  if (warmUpMs !== undefined) {
    const set = await client.setPolicy(service, { namespace, warmUpMs, reason });
    await showPolicySet(context, warmUps, { service, what: warmUpMs === 0 ? '' : formatDuration(warmUpMs) }, set);
  }
  if (zones !== undefined) {
    const set = await client.setPolicy(service, { namespace, zones, reason });
    await showPolicySet(context, zonePolicies, { service, what: zones === 'prefer' ? '' : zones }, set);
  }
  await warnIfUnknown(client, context, service);
}

async function show(
  client: RollcallClient,
  context: CliContext,
  service: string | undefined,
  history: boolean,
): Promise<void> {
  const { namespace, output } = context;
  const isPresent = service !== undefined && !history;
  const { header, policies: own } = await client.listPolicies({ namespace, service, history });
  const policies = isPresent
    ? [...own, ...(await inheritedFallback(client, namespace, own))]
    : inListedNamespace(context, own);
  if (output.format === 'json') return output.json('rollcall.policies.v1', { policies, ...header });
  const nowMs = clockOf(context).wallMs();
  if (isPresent) {
    const rows = kinds.map(({ kind, name, unset }) => {
      const policy = policies.find((each) => kind.textOf(each) !== undefined);
      if (policy === undefined) return [name, unset, 'by default'];
      const scope = policy.service === service ? '' : 'for the namespace ';
      return [name, kind.textOf(policy) ?? '', `${scope}${changedByText(policy, nowMs)}`];
    });
    return output.table(
      ['POLICY', 'VALUE', 'SET'],
      [...rows, ...(await ruleRows(client, { namespace, service }, nowMs))],
    );
  }
  const rows = policies.flatMap((policy) =>
    kinds.flatMap(({ kind, name }) => {
      const text = kind.textOf(policy);
      return text === undefined
        ? []
        : [[...serviceCells(context, policy), name, text || 'removed', changedByText(policy, nowMs)]];
    }),
  );
  if (rows.length === 0) return output.message(service ? `${service} has had no policy` : 'no service has a policy');
  return output.table([...namespaceCells(context, 'NAMESPACE'), 'SERVICE', 'POLICY', 'VALUE', 'SET'], rows);
}

/** None without a rule, or at older members. */
async function ruleRows(
  client: RollcallClient,
  name: { namespace: string; service: string },
  nowMs: number,
): Promise<string[][]> {
  try {
    const { rules } = await client.access.identities.callers(name);
    return rules.map((each) => [
      'callers',
      `${each.rule.mode}, ${each.rule.callers.length} listed`,
      changedByText(each, nowMs),
    ]);
  } catch (error) {
    if (error instanceof ClientError && error.code === 'UNIMPLEMENTED') return [];
    throw error;
  }
}

/** The list of one service includes its namespace's fail-open policy, but not its fallback. */
async function inheritedFallback(
  client: RollcallClient,
  namespace: string,
  own: readonly TrafficPolicy[],
): Promise<TrafficPolicy[]> {
  if (own.some(({ fallback }) => fallback !== undefined)) return [];
  const { policies } = await client.listPolicies({ namespace });
  return policies.filter((each) => each.namespace === namespace && each.service === '*' && each.fallback !== undefined);
}
