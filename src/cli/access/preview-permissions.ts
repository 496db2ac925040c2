import type { RollcallClient } from '../../client/client.ts';
import type { ObjectName } from '../../domain/applied.ts';
import { Permissions } from '../apply/permissions.ts';
import { CliError } from '../exit-codes.ts';

/** For a dry run. Only a warning, since somebody else may make the real run. */
export async function permissionWarnings(
  client: RollcallClient,
  changed: readonly ObjectName<string>[],
): Promise<readonly string[]> {
  if (changed.length === 0) return [];
  try {
    await (await Permissions.of(client)).check('change', changed);
    return [];
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return [`the real run would fail: ${error.message}`];
  }
}
