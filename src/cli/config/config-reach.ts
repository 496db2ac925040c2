import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import { isReached } from '../../client/config/config-release.ts';
import { counted } from '../output/render.ts';

/** Maximum number of instances listed in a message. */
const namedMax = 10;

/**
 * Describes which instances of a service get the new value. The share is a probability per instance, so in a small
 * service none may get it.
 *
 * @returns Undefined if the service has no instances, or the user may not read them.
 */
export async function reachedText(
  client: RollcallClient,
  namespace: string,
  service: string,
  { key, share }: { readonly key: string; readonly share: number },
): Promise<string | undefined> {
  const ids = await idsOf(client, namespace, service);
  if (ids.length === 0) return undefined;
  const reached = ids.filter((id) => isReached(id, share));
  if (reached.length > 0) {
    const rest = reached.length > namedMax ? ', ...' : '';
    const present = `${counted(ids.length, 'instance')} of ${service}`;
    const names = `${reached.slice(0, namedMax).join(', ')}${rest}`;
    return `the new value of ${key} goes to ${reached.length} of ${present}: ${names}`;
  }
  let enough = share;
  while (!ids.some((id) => isReached(id, enough))) enough++;
  return `the new value of ${key} goes to no instance of ${service} yet: --share ${enough} reaches the first one`;
}

async function idsOf(client: RollcallClient, namespace: string, service: string): Promise<readonly string[]> {
  try {
    return (await client.discover({ namespace, service })).instances.map(({ id }) => id);
  } catch (error) {
    // The release has begun, whether or not the user may see the instances.
    if (error instanceof ClientError) return [];
    throw error;
  }
}
