import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { isReached, isSettingKey, valuesFor } from '../../../domain/settings/releases.ts';
import { nextKeyOf, releasedKeyOf } from '../../../domain/settings/special-keys.ts';
import { configKeyIn, configVersionOf, deletedKey } from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigKey } from '../../../core/state-machine/tables/config-types.ts';
import type { TableReader } from '../../../core/state-machine/tables/table.ts';
import type { ConfigBatch, WatchConfigRequest } from './config-types.ts';
import { entryBytes, watchedKeys } from './config-watch.ts';
import type { WatchedTable } from './table-watch-hub.ts';

/** The settings under a prefix as one instance gets them. Keeps no state, so the watch can resume on any member. */
export function watchedSettings(request: WatchConfigRequest, instance: string): WatchedTable<ConfigKey> {
  const { namespace, prefix } = request;
  const stored = watchedKeys(request);
  /** The stored key that supplies the value of a setting. */
  const sourceOf = (table: TableReader, key: string): ConfigKey | undefined => {
    const candidates = [key, nextKeyOf(key)].flatMap((name) => configKeyIn(table, namespace, name) ?? []);
    const source = valuesFor(candidates, instance).get(key);
    // Otherwise a release would hide from the instance that it must remove the key from its cache.
    return source && candidates.some((each) => each.key === key && each.isSecret)
      ? { ...source, isSecret: true }
      : source;
  };
  const reaches = (record: Uint8Array | undefined): boolean =>
    record !== undefined && isReached(instance, Number(configVersionOf(record).flags));
  return {
    ...stored,
    isDerived: true,
    fromRecord: ({ id }, table) => {
      const key = releasedKeyOf(id) ?? id;
      const source = isSettingKey(key, prefix) ? sourceOf(table, key) : undefined;
      return source?.key === id ? { ...source, key } : undefined;
    },
    fromChange: (change, table) => {
      const key = releasedKeyOf(change.id) ?? change.id;
      if (!isSettingKey(key, prefix)) return undefined;
      if (key !== change.id && !reaches(change.before) && !reaches(change.after)) return undefined;
      const source = sourceOf(table, key);
      if (source !== undefined) return { ...source, key };
      const last = stored.fromChange(change, table);
      return last && { ...last, ...deletedKey, key };
    },
  };
}

/** Splits large batches: one small transaction that aborts releases can uncover many large values. */
export async function* inParts(batches: AsyncIterable<ConfigBatch>): AsyncGenerator<ConfigBatch, void> {
  for await (const batch of batches) {
    let entries: ConfigKey[] = [];
    let bytes = 0;
    for (const entry of new Map(batch.entries.map((each) => [each.key, each])).values()) {
      if (bytes > apiLimits.configWatchPartBytesMax) {
        yield { ...batch, entries, more: true };
        entries = [];
        bytes = 0;
      }
      entries.push(entry);
      bytes += entryBytes(entry);
    }
    yield { ...batch, entries };
  }
}
