// Spring reads a list from all its keys. One that a former version has left would join another item.
import type { RollcallClient } from '../../client/client.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { isSchemaKey, releasedKeyOf } from '../../domain/settings/special-keys.ts';
import type { FileKey } from './key-parts.ts';

/** The stored keys of the file's lists that the file does not have, with their releases. */
export async function formerItems(
  client: RollcallClient,
  namespace: string,
  keys: readonly FileKey[],
): Promise<{ readonly entry: ConfigEntry; readonly list: string }[]> {
  const declared = new Set(keys.map(({ key }) => key));
  const former = [];
  for (const list of new Set(keys.flatMap((each) => each.list ?? []))) {
    const { entries } = await client.config.list({ namespace, prefix: list, allowWithheld: true });
    for (const entry of entries) {
      const name = releasedKeyOf(entry.key) ?? entry.key;
      const isItem = name === list || /^\[\d+\]/.test(name.slice(list.length));
      if (isItem && !declared.has(name) && !declared.has(entry.key) && !isSchemaKey(name)) former.push({ entry, list });
    }
  }
  return former;
}
