import { setMaxListeners } from 'node:events';
import type { ServiceError } from '@grpc/grpc-js';
import type { Timer } from '../../base/clock.ts';
import { rollcall } from '../../gen/rollcall.js';
import { type Decode, decoded, type Encoded } from '../calls/answers.ts';
import { pause, reopenPauseMs } from '../connection/backoff.ts';
import { ClientError } from '../client-error.ts';
import type { ConfigChange, ConfigEntry, WatchConfigOptions } from '../config/config-types.ts';
import { fromHeader } from '../convert.ts';
import { clientLimits } from '../limits.ts';
import { asBuffer, type MethodName, methods } from '../connection/methods.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';
import type { WatchStreamOptions } from './watch-stream.ts';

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
export interface FollowOptions extends Pick<WatchConfigOptions, 'onInterrupted' | 'signal'> {
  /** Receives the age of each response, even if nothing changed. */
  readonly onHeard?: (ageMs: number) => void;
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

  close(): void {
    this.#closed.abort();
  }

  async *open<Entry extends TableEntry>(
    table: WatchedTable<Entry>,
    { signal, ...options }: FollowOptions,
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
      yield* this.#follow({ ...options, table, ended: ended.signal, entries: new Map(), revision: 0, clusterId: '' });
    } finally {
      for (const each of signals) each.removeEventListener('abort', end);
      this.#open -= 1;
    }
  }

  /** Yields changes, reopening the stream after each failure. */
  async *#follow<Entry extends TableEntry>(watch: Watch<Entry>): AsyncGenerator<TableChange<Entry>, void> {
    const { clock, failFast, pool, random } = this.#options;
    const { ended, onInterrupted } = watch;
    const useless = new UselessAddresses(pool.size, failFast);
    for (let failures = 0; !ended.aborted; ) {
      const openedMs = clock.monotonicMs();
      const member = pool.current;
      const { revision } = watch;
      try {
        yield* this.#read(watch);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (watch.revision > revision) useless.clear();
        useless.add(error, member.address);
        if (useless.areAll || !(error.retryable || error.isForeign)) throw useless.explain(error);
        pool.moveOn(member);
        onInterrupted?.(error);
        failures = clock.monotonicMs() - openedMs < clientLimits.streamLastedMsMin ? failures + 1 : 1;
        await pause(clock, reopenPauseMs(failures, pool.size, error, random), ended);
      }
    }
  }

  /** Yields the changes from one stream until it breaks. */
  async *#read<Entry extends TableEntry>(watch: Watch<Entry>): AsyncGenerator<TableChange<Entry>, void> {
    const { idOf } = watch.table;
    let parts: Entry[] = [];
    for await (const { entries, header, kind, more, toRevision } of batchesOf(this.#options, watch)) {
      parts.push(...entries);
      if (more) continue;
      const isReset = kind === kinds.CONFIG_BATCH_KIND_RESET;
      const isWhole = isReset || kind === kinds.CONFIG_BATCH_KIND_SNAPSHOT;
      // A cluster without any change has revision 0.
      const isFirst = watch.clusterId === '';
      const changed = isWhole ? replaced(watch, parts, toRevision) : parts.map((entry) => withCreation(watch, entry));
      for (const entry of changed) {
        if (entry.deleted) watch.entries.delete(idOf(entry));
        else watch.entries.set(idOf(entry), entry);
      }
      parts = [];
      watch.revision = toRevision;
      watch.clusterId = header?.clusterId ?? '';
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
  { entries: known, table: { idOf } }: Watch<Entry>,
  parts: readonly Entry[],
  revision: number,
): Entry[] {
  // Entries that changed during the snapshot come later, so the last one wins.
  const last = new Map(parts.map((entry) => [idOf(entry), entry]));
  const present = [...last.values()].filter(({ deleted }) => !deleted);
  const gone = [...known.values()].filter((entry) => last.get(idOf(entry))?.deleted !== false);
  const deletions = gone.map((entry) => ({ ...entry, deleted: true, modifyRevision: revision }));
  const isNew = (entry: Entry): boolean => {
    const before = known.get(idOf(entry));
    return before?.modifyRevision !== entry.modifyRevision || before.version !== entry.version;
  };
  return [...deletions, ...present.filter(isNew)];
}

/** Yields one stream's messages until it breaks or is closed locally. */
async function* batchesOf<Entry extends TableEntry>(
  { clock, pool }: TableWatchesOptions,
  { clusterId, ended, revision: resumeRevision, table }: Watch<Entry>,
): AsyncGenerator<TableBatch<Entry>, void> {
  const member = pool.current;
  const { address } = member;
  const stream = member.stream(methods[table.method]);
  /** Queued messages, ending with the error, or with undefined if the stream was closed locally. */
  const waiting: (Buffer | ClientError | undefined)[] = [];
  let waitingBytes = 0;
  let isOver = false;
  let wake = (): void => undefined;
  const stop = (failure?: ClientError): void => {
    if (isOver) return;
    isOver = true;
    silence.cancel();
    forgetReturn();
    stream.cancel();
    waiting.push(failure);
    wake();
  };
  const broken = (what: string): void =>
    stop(new ClientError('UNAVAILABLE', 'BROKEN', `${address} ${what}`, { address }));
  const expect = (ms: number): Timer => clock.setTimer(ms, () => broken(`sent nothing for ${ms} ms`), { unref: true });
  // Use a shorter first timeout if there is another member to try.
  let silence = expect(pool.size > 1 ? clientLimits.watchFirstWordMs : clientLimits.watchSilenceMs);
  const end = (): void => stop();
  ended.addEventListener('abort', end);
  const forgetReturn = pool.onReturn(() => {
    if (pool.isFallback(member)) stop();
  });
  stream.on('data', (bytes) => {
    silence.cancel();
    silence = expect(clientLimits.watchSilenceMs);
    waiting.push(bytes);
    waitingBytes += bytes.length;
    wake();
    // A slow reader gets the rest from a new stream.
    if (waitingBytes > clientLimits.configWatchQueueBytesMax) stop();
  });
  stream.on('error', (error: ServiceError) => stop(ClientError.ofCall(error, address)));
  stream.on('status', () => broken('ended the stream'));
  stream.write(asBuffer(table.request({ resumeRevision, clusterId }).finish()));
  stream.end();
  try {
    for (;;) {
      while (waiting.length === 0) await new Promise<void>((resolve) => (wake = resolve));
      const next = waiting.shift();
      if (next === undefined) return;
      if (next instanceof ClientError) throw next;
      waitingBytes -= next.length;
      yield decoded(next, table.decode, address);
    }
  } finally {
    ended.removeEventListener('abort', end);
    stop();
  }
}
