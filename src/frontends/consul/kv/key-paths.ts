import type { FollowedReplica } from '../../../registry/api/change-or-timeout.ts';
import { checkKey, checkKeyPrefix } from '../../../registry/api/config/key-checks.ts';
import type { KeyName } from '../../../registry/api/config/config-types.ts';
import type { KeysApi } from '../../../registry/api/config/keys-api.ts';
import { retried } from '../../../registry/api/retried-writes.ts';
import { visibleRecords } from '../../../registry/api/visible-records.ts';
import type { Access } from '../../../registry/auth/access.ts';
import type { Clock } from '../../../base/clock.ts';
import {
  configKeyOf,
  configScope,
  configTableName,
  configVersionOf,
  movedBytes,
} from '../../../core/state-machine/tables/config-table.ts';
import type { ConfigKey } from '../../../core/state-machine/tables/config-types.ts';
import { type KeyStep, ownKeys, stepLimits } from '../../../core/state-machine/tables/key-steps.ts';
import { recordsWith, type TableReader, type TableRecord } from '../../../core/state-machine/tables/table.ts';
import {
  type ConsulResponse,
  type PathHandler,
  type ConsulRequest,
  ServerError,
  isRead,
  WrongMethod,
} from '../request.ts';
import { bodyOf } from '../body.ts';
import type { KeyChanges } from './key-changes.ts';
import { snapshotOf } from './key-snapshot.ts';
import { flagsOf, noHold, revisionAt, renderKey, unknownLease } from './key-format.ts';
import { LazyJson } from '../responses/lazy-json.ts';
import { BadRequest } from '../parameters.ts';
import { leaseOf } from './session-paths.ts';
import type { BlockingQueries } from '../blocking-queries.ts';

/** Consul's limit. */
const valueBytesMax = 512 * 1024;
/** The bytes that one command of a recursive delete moves, plus those of its last key. */
const deletedBytesMax = 2 * 1024 * 1024;
/** The keys that a recursive delete passes over without a pause. */
const skippedKeysMax = 10_000;
/** Values share their memory with the state until they are overwritten, so a response counts only this much of them. */
const countedValueBytesMax = 64 * 1024 * 1024;
const noValue = new Uint8Array(0);

export interface KeysOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly keys: KeysApi;
  readonly replica: FollowedReplica;
}

/** Serves `kv/` from the settings. */
export class KeyPaths implements PathHandler {
  readonly #options: KeysOptions;
  readonly #waiting: BlockingQueries;
  readonly #changes: KeyChanges;

  constructor(options: KeysOptions, waiting: BlockingQueries, changes: KeyChanges) {
    this.#changes = changes;
    this.#options = options;
    this.#waiting = waiting;
  }

  async respond(consulRequest: ConsulRequest, key: string): Promise<ConsulResponse> {
    const { namespace, parameters, request } = consulRequest;
    const name = { namespace, key };
    const isPrefix = parameters.has('recurse') || parameters.has('keys');
    if (key === '' && !isPrefix) throw new BadRequest('Missing key name');
    checkName(key, isPrefix);
    if (request.method === 'PUT') return { body: await this.#put(name, consulRequest) };
    if (request.method === 'DELETE') return { body: await this.#delete(name, consulRequest) };
    if (!isRead(consulRequest)) throw new WrongMethod(request, 'GET, PUT, DELETE');
    return isPrefix ? this.#list(key, consulRequest) : this.#get(key, consulRequest);
  }

  async #get(key: string, request: ConsulRequest): Promise<ConsulResponse> {
    const { access, replica } = this.#options;
    const { caller, namespace, parameters, work } = request;
    const scope = configScope(namespace);
    const authorize = (): unknown => access.check('ConfigGet', caller, () => [`${namespace}/${key}`]);
    const index = await this.#waiting.until(request, {
      authorize,
      ...this.#changes.subject(scope, (id) => id === key, key),
    });
    const record = replica.state.table(configTableName).get(scope, key);
    if (record === undefined) return { status: 404, body: '', index };
    if (access.guardsSecrets) access.readKeys('ConfigGet', caller, namespace, [configKeyOf(record)]);
    if (parameters.has('raw')) return { index, body: configVersionOf(record.value).value };
    await work.reserve(record.value.length);
    return this.#response([record], this.#waiting.at(record.modifyRevision));
  }

  async #list(prefix: string, request: ConsulRequest): Promise<ConsulResponse> {
    const { access } = this.#options;
    const { caller, namespace, parameters, work } = request;
    const scope = configScope(namespace);
    const authorize = (): unknown => access.check('ConfigList', caller, () => [`${namespace}/${prefix}*`]);
    const matches = (id: string): boolean =>
      isBelow(prefix, id) && (access.enforcement !== 'on' || access.may(caller, 'read', `${namespace}/${id}`, 'key'));
    const index = await this.#waiting.until(request, { authorize, ...this.#changes.subject(scope, matches) });
    const read = (table: TableReader, afterId: string): Iterable<TableRecord> =>
      visibleRecords(access, caller, {
        namespace,
        prefix,
        kind: 'key',
        read: (part) => recordsWith(table, scope, part, afterId),
        nameOf: ({ id }) => id,
      });
    const hasValues = !parameters.has('keys');
    let valueBytes = 0;
    const secrets: ConfigKey[] = [];
    const rowOf = (record: TableRecord): TableRecord => {
      if (!hasValues) return { ...record, value: noValue };
      if (access.guardsSecrets && configVersionOf(record.value).isSecret) secrets.push(configKeyOf(record));
      valueBytes += record.value.length;
      if (valueBytes <= countedValueBytesMax) work.retain(record.value.length);
      return record;
    };
    const records = await snapshotOf({ scope, read, matches, rowOf }, this.#options.replica, this.#changes, work);
    access.readKeys('ConfigList', caller, namespace, secrets);
    const [first] = records;
    if (first === undefined) return { status: 404, body: '', index };
    if (!hasValues) return { index, body: foldersOf(records, prefix, parameters.text('separator')) };
    return parameters.has('raw') ? { index, body: configVersionOf(first.value).value } : this.#response(records, index);
  }

  #response(records: Iterable<TableRecord>, index: number): ConsulResponse {
    const body = LazyJson.array(records, (record) => {
      const { hold = noHold, ...key } = configKeyOf(record);
      return [renderKey({ ...hold, ...key }, this.#waiting)];
    });
    return { index, isWide: true, body };
  }

  /** Returns false if a condition does not hold, or another session has the key. */
  async #put({ key, namespace }: KeyName, { caller, parameters, request }: ConsulRequest): Promise<boolean> {
    const value = await bodyOf(request, valueBytesMax);
    const written = { key, value, flags: flagsOf(parameters.text('flags')) };
    const [condition, ...others] = ['cas', 'acquire', 'release'].filter((name) => parameters.has(name));
    if (others.length > 0) throw new BadRequest(`Conflicting flags: choose one of ${condition}, ${others.join(', ')}`);
    const session = parameters.text(condition ?? '');
    if (condition === 'acquire' && session === '') throw new ServerError('missing session');
    const step: KeyStep =
      condition === undefined
        ? { kind: 'set', ...written }
        : condition === 'cas'
          ? { kind: 'set-at', ...written, revision: revisionAt(session) }
          : {
              kind: condition === 'acquire' ? 'lock' : 'unlock',
              ...written,
              leaseId: leaseOf(session) ?? unknownLease,
            };
    const { failures } = await this.#options.keys.make({ namespace, steps: [step] }, caller);
    if (failures[0]?.problem === 'no-session') throw new ServerError(`invalid session "${session}"`);
    return failures.length === 0;
  }

  async #delete({ key, namespace }: KeyName, request: ConsulRequest): Promise<boolean> {
    const { caller, parameters } = request;
    const { keys } = this.#options;
    const isAny = !parameters.has('cas');
    if (!parameters.has('recurse')) {
      const step: KeyStep = isAny
        ? { kind: 'delete', key }
        : { kind: 'delete-at', key, revision: revisionAt(parameters.text('cas')) };
      return (await keys.make({ namespace, steps: [step] }, caller)).failures.length === 0;
    }
    if (!isAny) throw new BadRequest('Conflicting flags: choose one of cas, recurse');
    await this.#deleteTree(key, request);
    return true;
  }

  /** Deletes the keys that exist after a read barrier, in as many commands as they need. */
  async #deleteTree(prefix: string, request: ConsulRequest): Promise<void> {
    const { access, clock, keys, replica } = this.#options;
    const { caller, namespace } = request;
    await retried(() => replica.readBarrier(), clock);
    access.check('ConfigTxn', caller, () => [`${namespace}/${prefix}*`]);
    const { revision } = replica.state.position;
    // Delete in batches: a member that is out of memory could not hold the list of all keys.
    for (let afterId = '', isMore = true; isMore;) {
      const table = replica.state.table(configTableName);
      const steps: KeyStep[] = [];
      let bytes = 0;
      let skipped = 0;
      isMore = false;
      for (const { createRevision, id: key } of recordsWith(table, configScope(namespace), prefix, afterId)) {
        afterId = key;
        if (createRevision <= revision && isBelow(prefix, key)) {
          steps.push({ kind: 'delete', key });
          bytes += movedBytes(table, namespace, { kind: 'delete', key });
        } else skipped += 1;
        isMore = steps.length === stepLimits.stepsMax || bytes >= deletedBytesMax || skipped === skippedKeysMax;
        if (isMore) break;
      }
      if (steps.length > 0) await keys.make({ namespace, steps }, caller);
      else if (isMore) await request.work.pause();
    }
  }
}

function isBelow(prefix: string, key: string): boolean {
  return key.startsWith(prefix) && !ownKeys.test(key);
}

function checkName(key: string, isPrefix: boolean): void {
  if (isPrefix) checkKeyPrefix('key', key);
  else checkKey('key', key);
}

/** Names up to the next separator, each once. */
function foldersOf(records: Iterable<TableRecord>, prefix: string, separator: string): LazyJson {
  let last: string | undefined;
  return LazyJson.array(records, ({ id }) => {
    const end = separator === '' ? -1 : id.indexOf(separator, prefix.length);
    const name = end < 0 ? id : id.slice(0, end + separator.length);
    const isNew = name !== last;
    last = name;
    return isNew ? [name] : [];
  });
}
