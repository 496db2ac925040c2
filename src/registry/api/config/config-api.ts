import type { GuardedMethod } from '../../auth/permissions.ts';
import { InvariantError } from '../../../base/assert.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { releasedKeyOf } from '../../../domain/settings/special-keys.ts';
import type { Quotas } from '../../../domain/limits/shared-quota.ts';
import type { Replica } from '../../../core/replica/types.ts';
import {
  configKeyIn,
  configKeysIn,
  configTableName,
  configVersionsIn,
  decodeConfigResult,
  encodeConfigCommand,
} from '../../../core/state-machine/tables/config-table.ts';
import type {
  ConfigCommand,
  ConfigKey,
  ConfigOperation,
  ConfigResult,
} from '../../../core/state-machine/tables/config-types.ts';
import type { Admission } from '../admission.ts';
import { writeAllowed } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkKeyLevel, checkKeyLimit } from './key-checks.ts';
import type {
  ConfigBatch,
  ConfigHistoryRequest,
  DeleteConfigRequest,
  GetConfigRequest,
  KeyReading,
  KeysResponse,
  ListConfigRequest,
  PutConfigResponse,
  PutConfigRequest,
  RollbackConfigRequest,
  ShownKey,
  TxnConfigResponse,
  TxnConfigRequest,
  WatchConfigRequest,
} from './config-types.ts';
import { entryBytes, watchedKeys } from './config-watch.ts';
import { inParts, watchedSettings } from './instance-settings.ts';
import { needFeature } from '../caught-up.ts';
import { type Freshness, readHeader, untilFresh, writeHeader } from '../fresh-state.ts';
import { visibleRecords } from '../visible-records.ts';
import { SourcesApi } from '../sources/sources-api.ts';
import { tableChange } from '../table-change.ts';
import { TableWatchHub, type TableWatchParts } from './table-watch-hub.ts';
import type { Caller, Header } from '../types.ts';

export interface ConfigApiOptions extends TableWatchParts {
  readonly admission: Admission;
  readonly quotas: Quotas;
}

interface Change extends ConfigCommand {
  readonly reason: string;
  readonly requestId: string;
}

interface OneChange extends Pick<Change, 'namespace' | 'reason' | 'requestId'> {
  readonly operation: ConfigOperation;
  /** Undefined: any; 0: the key must not exist. */
  readonly ifVersion: number | undefined;
}

/** The replicated key-value store for service configuration. */
export class ConfigApi {
  /** For configuration that is kept in files. */
  readonly sources: SourcesApi;
  readonly #options: ConfigApiOptions;
  readonly #watches: TableWatchHub;

  constructor(options: ConfigApiOptions) {
    this.sources = new SourcesApi(options);
    this.#options = options;
    this.#watches = new TableWatchHub(options);
  }

  get(request: GetConfigRequest, caller: Caller): Promise<KeysResponse> {
    const { key, namespace } = request;
    return this.#read('ConfigGet', request, caller, `${namespace}/${key}`, () => {
      const found = configKeyIn(this.#table, namespace, key);
      return { keys: found === undefined ? [] : [found], more: false };
    });
  }

  list(request: ListConfigRequest, caller: Caller): Promise<KeysResponse> {
    const { afterKey, keysOnly, namespace, pageSize, prefix } = request;
    return this.#read('ConfigList', request, caller, `${namespace}/${prefix}*`, () => {
      const keys: ConfigKey[] = [];
      let bytes = 0;
      const seen = visibleRecords(this.#options.access, caller, {
        namespace,
        prefix,
        kind: 'key',
        read: (part) => configKeysIn(this.#table, namespace, part, afterKey),
        nameOf: ({ key }) => key,
      });
      for (const found of seen) {
        const shown = keysOnly ? { ...found, value: noValue } : found;
        bytes += entryBytes(shown);
        if (keys.length === pageSize || bytes > apiLimits.pageBytesMax) return { keys, more: true };
        keys.push(shown);
      }
      return { keys, more: false };
    });
  }

  history(request: ConfigHistoryRequest, caller: Caller): Promise<KeysResponse> {
    const { beforeVersion, key, namespace } = request;
    return this.#read('ConfigHistory', request, caller, `${namespace}/${key}`, () => {
      const keys: ConfigKey[] = [];
      let bytes = 0;
      // An earlier version may have the value that has become secret since, as may the release that brought it.
      const released = releasedKeyOf(key);
      let isSecret = released !== undefined && configKeyIn(this.#table, namespace, released)?.isSecret === true;
      for (const version of configVersionsIn(this.#table, namespace, key).toReversed()) {
        isSecret ||= version.isSecret;
        if (beforeVersion > 0 && version.version >= beforeVersion) continue;
        bytes += entryBytes(version);
        if (bytes > apiLimits.pageBytesMax) return { keys, more: true };
        keys.push({ ...version, isSecret: isSecret && !version.isDeleted });
      }
      return { keys, more: false };
    });
  }

  put(request: PutConfigRequest, caller: Caller): Promise<PutConfigResponse> {
    return this.#changeOne('ConfigPut', request, caller);
  }

  /** `changed` says whether the key existed. */
  delete({ key, ...request }: DeleteConfigRequest, caller: Caller): Promise<PutConfigResponse> {
    return this.#changeOne('ConfigDelete', { ...request, operation: { kind: 'delete', key } }, caller);
  }

  async txn(request: TxnConfigRequest, caller: Caller): Promise<TxnConfigResponse> {
    const { header, result } = await this.#change('ConfigTxn', request, caller);
    return { header, succeeded: result.succeeded, versions: result.outcomes.map(({ version }) => version) };
  }

  async rollback(request: RollbackConfigRequest, caller: Caller): Promise<PutConfigResponse> {
    const { ifVersion, toVersion, ...change } = request;
    const { key, namespace } = change;
    const restore = { kind: 'restore', key, version: toVersion } as const;
    const response = await this.#changeOne('ConfigRollback', { ...change, ifVersion, operation: restore }, caller);
    if (response.version > 0) return response;
    await this.#options.replica.waitForRevision(response.header.revision);
    const known = configVersionsIn(this.#table, namespace, key).flatMap((each) => (each.isDeleted ? [] : each.version));
    if (known.length === 0) throw invalidField('key', `is "${key}", which has no versions`);
    const wanted = toVersion === 0 ? 'no earlier value' : `no value of version ${toVersion}`;
    throw invalidField('to_version', `${key} has ${wanted}; available versions: ${known.toReversed().join(', ')}`);
  }

  /** Runs until the signal is aborted; rejects if the watch cannot continue. */
  watch(request: WatchConfigRequest, caller: Caller, signal: AbortSignal): AsyncGenerator<ConfigBatch, void> {
    const { instance } = request;
    const batches =
      instance === undefined
        ? this.#watches.open(watchedKeys(request), request, caller, signal)
        : inParts(this.#watches.open(watchedSettings(request, instance), request, caller, signal));
    return this.#shownBatches(batches, request, caller);
  }

  get #table(): ReturnType<Replica['state']['table']> {
    return this.#options.replica.state.table(configTableName);
  }

  /** Below 'kept-secrets', this member decides by its own state whether a key stays secret. */
  #forLevel(namespace: string, operations: readonly ConfigOperation[]): readonly ConfigOperation[] {
    if (levelAllows(this.#options.replica.state.featureLevel, 'kept-secrets')) return operations;
    return operations.map((each) =>
      'isSecret' in each && each.isSecret === 'keep'
        ? { ...each, isSecret: configKeyIn(this.#table, namespace, each.key)?.isSecret === true }
        : each,
    );
  }

  async *#shownBatches(
    batches: AsyncIterable<ConfigBatch>,
    request: KeyReading,
    caller: Caller,
  ): AsyncGenerator<ConfigBatch, void> {
    for await (const batch of batches) {
      yield { ...batch, entries: this.#shown('ConfigWatch', request, caller, batch.entries) };
    }
  }

  /** Throws at a secret that the caller may not see, unless it can tell a withheld value from an empty one. */
  #shown(
    method: GuardedMethod,
    { allowWithheld = false, namespace }: KeyReading,
    caller: Caller,
    keys: readonly ConfigKey[],
  ): readonly ShownKey[] {
    const { access } = this.#options;
    const isWithheld = ({ isSecret, key }: ConfigKey): boolean =>
      allowWithheld && isSecret && !access.seesSecret(caller, namespace, key);
    access.readKeys(
      method,
      caller,
      namespace,
      keys.filter((key) => !isWithheld(key)),
    );
    return keys.map((key) => (isWithheld(key) ? { ...key, value: noValue, isWithheld: true } : key));
  }

  async #changeOne(
    method: GuardedMethod,
    { ifVersion, operation, ...change }: OneChange,
    caller: Caller,
  ): Promise<PutConfigResponse> {
    const { key } = operation;
    const compare = ifVersion === undefined ? [] : [{ key, version: ifVersion }];
    const whole = { ...change, compare, then: [operation], otherwise: [] };
    const { header, result } = await this.#change(method, whole, caller);
    const [outcome] = result.outcomes;
    if (result.succeeded && outcome !== undefined) {
      return { header, version: outcome.version, changed: outcome.isChanged };
    }
    if (ifVersion === 0) {
      throw new RollcallError('ALREADY_REGISTERED', `the key ${key} already exists`, { field: 'if_absent' });
    }
    await this.#options.replica.waitForRevision(header.revision);
    const present = configKeyIn(this.#table, change.namespace, key)?.version ?? 0;
    const found = present === 0 ? 'is not there' : `is at version ${present}`;
    throw new RollcallError('CHANGED_MEANWHILE', `${key} ${found}, not at version ${ifVersion}; read it again`, {
      field: 'if_version',
    });
  }

  #read(
    method: GuardedMethod,
    request: Freshness & KeyReading & { readonly keysOnly?: boolean },
    caller: Caller,
    target: string,
    read: () => Omit<KeysResponse, 'header'>,
  ): Promise<KeysResponse> {
    const { access, admission, replica } = this.#options;
    return admission.run('read', caller, async () => {
      await untilFresh(replica, request);
      access.check(method, caller, () => [target]);
      const { keys, more } = read();
      const shown = request.keysOnly === true ? keys : this.#shown(method, request, caller, keys);
      return { header: readHeader(replica, request.consistency), keys: shown, more };
    });
  }

  #change(
    method: GuardedMethod,
    change: Change,
    caller: Caller,
  ): Promise<{ readonly header: Header; readonly result: ConfigResult }> {
    const { access, admission, replica } = this.#options;
    const { compare, namespace, otherwise, reason, requestId, then } = change;
    return admission.run('write', caller, async () => {
      await needFeature(replica, 'key', 'configuration');
      if ([...then, ...otherwise].some(({ kind }) => kind === 'put-exact')) {
        await needFeature(replica, 'exact_flags', 'exact-flags');
      }
      const added = [...then, ...otherwise].flatMap(({ key, kind }) => (kind === 'delete' ? [] : key));
      await checkKeyLimit(replica, namespace, added);
      const keys = [...new Set([...compare, ...then, ...otherwise].map(({ key }) => key))];
      await checkKeyLevel(replica, keys);
      const targets = keys.map((key) => `${namespace}/${key}`);
      const [first = '', ...others] = targets;
      const command = encodeConfigCommand({
        namespace,
        compare,
        then: this.#forLevel(namespace, then),
        otherwise: this.#forLevel(namespace, otherwise),
      });
      const written = await writeAllowed(access, replica, {
        body: tableChange(configTableName, command, 'then'),
        caller,
        reason,
        requestId,
        subject: {
          method,
          services: () => targets,
          target: others.length === 0 ? first : `${first} and ${others.length} more`,
        },
      });
      if (written.kind !== 'table-changed') throw new InvariantError(`${method} answered with ${written.kind}`);
      return { header: writeHeader(replica, written.revision), result: decodeConfigResult(written.result) };
    });
  }
}

const noValue = new Uint8Array(0);
