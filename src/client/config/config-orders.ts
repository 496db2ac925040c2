import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import type { rollcall } from '../../gen/rollcall.js';
import { SourceOrders } from '../admin/source-orders.ts';
import { checkArguments } from '../arguments.ts';
import type { CacheFiles } from '../cache-files.ts';
import type { ClientDefaults } from '../client-defaults.ts';
import { ClientError } from '../client-error.ts';
import type { SendOrder } from '../calls/answers.ts';
import type * as types from './config-types.ts';
import { fromEntry } from './config-entry.ts';
import { ConfigSchemas } from './config-schemas.ts';
import { ConfigView } from './config-view.ts';
import { watchedKeys } from './config-watch.ts';
import { defaultNamespace, fromHeader, toConsistency } from '../convert.ts';
import { withWholeNumbers } from '../input-checks.ts';
import { linkSignals } from '../linked-signal.ts';
import { clientLimits } from '../limits.ts';
import type { NewValue } from './schema-check.ts';
import { withStaleStart } from './stale-start.ts';
import { startTimer } from '../start-timer.ts';
import { interruptible } from '../watch/interruptible.ts';
import { type FollowOptions, TableWatches, type TableWatchesOptions } from '../watch/table-watch.ts';
import type { ReadOptions } from '../types.ts';

const requestIdBytes = 12;

/** @internal */
interface ConfigOrdersOptions extends TableWatchesOptions {
  readonly defaults?: ClientDefaults;
  readonly cache?: CacheFiles | undefined;
}

/** The configuration store: keys with their values and recent versions. */
export class ConfigOrders {
  /** @internal */
  readonly sources: SourceOrders;
  readonly #send: SendOrder;
  readonly #random: Random;
  readonly #clock: Clock;
  readonly #watches: TableWatches;
  readonly #schemas: ConfigSchemas;
  readonly #cache: CacheFiles | undefined;
  readonly #defaults: ClientDefaults | undefined;

  /** @internal */
  constructor(send: SendOrder, options: ConfigOrdersOptions) {
    this.sources = new SourceOrders(send);
    this.#cache = options.cache;
    this.#defaults = options.defaults;
    this.#send = send;
    this.#random = options.random;
    this.#clock = options.clock;
    this.#watches = new TableWatches(options);
    this.#schemas = new ConfigSchemas((key, reading) => this.get(key, reading), options.clock);
  }

  /** @internal */
  async flushCache(): Promise<void> {
    await this.#cache?.flush();
  }

  /** @internal */
  close(): void {
    this.#watches.close();
  }

  /** Reads the current value of one key. */
  async get(key: string, options: types.ReadConfigOptions = {}): Promise<types.ConfigFound> {
    checkArguments.name('key', key);
    checkArguments.read('', options);
    const { consistency, minRevision = 0, namespace = defaultNamespace, signal } = this.#scoped(options);
    const query = { namespace, key, consistency: toConsistency(consistency), minRevision, ...withholding(options) };
    const { entry, header } = await this.#send('getConfig', withWholeNumbers(query), { write: false, signal });
    return { header: fromHeader(header), entry: entry ? fromEntry(entry) : undefined };
  }

  /** All keys that begin with the prefix, in byte order. Later pages are never older than the first. */
  async list(options: types.ListConfigOptions = {}): Promise<types.ConfigListed> {
    checkArguments.listConfig('', options);
    const { consistency, keysOnly = false, namespace = defaultNamespace, prefix = '', signal } = this.#scoped(options);
    const query = { namespace, prefix, keysOnly, consistency: toConsistency(consistency), ...withholding(options) };
    const entries: types.ConfigEntry[] = [];
    let { minRevision = 0 } = options;
    for (let page = 0; page < clientLimits.pagesMax; page++) {
      const afterKey = entries.at(-1)?.key ?? '';
      const request = withWholeNumbers({ ...query, minRevision, afterKey });
      const response = await this.#send('listConfig', request, { write: false, signal });
      for (const entry of response.entries) entries.push(fromEntry(entry));
      const header = fromHeader(response.header);
      if (!response.more) return { header, entries };
      if (response.entries.length === 0) break;
      minRevision = Math.max(minRevision, header.revision);
    }
    throw ClientError.badAnswer('a member', 'endless pagination');
  }

  /** Creates a key, or gives it a new value. */
  async put(
    key: string,
    value: string | Uint8Array,
    options: types.PutConfigOptions = {},
  ): Promise<types.ConfigWritten> {
    checkArguments.name('key', key);
    checkArguments.configValue('value', value);
    checkArguments.putConfig('', options);
    const { flags = 0, ifAbsent = false, ifVersion = 0, secret, signal } = options;
    await this.#check([{ key, value: toBytes(value) }], options);
    const change = {
      key,
      value: toBytes(value),
      flags,
      ...secrecyOf(secret),
      ifVersion,
      ifAbsent,
      ...this.#cause(options),
    };
    const response = await this.#send('putConfig', withWholeNumbers(change), { write: true, signal });
    const { changed, header, version } = response;
    return { header: fromHeader(header), version, changed };
  }

  /** Deletes a key. Its last versions stay. Resolves with `existed: false` if there was none. */
  async delete(key: string, options: types.DeleteConfigOptions = {}): Promise<types.ConfigDeleted> {
    checkArguments.name('key', key);
    checkArguments.deleteConfig('', options);
    const { ifVersion = 0, signal } = options;
    const request = withWholeNumbers({ key, ifVersion, ...this.#cause(options) });
    const { existed, header } = await this.#send('deleteConfig', request, { write: true, signal });
    return { header: fromHeader(header), existed };
  }

  /** Compares versions, then applies either `then` or `otherwise` at a single revision. */
  async txn(options: types.TxnConfigOptions): Promise<types.ConfigTxnDone> {
    checkArguments.txnConfig('', options);
    const { compare = {}, otherwise = [], signal, then = [] } = options;
    await this.#check([...then, ...otherwise].flatMap(newValueOf), options);
    const request = {
      compare: Object.entries(compare).map(([key, version]) => withWholeNumbers({ key, version })),
      then: then.map(toOperation),
      otherwise: otherwise.map(toOperation),
      ...this.#cause(options),
    };
    const { header, succeeded, versions } = await this.#send('txnConfig', request, { write: true, signal });
    return { header: fromHeader(header), succeeded, versions };
  }

  /** The last versions of a key, the newest first, also after it was deleted. */
  async history(key: string, options: Omit<types.ReadConfigOptions, 'minRevision'> = {}): Promise<types.ConfigListed> {
    checkArguments.name('key', key);
    checkArguments.read('', options);
    const { consistency, namespace = defaultNamespace, signal } = this.#scoped(options);
    const query = { namespace, key, consistency: toConsistency(consistency), ...withholding(options) };
    const entries: types.ConfigEntry[] = [];
    let beforeVersion = 0;
    for (let page = 0; page < clientLimits.pagesMax; page++) {
      const response = await this.#send('configHistory', { ...query, beforeVersion }, { write: false, signal });
      const found = response.entries.map(fromEntry);
      // An older member ignores `beforeVersion` and always starts with the newest version.
      const older = found.filter(({ version }) => beforeVersion === 0 || version < beforeVersion);
      entries.push(...older);
      beforeVersion = older.at(-1)?.version ?? 0;
      if (!response.more || beforeVersion === 0) return { header: fromHeader(response.header), entries };
    }
    throw ClientError.badAnswer('a member', 'endless pagination');
  }

  /** Gives a key the value of an earlier version, as a new version. */
  async rollback(
    key: string,
    options: types.RollbackConfigOptions = {},
  ): Promise<Omit<types.ConfigWritten, 'changed'>> {
    checkArguments.name('key', key);
    checkArguments.rollbackConfig('', options);
    const { ifVersion = 0, signal, toVersion = 0 } = options;
    const change = { key, ifVersion, toVersion, ...this.#cause(options) };
    const { header, version } = await this.#send('rollbackConfig', withWholeNumbers(change), { write: true, signal });
    return { header: fromHeader(header), version };
  }

  /**
   * Yields all keys with a prefix, then each change. If a member fails, the watch resumes on another without gaps or
   * duplicates. Ending the loop ends the watch.
   */
  watch(options: types.WatchConfigOptions = {}): AsyncIterableIterator<types.ConfigChange> {
    checkArguments.watchConfig('', options);
    const { allowStale, namespace, onDenied, onInterrupted, prefix } = this.#scoped(options);
    const keys = { namespace, prefix, ...withholding(options) };
    return interruptible((signal) => {
      const follow = { onDenied, onInterrupted, signal };
      return allowStale ? this.#watchFromStale(keys, follow) : this.#watches.open(watchedKeys(keys), follow);
    }, options.signal);
  }

  /**
   * Keeps the keys with a prefix in memory, converted by `parse`. Resolves after the initial load; rejects if `parse`
   * throws, if the caller lacks read permission, or after the client's `startTimeoutMs`.
   */
  async view<T>(options: types.ViewConfigOptions<T>): Promise<ConfigView<T>> {
    checkArguments.viewConfig('', options);
    const { instance = this.#defaults?.id, prefix = '', signal } = options;
    const late = new AbortController();
    let cause: ClientError | undefined;
    const timer = startTimer(this.#clock, this.#defaults, {
      subject: `the settings under "${prefix}"`,
      cause: () => cause,
      fail: (error) => late.abort(error),
    });
    let isOpen = false;
    const warn = (error: unknown): void => {
      // A parser's message may quote a secret.
      const why = error instanceof ClientError ? error.message : 'parse or onDenied threw; pass onFailed to see why';
      this.#defaults?.warn(`keeping the last settings under "${prefix}": ${why}`);
    };
    const onFailed = (error: Error): void => (options.onFailed ? options.onFailed(error) : warn(error));
    const onDenied = (error: ClientError): void => {
      if (isOpen && options.onDenied) return options.onDenied(error);
      if (!isOpen) throw error;
      warn(error);
    };
    const follow = (closed: AbortSignal) => (onHeard: (ageMs: number) => void, wasAccepted: () => boolean) =>
      this.#watchFromStale(options, {
        signal: linkSignals(closed, late.signal, signal).signal,
        onDenied,
        onHeard,
        wasAccepted,
        onInterrupted: (error) => (cause = error),
      });
    try {
      const view = await ConfigView.open(follow, this.#clock, {
        instance,
        onFailed,
        parse: options.parse,
        prefix,
        warn: (message) => this.#defaults?.warn(message),
      });
      isOpen = true;
      return view;
    } catch (error) {
      throw late.signal.reason ?? error;
    } finally {
      timer.cancel();
    }
  }

  /**
   * Validates values against their keys' schemas, as every write does, without writing them.
   *
   * @throws ClientError INVALID_FIELD listing each invalid value.
   */
  async check(
    values: Readonly<Record<string, string | Uint8Array>>,
    options: Omit<types.CheckConfigOptions, 'checkSchema'> = {},
  ): Promise<void> {
    checkArguments.configValues('values', values);
    checkArguments.checkConfig('', options);
    await this.#check(
      Object.entries(values).map(([key, value]) => ({ key, value: toBytes(value) })),
      options,
    );
  }

  async #check(values: readonly NewValue[], options: types.CheckConfigOptions): Promise<void> {
    const { checkSchema = true, namespace = defaultNamespace, signal } = this.#scoped(options);
    if (checkSchema) await this.#schemas.check(values, { namespace, signal });
  }

  #watchFromStale(
    keys: types.WatchConfigOptions,
    { wasAccepted, ...options }: FollowOptions & { readonly wasAccepted?: () => boolean },
  ): AsyncGenerator<types.ConfigChange, void> {
    const { namespace = defaultNamespace, prefix = '' } = this.#scoped(keys);
    const query = { namespace, prefix };
    return withStaleStart({
      watch: (ended, clusterId) => {
        const { signal } = linkSignals(options.signal, ended);
        return this.#watches.open(watchedKeys(query), { ...options, clusterId, signal });
      },
      listStale: (signal) => this.list({ consistency: 'stale', signal, ...query }),
      cache: this.#cache?.file('settings', query),
      wasAccepted,
      isEnded: () => this.#watches.isClosed || options.signal?.aborted === true,
      clock: this.#clock,
      warn: (message) => this.#defaults?.warn(message),
    });
  }

  #scoped<Options extends Pick<ReadOptions, 'namespace'>>(options: Options): Options {
    return this.#defaults?.scoped(options) ?? options;
  }

  #cause(options: types.ChangeConfigOptions): {
    readonly namespace: string;
    readonly reason: string;
    readonly requestId: string;
  } {
    const { namespace = defaultNamespace, reason = '' } = this.#scoped(options);
    const requestId = Buffer.from(this.#random.bytes('request-id', requestIdBytes)).toString('hex');
    return { namespace, reason, requestId };
  }
}

function withholding({ allowWithheld }: Pick<types.ReadConfigOptions, 'allowWithheld'>): { allowWithheld?: true } {
  return allowWithheld === true ? { allowWithheld } : {};
}

/** Without `keepSecret`, members of 0.3.0 make a key plain in a write that depends on its version. */
function secrecyOf(secret: boolean | undefined): { readonly secret: boolean; readonly keepSecret: boolean } {
  return { secret: secret ?? false, keepSecret: secret === undefined };
}

function toOperation(operation: types.ConfigOperation): rollcall.v1.ConfigOperation.$Properties {
  if ('delete' in operation) return { key: operation.delete, delete: true };
  const { flags = 0, put, secret, value } = operation;
  const written = { key: put, value: toBytes(value), ...secrecyOf(secret) };
  if (typeof flags !== 'bigint') return withWholeNumbers({ flags, ...written });
  // protobufjs writes two halves exactly, but its generated types know only numbers.
  const halves = { low: Number(flags & 0xffff_ffffn), high: Number(flags >> 32n) };
  return { flags: halves as unknown as number, exactFlags: true, ...written };
}

function newValueOf(operation: types.ConfigOperation): NewValue[] {
  return 'delete' in operation ? [] : [{ key: operation.put, value: toBytes(operation.value) }];
}

function toBytes(value: string | Uint8Array): Uint8Array {
  return typeof value === 'string' ? Buffer.from(value) : value;
}
