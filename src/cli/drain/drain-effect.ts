import { isDeepStrictEqual } from 'node:util';
import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Drain, DrainScope, Instance } from '../../client/types.ts';
import { hostKey, hostName } from '../../domain/instances/host.ts';
import { scopeOf, selectorOption } from '../../format/callable-text.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { nearMatchText, nearServiceText } from './unknown-names.ts';

export const keptWarning =
  'warning: for 11 minutes after a restore, callers may keep instances that are not registered, and this drain ' +
  'misses those; drain each with `rollcall drain SERVICE --id ID --force`';

/** Maximum number of drains listed by name. */
const namedMax = 5;

/** The values of `instance` and `selector` that must be equal. */
function compared({ endpoints, id, metadata, version, zone }: Instance, selector: DrainScope): [string, string] {
  if ('id' in selector) return [id, selector.id];
  if ('version' in selector) return [version, selector.version];
  if ('zone' in selector) return [zone, selector.zone];
  return 'host' in selector ? [hostName(endpoints[0]?.address ?? '', metadata[hostKey]), selector.host] : ['', ''];
}

export function isSelected(instance: Instance, selector: DrainScope): boolean {
  const [own, wanted] = compared(instance, selector);
  return own === wanted;
}

export async function warnOfNoMatch(
  client: RollcallClient,
  context: CliContext,
  service: string,
  selector: DrainScope,
): Promise<void> {
  const near = await nearMatchOf(client, context, service, selector);
  context.output.message(`warning: no instance of ${service} matches ${selectorOption(selector)}${near}`);
}

/** Suggests the name that was meant by a selector that matches nothing. */
export async function nearMatchOf(
  client: RollcallClient,
  { namespace }: CliContext,
  service: string,
  selector: DrainScope,
): Promise<string> {
  const found = await unlessRejected(client.discover({ namespace, service }));
  const pairs = found?.instances.map((each) => compared(each, selector)) ?? [];
  if (pairs[0] === undefined) return nearServiceText(client, namespace, service);
  return nearMatchText(
    pairs[0][1],
    pairs.map(([own]) => own),
  );
}

/**
 * Reports the selected instances that other drains still cover after an undo. Throws if there are some, and the undo
 * has ended no drain.
 *
 * @param undone Undefined: a whole host or zone.
 * @param existed Whether the undo has ended a drain.
 */
export function checkUndrained(
  context: CliContext,
  undone: DrainScope | undefined,
  selected: readonly Instance[],
  existed: boolean,
): void {
  const undos = selected.flatMap((each) =>
    each.condition?.drain ? undoOf(context, undone, each, each.condition.drain) : [],
  );
  if (undos.length === 0) return;
  const message = `another drain still covers ${undos.length} of ${counted(selected.length, 'instance')}`;
  const hint = `to end it: ${[...new Set(undos)].slice(0, namedMax).join(', ')}`;
  if (existed) context.output.message(`warning: ${message}; ${hint}`);
  else throw new CliError(exitCodes.conflict, message, hint, { reason: 'STILL_DRAINED' });
}

function undoOf(
  context: CliContext,
  undone: DrainScope | undefined,
  { namespace, service }: Instance,
  drain: Drain,
): string {
  const scope = scopeOf(drain);
  // With the same scope, the undo would have exempted the service if the feature level allowed that.
  if (drain.allServices && scope && (undone === undefined || isDeepStrictEqual(scope, undone)))
    return `\`rollcall drain ${selectorOption(scope)} --undo\``;
  const name = namespace === context.namespace ? service : `${service} --namespace ${namespace}`;
  return scope ? `\`rollcall drain ${name} ${selectorOption(scope)} --undo\`` : `see \`rollcall explain ${name}\``;
}
