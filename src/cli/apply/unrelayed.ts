import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import { relayKey } from '../../domain/security/relays.ts';
import type { NamedService } from '../../domain/security/spiffe-id.ts';
import type { Output } from '../output/output.ts';
import { unlessRejected } from '../unless-rejected.ts';
import type { Declared } from './apply-file.ts';
import { groupBy } from './batches.ts';

/** Only relays apply a rule for callers, and members accept an instance without one. */
export async function warnOfUnrelayed(
  client: RollcallClient,
  output: Output,
  declared: readonly Declared[],
): Promise<void> {
  const unrelayed = declared.map(({ instance }) => instance).filter(({ metadata }) => !metadata?.[relayKey]);
  const [first] = unrelayed;
  if (first === undefined) return;
  const modes = await unlessRejected(modesOf(client, first));
  for (const group of groupBy(unrelayed, ({ namespace, service }) => `${namespace}/${service}`)) {
    const [{ id, namespace, service }] = group;
    const mode = modes?.get(`${namespace}/${service}`) ?? 'open';
    if (mode === 'open') continue;
    output.message(
      `warning: ${namespace}/${service} has the mode ${mode}, but the files declare ${counted(group.length, 'instance')} ` +
        `without a relay, such as ${id}. Calls with TLS fail there, and any caller gets in; use \`rollcall run --relay\``,
    );
  }
}

/** By `namespace/service`. */
async function modesOf({ access }: RollcallClient, { namespace, service }: NamedService): Promise<Map<string, string>> {
  // Members would report the denied call of a pipeline that may only register as a problem.
  const { allowed, enforcement } = await access.whoAmI({ can: { verb: 'read', service: `${namespace}/${service}` } });
  if (!allowed && enforcement !== 'off') return new Map();
  const { rules } = await access.identities.callers({ namespace: '', service: '' });
  return new Map(rules.map((each) => [`${each.namespace}/${each.service}`, each.rule.mode]));
}
