import { setMaxListeners } from 'node:events';
import { rollcall } from '../../gen/rollcall.js';
import { type Decode, decoded, type Encoded } from '../calls/answers.ts';
import { ClientError } from '../client-error.ts';
import type { ConfigChange, ConfigEntry, WatchConfigOptions } from '../config/config-types.ts';
import { fromHeader } from '../convert.ts';
import { clientLimits } from '../limits.ts';
import { pause } from '../connection/backoff.ts';
import { type MethodName, methods } from '../connection/methods.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';
import type { WatchStreamOptions } from './watch-stream.ts';
import { MemberStream } from '../connection/member-stream.ts';

const kinds = rollcall.v1.ConfigBatchKind;

/** @internal */
export type TableWatchesOptions = WatchStreamOptions;

/** Fields common to all records. Only some tables have versions. */
type TableEntry = Pick<ConfigEntry, 'createRevision' | 'deleted' | 'modifyRevision'> & { readonly version?: number };

/** A message of a watch. */
interface TableBatch<Entry> extends Pick<rollcall.v1.WatchConfigResponse, 'header' | 'kind' | 'more' | 'toRevision'> {
  readonly entries: readonly Entry[];
}

/**
 * Describes a table watch: its request and how to decode its responses.
 * @internal
 */
export interface WatchedTable<Entry extends TableEntry> {
  readonly method: MethodName;
  /** The name of the entries in error messages. */
  readonly noun: string;
  readonly request: (from: { readonly resumeRevision: number; readonly clusterId: string }) => Encoded;
  readonly decode: Decode<TableBatch<Entry>>;
  readonly idOf: (entry: Entry) => string;
}

/** @internal */
export interface FollowOptions extends Pick<WatchConfigOptions, 'onDenied' | 'onInterrupted' | 'signal'> {
  /** Receives the age of each response, even if nothing changed. */
  readonly onHeard?: (ageMs: number) => void;
  /** The cluster that the caller has cached entries from. */
  readonly clusterId?: string | undefined;
}

/** ConfigChange, generalised to any table. */
interface TableChange<Entry> extends Omit<ConfigChange, 'changed' | 'entries'> {
  readonly entries: ReadonlyMap<string, Entry>;
  readonly changed: readonly Entry[];
}

/** The state of one watch. */
interface Watch<Entry extends TableEntry> extends FollowOptions {
  readonly table: WatchedTable<Entry>;
  readonly ended: AbortSignal;
  readonly entries: Map<string, Entry>;
  revision: number;
  clusterId: string;
  /** The first snapshot has arrived. */
  hasBegun?: boolean;
  /** `onDenied` was called since the last response. */
  isDenied?: boolean;
}

/**
 * The watches of tables of one client, each with a stream of its own.
 * @internal
 */
export class TableWatches {
  readonly #options: TableWatchesOptions;
  readonly #closed = new AbortController();
  #open = 0;

  constructor(options: TableWatchesOptions) {
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  close(): void {
    this.#closed.abort();
  }

  async *open<Entry extends TableEntry>(
    table: WatchedTable<Entry>,
    { clusterId = '', signal, ...options }: FollowOptions,
  ): AsyncGenerator<TableChange<Entry>, void> {
    const { configWatchesMax: max } = clientLimits;
    if (this.#open >= max) {
      const problem = `${max} watches of ${table.noun} are open, the maximum`;
      const message = `${problem}; watch a common prefix, or use another client`;
      throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', message);
    }
    this.#open += 1;
    const ended = new AbortController();
    const end = (): void => ended.abort();
    const signals = [this.#closed.signal, ...(signal === undefined ? [] : [signal])];
    // Node warns above ten listeners.
    setMaxListeners(0, ...signals);
    for (const each of signals) each.addEventListener('abort', end);
    if (signals.some(({ aborted }) => aborted)) end();
    try {
      yield* this.#follow({ ...options, table, ended: ended.signal, entries: new Map(), revision: 0, clusterId });
    } finally {
      end();
      for (const each of signals) each.removeEventListener('abort', end);
      this.#open -= 1;
    }
  }

  /** Yields changes, reopening the stream after each failure. */
  async *#follow<Entry extends TableEntry>(watch: Watch<Entry>): AsyncGenerator<TableChange<Entry>, void> {
    const { clock, failFast, pool } = this.#options;
    const { ended, onDenied, onInterrupted } = watch;
    const useless = new UselessAddresses(pool.size, failFast);
    const stream = new TableStream(this.#options, watch);
    while (!ended.aborted) {
      const { revision } = watch;
      try {
        yield* this.#read(watch, stream);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (onDenied !== undefined && (error.code === 'UNAUTHENTICATED' || error.code === 'PERMISSION_DENIED')) {
          if (!watch.isDenied) onDenied(error);
          watch.isDenied = true;
          await pause(clock, clientLimits.resolverRetryMs, ended);
          if (!ended.aborted) stream.retry(error);
          continue;
        }
        if (watch.revision > revision) useless.clear();
        useless.add(error, stream.address);
        if (useless.areAll || !(error.retryable || error.isForeign)) throw useless.explain(error);
        if (!ended.aborted) stream.retry(error);
        onInterrupted?.(error);
      }
    }
  }

  /** Yields the changes from one connection until it breaks. */
  async *#read<Entry extends TableEntry>(
    watch: Watch<Entry>,
    stream: TableStream<Entry>,
  ): AsyncGenerator<TableChange<Entry>, void> {
    const { idOf } = watch.table;
    let parts: Entry[] = [];
    for await (const { entries, header, kind, more, toRevision } of stream.batches()) {
      parts.push(...entries);
      if (more) continue;
      const isReset = kind === kinds.CONFIG_BATCH_KIND_RESET;
      const isWhole = isReset || kind === kinds.CONFIG_BATCH_KIND_SNAPSHOT;
      const isFirst = !watch.hasBegun;
      // A new cluster sends only progress until it has something to replace the cached entries.
      if (isFirst && !isWhole) continue;
      watch.hasBegun = true;
      const changed = isWhole
        ? replaced(watch, parts, { revision: toRevision, clusterId: header?.clusterId ?? '' })
        : parts.map((entry) => withCreation(watch, entry));
      for (const entry of changed) {
        if (entry.deleted) watch.entries.delete(idOf(entry));
        else watch.entries.set(idOf(entry), entry);
      }
      parts = [];
      watch.revision = toRevision;
      watch.clusterId = header?.clusterId ?? '';
      watch.isDenied = false;
      watch.onHeard?.(fromHeader(header).ageMs);
      if (changed.length === 0 && !isFirst) continue;
      yield { header: fromHeader(header), revision: toRevision, isReset, entries: watch.entries, changed };
    }
  }
}

/** Fills in the creation revision, which is missing if the member no longer has this version. */
function withCreation<Entry extends TableEntry>({ entries, table }: Watch<Entry>, entry: Entry): Entry {
  if (entry.createRevision > 0) return entry;
  return { ...entry, createRevision: entries.get(table.idOf(entry))?.createRevision ?? 0 };
}

/** Diffs a full snapshot against the known entries. */
function replaced<Entry extends TableEntry>(
  { clusterId: former, entries: known, table: { idOf } }: Watch<Entry>,
  parts: readonly Entry[],
  { clusterId, revision }: Pick<Watch<Entry>, 'clusterId' | 'revision'>,
): Entry[] {
  // Entries that changed during the snapshot come later, so the last one wins.
  const last = new Map(parts.map((entry) => [idOf(entry), entry]));
  const present = [...last.values()].filter(({ deleted }) => !deleted);
  const gone = [...known.values()].filter((entry) => last.get(idOf(entry))?.deleted !== false);
  const deletions = gone.map((entry) => ({ ...entry, deleted: true, modifyRevision: revision }));
  const isNew = (entry: Entry): boolean => {
    const before = known.get(idOf(entry));
    // Every cluster counts from 1, so equal numbers of two clusters say nothing.
    return clusterId !== former || before?.modifyRevision !== entry.modifyRevision || before.version !== entry.version;
  };
  return [...deletions, ...present.filter(isNew)];
}

/** Queues a watch's messages. It reconnects only when they are read, since the request has the last revision read. */
class TableStream<Entry extends TableEntry> {
  /** The member of the latest connection. */
  address = '';
  readonly #decode: Decode<TableBatch<Entry>>;
  readonly #stream: MemberStream;
  /** Ends with the error, or with undefined if the connection was closed locally. */
  #queue: (Buffer | ClientError | undefined)[] = [];
  #queuedBytes = 0;
  #wake = (): void => undefined;

  constructor(options: TableWatchesOptions, watch: Watch<Entry>) {
    const { ended, table } = watch;
    this.#decode = table.decode;
    this.#stream = new MemberStream(options, {
      open: (member) => ({ stream: member.stream(methods[table.method]) }),
      opened: ({ member, stream }) => {
        this.address = member.address;
        this.#stream.send(table.request({ resumeRevision: watch.revision, clusterId: watch.clusterId }));
        stream.end();
      },
      received: (_connection, bytes) => {
        this.#queue.push(bytes);
        this.#queuedBytes += bytes.length;
        this.#wake();
        // A slow reader gets the rest from a new connection.
        if (this.#queuedBytes > clientLimits.configWatchQueueBytesMax) this.#stop();
      },
      failed: (error) => this.#stop(error),
      // The first timeout is shorter if there is another member to try.
      remainingMs: ({ hasReceived }, silentMs) =>
        (hasReceived || options.pool.size === 1 ? clientLimits.watchSilenceMs : clientLimits.watchFirstWordMs) -
        silentMs,
      preferredReturned: () => this.#stop(),
    });
    ended.addEventListener('abort', () => this.#stop());
  }

  /** Yields the messages of the next connection until it breaks or is closed locally. */
  async *batches(): AsyncGenerator<TableBatch<Entry>, void> {
    try {
      this.#stream.start();
      for (;;) {
        while (this.#queue.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
        const next = this.#queue.shift();
        if (next === undefined) return;
        if (next instanceof ClientError) throw next;
        this.#queuedBytes -= next.length;
        yield decoded(next, this.#decode, this.address);
      }
    } finally {
      this.#stream.disconnect();
      this.#queue = [];
      this.#queuedBytes = 0;
    }
  }

  retry(error: ClientError): void {
    this.#stream.retry(error);
  }

  #stop(failure?: ClientError): void {
    this.#stream.disconnect();
    this.#queue.push(failure);
    this.#wake();
  }
}
