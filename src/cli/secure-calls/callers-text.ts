import { formatAge } from '../../base/text/duration.ts';
import { printable } from '../../base/text/printable.ts';
import type { CallersRead } from '../../client/admin/identity-orders.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { CallerRule } from '../../domain/security/caller-rule.ts';
import type { SeenCaller } from '../../domain/security/relays.ts';
import { callerText, type NamedService } from '../../domain/security/spiffe-id.ts';
import { callerText as edgeCallerText } from '../../format/map-text.ts';
import { changedByText } from '../../format/route-text.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { type CliContext, clockOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { namespaceCells } from '../instances/all-namespaces.ts';
import { inListedNamespace, serviceCells, serviceText } from '../policies/policy-list.ts';

/** Each lookup of an address makes a member read every instance. */
const lookupsMax = 20;

export async function showRules(context: CliContext, all: CallersRead): Promise<void> {
  const read = { ...all, rules: inListedNamespace(context, all.rules) };
  const { output } = context;
  if (output.format === 'json') return showJson(context, read);
  if (read.rules.length === 0) return output.message('no service has a rule for its callers');
  const nowMs = clockOf(context).wallMs();
  await output.table(
    [...namespaceCells(context, 'NAMESPACE'), 'SERVICE', 'MODE', 'SET'],
    read.rules.map((each) => [...serviceCells(context, each), each.rule.mode, changedByText(each, nowMs)]),
  );
}

export async function showCallers(context: CliContext, name: NamedService, read: CallersRead): Promise<void> {
  const { output } = context;
  const [record] = read.rules;
  if (output.format === 'json') return showJson(context, read);
  if (record === undefined) return output.message(`${name.service} has no rule for its callers`);
  const { rule } = record;
  const nowMs = clockOf(context).wallMs();
  const seenIds = new Set(read.seen.map((each) => each.name));
  const rows = [
    ...read.seen.map((caller) => [
      nameOf(caller.name, rule, name),
      caller.proof.replace('_', ' '),
      rule.callers.includes(caller.name) ? 'yes' : 'no',
      `${ago(caller, nowMs)}${caller.rejected ? ', rejected' : ''}`,
    ]),
    ...rule.callers.filter((id) => !seenIds.has(id)).map((id) => [nameOf(id, rule, name), '', 'yes', 'never']),
  ];
  await output.lines([
    `${name.service}: ${rule.mode}, as ${rule.identity}`,
    printable(`set ${changedByText(record, nowMs)}`),
    ...(rows.length > 0 ? [''] : []),
  ]);
  if (rows.length > 0) await output.table(['CALLER', 'PROOF', 'LISTED', 'LAST SEEN'], rows);
  if (rule.clusterId !== read.header.clusterId)
    output.message('this rule comes from before a restore, and relays keep their own until you confirm it with --mode');
  if (rule.mode === 'enforce' && rule.callers.length === 0) output.message('the list is empty, so nobody may call');
  noteGaps(context, read);
}

/** Standard output has only the command, for a script. */
export async function showProposal(
  client: RollcallClient,
  context: CliContext,
  name: NamedService,
  read: CallersRead,
): Promise<void> {
  const { output } = context;
  const [record] = read.rules;
  if (record === undefined) {
    const hint = `begin with \`rollcall callers ${name.service} --mode open\`; see docs/guides/secure-calls.md`;
    throw new CliError(exitCodes.notFound, `${name.service} has no rule, so no relay has recorded its callers`, hint);
  }
  const { rule } = record;
  const proposed = [
    ...new Set([
      ...rule.callers,
      ...read.seen.filter((each) => each.proof === 'identity' && !each.rejected).map((each) => each.name),
    ]),
  ].sort();
  const unproven = await namedAddresses(
    client,
    read.seen.filter(({ proof }) => proof !== 'identity'),
  );
  const { arrows } = await client.map(name);
  const target = `${name.namespace}/${name.service}`;
  const plaintextCallers = arrows
    .filter((edge) => edge.target === target && edge.programs > 0 && edge.security === 'plaintext')
    .map(edgeCallerText);
  if (output.format === 'json')
    return output.json('rollcall.callers-proposal.v1', { ...name, callers: proposed, unproven, plaintextCallers });
  const nowMs = clockOf(context).wallMs();
  for (const caller of unproven) {
    const runs = caller.services.length > 0 ? `, where ${caller.services.join(', ')} is registered,` : '';
    const since = caller.beforeReport && rule.mode !== 'open' ? ' on a connection from before the mode report' : '';
    const what =
      caller.proof === 'plaintext' ? `plaintext${since}` : `no valid certificate (${caller.proof.replace('_', ' ')})`;
    output.message(`${caller.name}${runs} has used ${what}, last ${ago(caller, nowMs)}`);
  }
  if (plaintextCallers.length > 0)
    output.message(`these follow ${name.service}, and have shown no identity: ${plaintextCallers.join(', ')}`);
  noteGaps(context, read);
  if (proposed.length === 0) {
    const hint =
      rule.mode === 'open'
        ? 'set --mode report, so that callers show their identity'
        : 'give the callers an identity, and let them call';
    throw new CliError(exitCodes.conflict, `no caller with an identity has called ${name.service} yet`, hint);
  }
  const words = [
    'callers',
    name.service,
    '--mode',
    'enforce',
    '--allow',
    proposed.map((id) => nameOf(id, rule, name)).join(','),
  ];
  if (context.namespaceGiven) words.push('--namespace', name.namespace);
  // The program's name includes --context, without which the command could change another cluster.
  const program = context.io.programName.replace(/ --namespace .*/s, '');
  await output.lines([`${program} ${words.map(quoteIfNeeded).join(' ')}`]);
}

async function namedAddresses(
  client: RollcallClient,
  callers: readonly SeenCaller[],
): Promise<(SeenCaller & { services: string[] })[]> {
  const services = new Map<string, string[]>();
  for (const host of [...new Set(callers.map(({ name }) => name))].slice(0, lookupsMax)) {
    try {
      services.set(host, (await client.searchInstances({ host })).services.slice(0, 5).map(serviceText));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      break;
    }
  }
  return callers.map((caller) => ({ ...caller, services: services.get(caller.name) ?? [] }));
}

function showJson({ output }: CliContext, { header, ...read }: CallersRead): Promise<void> {
  return output.json('rollcall.callers.v1', { ...read, ...header });
}

function noteGaps({ output }: CliContext, read: CallersRead): void {
  const { exposed, stalePrograms, silentMembers, unrelayedEndpoints, withoutRelay } = read;
  if (withoutRelay.length > 0) output.message(`instances without a relay: ${withoutRelay.join(', ')}`);
  if (exposed.length > 0) output.message(`instances whose program also listens beyond loopback: ${exposed.join(', ')}`);
  if (unrelayedEndpoints.length > 0)
    output.message(`endpoints without a relay, which anybody can call: ${printable(unrelayedEndpoints.join(', '))}`);
  if (stalePrograms.length > 0)
    output.message(`instances whose relay has not confirmed the last withdrawal: ${stalePrograms.join(', ')}`);
  for (const member of silentMembers)
    output.message(`member ${member} does not respond: the latest callers may be missing`);
}

/** As `--allow` takes it. */
function nameOf(id: string, rule: CallerRule, { namespace }: NamedService): string {
  const text = callerText(id, rule);
  return text.startsWith(`${namespace}/`) ? text.slice(namespace.length + 1) : text;
}

function ago({ timeMs }: SeenCaller, nowMs: number): string {
  return `${formatAge(Math.max(0, nowMs - timeMs))} ago`;
}
