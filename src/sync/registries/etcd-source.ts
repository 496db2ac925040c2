import * as z from 'zod';
import { type SourceRecord, type SourceUpdate, type Source, SyncError } from '../connector.ts';
import { described, endpointAt, maybeList, maybeText, pairs } from './fields.ts';
import { SourceRecords } from './source-records.ts';
import { type Call, jsonIn, type Remote, remoteHttpLimits, secretIn } from './remote-http.ts';

const pageSize = 2_000;

// Bytes are in base64, and 64-bit numbers are strings.
const revision = z.string().regex(/^\d+$/).transform(BigInt);
const header = z.object({ revision });
const pair = z.object({ key: z.string(), value: maybeText, mod_revision: revision });
const range = z.object({ header, kvs: maybeList(pair), more: z.boolean().optional() });
const watched = z.object({
  error: z.object({ message: maybeText }).optional(),
  result: z
    .object({
      header: header.partial(),
      canceled: z.boolean().optional(),
      events: maybeList(z.object({ type: z.string().optional(), kv: pair })),
    })
    .optional(),
});

const grpcNaming = z.object({ Addr: z.string(), Metadata: pairs });
const kratos = z.object({ id: z.string(), version: maybeText, metadata: pairs, endpoints: z.array(z.string()) });

type Send = (path: string, body: object, signal: AbortSignal) => Call;

/** Reads from etcd. Keys are the scope followed by `SERVICE/ID`; values use the gRPC naming or kratos format. */
export class EtcdSource implements Source {
  readonly #remote: Remote;
  readonly #prefix: Buffer;
  readonly #keys: { readonly key: string; readonly range_end: string };

  constructor(remote: Remote) {
    const { scope } = remote.config;
    this.#remote = remote;
    this.#prefix = Buffer.from(scope === '' || scope.endsWith('/') ? scope : `${scope}/`);
    // "0" follows "/". A zero byte on both ends means all keys.
    const [first, end] = scope === '' ? ['\0', '\0'] : [this.#prefix, `${this.#prefix.toString().slice(0, -1)}0`];
    this.#keys = { key: Buffer.from(first).toString('base64'), range_end: Buffer.from(end).toString('base64') };
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    const records = new SourceRecords();
    let known = await this.#list(records, await this.#sender(signal), signal);
    yield records.list();
    while (!signal.aborted) {
      for await (const results of this.#watch(known, signal)) {
        for (const { error, result } of results) {
          if (result === undefined) throw new SyncError(`etcd has ended the watch: ${error?.message}`);
          if (result.canceled === true) throw new SyncError('etcd has ended the watch, perhaps after a compaction');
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
    const send = await this.#sender(signal);
    const end = new AbortController();
    const stop = (): void => end.abort();
    const timer = clock.setTimer(remoteHttpLimits.watchMs, stop);
    signal.addEventListener('abort', stop);
    try {
      signal.throwIfAborted();
      const call = send(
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
    const send = await this.#sender(signal);
    const body = { ...this.#keys, keys_only: true, limit: 1, min_mod_revision: `${known + 1n}` };
    const shape = range.extend({ count: z.coerce.number().default(0) });
    const { value } = await this.#remote.http.json(send('/v3/kv/range', body, signal), shape);
    if (value.header.revision < known) throw new SyncError('etcd has gone back to an older state');
    // The count is of all keys, whatever their revisions.
    return value.kvs.length === 0 && value.count === records.size ? value.header.revision : known;
  }

  /** Resolves with the revision of all pages. */
  async #list(records: SourceRecords, send: Send, signal: AbortSignal): Promise<bigint> {
    for (let [key, at] = [this.#keys.key, 0n]; ; ) {
      const body = { ...this.#keys, key, limit: pageSize, revision: `${at}` };
      const { value } = await this.#remote.http.json(send('/v3/kv/range', body, signal), range);
      for (const kv of value.kvs) this.#take(records, kv, false);
      at ||= value.header.revision;
      const last = value.kvs.at(-1);
      if (value.more !== true) return at;
      if (last === undefined) throw new SyncError('etcd has sent an empty page of its keys');
      key = Buffer.concat([Buffer.from(last.key, 'base64'), Buffer.of(0)]).toString('base64');
    }
  }

  #take(records: SourceRecords, { key, value }: z.output<typeof pair>, isRemoved: boolean): void {
    if (isRemoved) return records.delete(key);
    const [service = '', ...rest] = Buffer.from(key, 'base64').subarray(this.#prefix.length).toString().split('/');
    const id = rest.join('/');
    const isInstance = service !== '' && id !== '' && this.#remote.names.wants(service);
    records.set(key, service, isInstance ? [foundOf(id, jsonIn(Buffer.from(value, 'base64').toString()))] : []);
  }

  /** Tokens of etcd expire after minutes, so each watch gets a new one. */
  async #sender(signal: AbortSignal): Promise<Send> {
    const { config, http } = this.#remote;
    // Without this, a leaderless server would keep the watch open but send nothing.
    const headers: Record<string, string> = { 'grpc-metadata-hasleader': 'true' };
    if (config.user !== '') {
      const body = { name: config.user, password: await secretIn(config.passwordFile) };
      const call = { method: 'POST', path: '/v3/auth/authenticate', body, signal } as const;
      headers['authorization'] = (await http.json(call, z.object({ token: z.string() }))).value.token;
    }
    return (path, body, ended) => ({ method: 'POST', path, body, headers, signal: ended });
  }
}

function foundOf(id: string, value: unknown): SourceRecord {
  const named = grpcNaming.safeParse(value).data;
  if (named !== undefined) {
    const endpoint = endpointAt(named.Addr.includes('://') ? named.Addr : `grpc://${named.Addr}`);
    if (endpoint === undefined) return { id, reason: 'its address is not host:port' };
    return { ...described(named.Metadata), id, endpoints: [endpoint], status: 'up' };
  }
  const service = kratos.safeParse(value).data;
  if (service === undefined) return { id, reason: "its value is neither of gRPC's naming nor of kratos" };
  const endpoints = service.endpoints.flatMap((url) => endpointAt(url) ?? []);
  return { ...described(service.metadata), id, endpoints, version: service.version, status: 'up' };
}
