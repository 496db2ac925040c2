import {
  configKeyIn,
  configKeyOf,
  configScope,
  configTableName,
  configVersionOf,
  configVersionsIn,
  deletedKey,
} from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigKey } from '../../../core/state-machine/tables/config-types.ts';
import { recordsWith, type TableChange, type TableReader } from '../../../core/state-machine/tables/table.ts';
import { isSettingKey } from '../../../domain/settings/releases.ts';
import type { WatchConfigRequest } from './config-types.ts';
import type { WatchedTable } from './table-watch-hub.ts';

/** The maximum size of an entry, excluding its key and value. */
const entryBytesMax = 1_024;

/** The keys that begin with a prefix. */
export function watchedKeys({ namespace, prefix }: WatchConfigRequest): WatchedTable<ConfigKey> {
  return {
    table: configTableName,
    scope: configScope(namespace),
    prefix,
    noun: 'keys',
    method: 'ConfigWatch',
    target: `${namespace}/${prefix}*`,
    fromRecord: configKeyOf,
    fromChange: (change, table) => {
      const changed = changedKey(table, namespace, change);
      if (changed.isSecret || changed.isDeleted) return changed;
      // A watch may resume from before the value became secret.
      const isLater = ({ isSecret, modifyRevision }: ConfigKey): boolean =>
        isSecret && modifyRevision > change.revision;
      const isPresent = configKeyIn(table, namespace, change.id)?.modifyRevision === change.revision;
      return isPresent
        ? changed
        : { ...changed, isSecret: configVersionsIn(table, namespace, change.id).some(isLater) };
    },
    isUnwritten: (table) => !hasSetting(table, namespace, prefix),
    bytesOf: entryBytes,
  };
}

/** An upper bound on an entry's size in a response. */
export function entryBytes({ key, value }: Pick<ConfigKey, 'key' | 'value'>): number {
  return Buffer.byteLength(key) + value.length + entryBytesMax;
}

/** A schema, which is usually written first, does not count, unless the watch is for just that key. */
function hasSetting(table: TableReader, namespace: string, prefix: string): boolean {
  for (const { id } of recordsWith(table, configScope(namespace), prefix, '')) {
    if (id === prefix || isSettingKey(id, prefix)) return true;
  }
  return false;
}

/** A change as an entry, with all that is known of this version. */
function changedKey(
  table: TableReader,
  namespace: string,
  { after, before, cause, id: key, revision }: TableChange,
): ConfigKey {
  const present = configKeyIn(table, namespace, key);
  if (present?.modifyRevision === revision) return present;
  const former = configVersionsIn(table, namespace, key).find(({ modifyRevision }) => modifyRevision === revision);
  if (former !== undefined) return former;
  const place = { key, createRevision: 0, modifyRevision: revision };
  if (after !== undefined) return { ...place, ...configVersionOf(after) };
  const version = before === undefined ? 0 : configVersionOf(before).version + 1;
  return { ...place, ...deletedKey, version, identity: cause, origin: '', reason: '', timeMs: 0 };
}
