import type { RollcallClient } from '../../client/client.ts';
import { ifAvailable } from '../instances/all-namespaces.ts';

/** Also true for a service that only has a history or a policy, and for one that the user may drain but not read. */
export async function isKnown(
  client: RollcallClient,
  namespace: string,
  service: string,
  isStale: boolean = false,
): Promise<boolean> {
  const read = { namespace, service, consistency: isStale ? 'stale' : 'linearizable' } as const;
  const found = await ifAvailable(client.discover(read));
  if (found === undefined) {
    // That question needs a leader, and no command that reads stale data changes anything.
    if (isStale) return false;
    const can = { verb: 'operate', service: `${namespace}/${service}` } as const;
    return (await ifAvailable(client.access.whoAmI({ can })))?.allowed === true;
  }
  if (found.known) return true;
  const listed = await ifAvailable(client.listPolicies(read));
  return listed?.policies.some((policy) => policy.service === service) === true;
}
