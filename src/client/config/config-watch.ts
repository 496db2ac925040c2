import { rollcall } from '../../gen/rollcall.js';
import { fromEntry } from './config-entry.ts';
import type { ConfigChange, ConfigEntry, WatchConfigOptions } from './config-types.ts';
import { defaultNamespace } from '../convert.ts';
import { type FollowOptions, TableWatches, type TableWatchesOptions, type WatchedTable } from '../watch/table-watch.ts';

const v1 = rollcall.v1;

/**
 * The keys that begin with a prefix.
 * @internal
 */
export function watchedKeys({
  allowWithheld = false,
  namespace = defaultNamespace,
  prefix = '',
}: Pick<WatchConfigOptions, 'allowWithheld' | 'namespace' | 'prefix'>): WatchedTable<ConfigEntry> {
  return {
    method: 'watchConfig',
    noun: 'keys',
    request: (from) => v1.WatchConfigRequest.encode({ namespace, prefix, allowWithheld, ...from }),
    decode: (bytes) => {
      const { entries, header, kind, more, toRevision } = v1.WatchConfigResponse.decode(bytes);
      return { entries: entries.map(fromEntry), header: header ?? null, kind, more, toRevision };
    },
    idOf: ({ key }) => key,
  };
}

/**
 * A client's key watches. Unused here, but a released export.
 * @internal
 */
export class ConfigWatches {
  readonly #watches: TableWatches;

  constructor(options: TableWatchesOptions) {
    this.#watches = new TableWatches(options);
  }

  open(options: FollowOptions & WatchConfigOptions): AsyncGenerator<ConfigChange, void> {
    return this.#watches.open(watchedKeys(options), options);
  }

  close(): void {
    this.#watches.close();
  }
}
