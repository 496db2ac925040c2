import { counted } from '../../base/text/quantities.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import { relayKey } from '../../domain/security/relays.ts';
import type { Output } from '../output/output.ts';
import type { Declared } from './apply-file.ts';
import { groupBy } from './batches.ts';

/** Only relays apply a rule for callers, and members accept an instance without one. */
export async function warnOfUnrelayed(
  client: RollcallClient,
  output: Output,
  declared: readonly Declared[],
): Promise<void> {
  const unrelayed = declared.map(({ instance }) => instance).filter(({ metadata }) => !metadata?.[relayKey]);
  if (unrelayed.length === 0) return;
  const listed = await client.access.identities.callers({ namespace: '', service: '' }).catch((error: unknown) => {
    // Members may be too old for rules, and a warning must not fail the run.
    if (!(error instanceof ClientError)) throw error;
  });
  const modes = new Map(listed?.rules.map(({ namespace, rule, service }) => [`${namespace}/${service}`, rule.mode]));
  for (const group of groupBy(unrelayed, ({ namespace, service }) => `${namespace}/${service}`)) {
    const [{ id, namespace, service }] = group;
    const mode = modes.get(`${namespace}/${service}`) ?? 'open';
    if (mode === 'open') continue;
    output.message(
      `warning: ${namespace}/${service} has the mode ${mode}, but the files declare ${counted(group.length, 'instance')} ` +
        `without a relay, such as ${id}. Calls with TLS fail there, and any caller gets in; use \`rollcall run --relay\``,
    );
  }
}
