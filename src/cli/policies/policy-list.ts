import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { PolicySet, TrafficPolicy } from '../../client/types.ts';
import { type CliContext, listedName } from '../context.ts';
import { tableLines } from '../output/output.ts';
import { changedByText } from '../../format/route-text.ts';
import { inNamespace, namespaceCells } from '../instances/all-namespaces.ts';
import { writtenBy } from '../output/written-by.ts';
import { unlessRejected } from '../unless-rejected.ts';

/** One kind of policy, as its command shows it. */
export interface PolicyKind {
  /** Its name in messages. */
  readonly noun: string;
  /** Formats a policy. Returns '' if it was removed, and undefined if it is of another kind. */
  readonly textOf: (policy: TrafficPolicy) => string | undefined;
}

/** Prints the policies of one kind: of one service, its history, or of all services if `service` is undefined. */
export async function showPolicies(
  client: RollcallClient,
  context: CliContext,
  kind: PolicyKind,
  { history = false, service }: { readonly service: string | undefined; readonly history?: boolean | undefined },
): Promise<void> {
  const { namespace, output } = context;
  const { noun, textOf } = kind;
  const { header, policies: all } = await client.listPolicies({ namespace, service, history });
  const policies = inListedNamespace(
    context,
    all.filter((policy) => textOf(policy) !== undefined),
  );
  if (output.format === 'json') return output.json('rollcall.policies.v1', { policies, ...header });
  if (policies.length === 0) {
    if (service === undefined) return output.message(`no service has a ${noun}`);
    const inherited = await inheritedText(client, context, kind, service);
    return output.message(`${service} has no ${noun}${inherited && ` of its own; that of '*' applies: ${inherited}`}`);
  }
  const nowMs = new SystemClock().wallMs();
  const rows = policies.map((policy) => [
    ...serviceCells(context, policy),
    textOf(policy) || 'removed',
    changedByText(policy, nowMs),
  ]);
  await output.lines(
    tableLines([...namespaceCells(context, 'NAMESPACE'), 'SERVICE', noun.toUpperCase(), 'ORDERED'], rows),
  );
}

/** Prints the result of a policy change. @param what The new policy; '' if it was removed. */
export async function showPolicySet(
  { namespace, output }: CliContext,
  { noun }: PolicyKind,
  { service, what }: { readonly service: string; readonly what: string },
  { endedGuard, existed, header }: PolicySet,
): Promise<void> {
  if (output.format === 'json') {
    await output.json('rollcall.policy-set.v1', { namespace, service, existed, endedGuard, ...writtenBy(header) });
  } else if (what !== '') await output.lines([`set the ${noun} of ${service} to ${what}: revision ${header.revision}`]);
  else if (existed) await output.lines([`removed the ${noun} of ${service}: revision ${header.revision}`]);
  else output.message(`${service} had no ${noun}; nothing changed${inNamespace(namespace)}`);
}

/** After the removal of a service's own policy, says if that of its namespace applies instead. */
export async function noteInherited(
  client: RollcallClient,
  context: CliContext,
  kind: PolicyKind,
  service: string,
): Promise<void> {
  const text = await inheritedText(client, context, kind, service);
  if (text !== '') context.output.message(`warning: the ${kind.noun} of '*' applies to ${service}: ${text}`);
}

async function inheritedText(
  client: RollcallClient,
  { namespace }: CliContext,
  { textOf }: PolicyKind,
  service: string,
): Promise<string> {
  const policies = service === '*' ? [] : ((await unlessRejected(client.listPolicies({ namespace })))?.policies ?? []);
  const shared = policies.filter((each) => each.namespace === namespace && each.service === '*');
  return shared.map(textOf).find(Boolean) ?? '';
}

type Named = Pick<TrafficPolicy, 'namespace' | 'service'>;

/** After `list`, only those of the command's namespace. */
export function inListedNamespace<T extends Named>(context: CliContext, all: readonly T[]): readonly T[] {
  const { allNamespaces, namespace, namespaceGiven, output, ownNamespace } = context;
  const own = all.filter((each) => each.namespace === namespace);
  if (own.length < all.length && output.format === 'table') {
    if (ownNamespace) output.message(`other namespaces have ${all.length - own.length}: add -A`);
    else if (namespaceGiven && !allNamespaces)
      output.message(`note: these are all namespaces; for ${namespace} alone, write "list" after the command`);
  }
  return ownNamespace ? own : all;
}

/** The service, and with --all-namespaces its namespace in a column before it. */
export function serviceCells(context: CliContext, named: Named): readonly string[] {
  return context.allNamespaces === true ? [named.namespace, named.service] : [listedName(context, named)];
}

/** `web`, or `shop/web`. */
export function serviceText({ namespace, service }: Named): string {
  return namespace === 'default' ? service : `${namespace}/${service}`;
}
