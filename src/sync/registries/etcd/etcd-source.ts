import * as z from 'zod';
import { type SourceUpdate, type Source, SyncError } from '../../connector.ts';
import { decoded, EtcdApi, header, keysBelow, pair, range } from './etcd-api.ts';
import { EtcdRecords } from './etcd-records.ts';
import { maybeList, maybeText } from '../fields.ts';
import { type Remote, remoteHttpLimits } from '../remote-http.ts';
import { SourceRecords } from '../source-records.ts';

const watched = z.object({
  error: z.object({ message: maybeText }).optional(),
  result: z
    .object({
      header: header.partial(),
      canceled: z.boolean().optional(),
      cancel_reason: maybeText,
      events: maybeList(z.object({ type: z.string().optional(), kv: pair })),
    })
    .optional(),
});

/** Lists and watches the keys below the scope. */
export class EtcdSource implements Source {
  readonly #remote: Remote;
  readonly #api: EtcdApi;
  readonly #parser: EtcdRecords;
  readonly #keys: object;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#api = new EtcdApi(remote);
    this.#parser = new EtcdRecords(remote);
    this.#keys = keysBelow(this.#api.prefix);
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const records = new SourceRecords();
    let known = await this.#api.scan(this.#api.prefix, {}, signal, (kv) => this.#take(records, kv, false));
    yield records.list();
    while (!signal.aborted) {
      for await (const results of this.#watch(known, signal)) {
        for (const { error, result } of results) {
          if (result === undefined) throw new SyncError(`etcd has ended the watch: ${error?.message}`);
          // etcd gives no reason after a compaction.
          if (result.canceled === true)
            throw new SyncError(`etcd has ended the watch: ${result.cancel_reason || 'its revision was compacted'}`);
          if ((result.header.revision ?? known) < known) throw new SyncError('etcd has gone back to an older state');
          for (const { kv, type } of result.events) {
            this.#take(records, kv, type === 'DELETE');
            known = kv.mod_revision;
          }
        }
        yield records.events();
      }
      // Advance the revision, or compaction would overtake it while these keys are unchanged.
      known = await this.#unchangedTo(known, records, signal);
    }
  }

  /** Watches for a limited time, because an idle watch is indistinguishable from a dead connection. */
  async *#watch(known: bigint, signal: AbortSignal): AsyncGenerator<readonly z.output<typeof watched>[]> {
    const { clock, http } = this.#remote;
    const end = new AbortController();
    const stop = (): void => end.abort();
    const timer = clock.setTimer(remoteHttpLimits.watchMs, stop);
    signal.addEventListener('abort', stop);
    try {
      signal.throwIfAborted();
      const call = await this.#api.callOf(
        '/v3/watch',
        { create_request: { ...this.#keys, start_revision: `${known + 1n}` } },
        end.signal,
      );
      yield* http.lines({ ...call, waitMs: remoteHttpLimits.watchMs }, watched);
      throw new SyncError('etcd has ended the watch');
    } catch (error) {
      if (!end.signal.aborted) throw error;
    } finally {
      timer.cancel();
      signal.removeEventListener('abort', stop);
    }
  }

  /** The current revision if no key was written or removed since the known one; otherwise the known one. */
  async #unchangedTo(known: bigint, records: SourceRecords, signal: AbortSignal): Promise<bigint> {
    const body = { ...this.#keys, keys_only: true, limit: 1, min_mod_revision: `${known + 1n}` };
    const shape = range.extend({ count: z.coerce.number().default(0) });
    const value = await this.#api.send('/v3/kv/range', body, shape, signal);
    if (value.header.revision < known) throw new SyncError('etcd has gone back to an older state');
    // The count is of all keys, whatever their revisions.
    return value.kvs.length === 0 && value.count === records.size ? value.header.revision : known;
  }

  #take(records: SourceRecords, { key, value }: z.output<typeof pair>, isRemoved: boolean): void {
    if (isRemoved) return records.delete(key);
    const [service, found] = this.#parser.parse(decoded(key).slice(this.#api.prefix.length), decoded(value));
    records.set(key, service, found);
  }
}
