import type { RollcallClient } from '../../client/client.ts';
import type { ObjectName } from '../../domain/applied.ts';
import { Permissions } from '../apply/permissions.ts';

/**
 * For a dry run. Only warnings, since somebody else may make the real run.
 *
 * @param lock One that the real run acquires.
 */
export async function permissionWarnings(
  client: RollcallClient,
  changed: readonly ObjectName<string>[],
  lock?: Pick<ObjectName, 'name' | 'namespace'>,
): Promise<readonly string[]> {
  const permissions = await Permissions.of(client);
  const lacks = [await permissions.lackOf('change', changed)];
  if (lock !== undefined && !(await permissions.mayLock(lock.namespace, lock.name)))
    lacks.push(`it needs the permission configure=lock:${lock.namespace}/${lock.name}`);
  return lacks.flatMap((lack) => (lack === undefined ? [] : `the real run would fail: ${lack}`));
}
