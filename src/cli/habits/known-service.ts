import type { RollcallClient } from '../../client/client.ts';
import { ifAvailable } from '../instances/all-namespaces.ts';

/** Also true for a service that only has a history or a policy, and for one that the user may drain but not read. */
export async function isKnown(client: RollcallClient, namespace: string, service: string): Promise<boolean> {
  const found = await ifAvailable(client.discover({ namespace, service }));
  if (found === undefined) {
    const can = { verb: 'operate', service: `${namespace}/${service}` } as const;
    return (await ifAvailable(client.access.whoAmI({ can })))?.allowed === true;
  }
  if (found.known) return true;
  const listed = await ifAvailable(client.listPolicies({ namespace, service }));
  return listed?.policies.some((policy) => policy.service === service) === true;
}
