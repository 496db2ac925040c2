import * as z from 'zod';
import {
  changeEach,
  type Copy,
  type Original,
  type RejectedCopy,
  type Target,
  type Unusable,
  uncopyable,
} from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { decoded, encoded, EtcdApi, header } from './etcd-api.ts';
import { foldersOf } from './etcd-records.ts';
import {
  endpointOf,
  idPrefixOf,
  markedCopy,
  markedId,
  serverOf,
  watchDelayMs,
  whileCallable,
} from '../exported-copies.ts';
import { formatKratos } from '../kratos-records.ts';
import { type Remote, sizeErrors, StatusError } from '../remote-http.ts';
import { Spellings } from '../spellings.ts';

const changed = z.object({ header });

/** Writes a key for each copy. The keys have no lease, so that the copies outlive a stopped sync. */
export class EtcdTarget implements Target {
  readonly drainDelayMs = watchDelayMs;
  readonly #remote: Remote;
  readonly #spellings: Spellings;
  readonly #api: EtcdApi;
  readonly #mark: string;

  constructor(remote: Remote) {
    this.#remote = remote;
    this.#spellings = new Spellings(remote);
    this.#api = new EtcdApi(remote);
    this.#mark = `/${idPrefixOf(remote)}`;
  }

  get warnings(): readonly string[] {
    return this.#spellings.warnings;
  }

  async read(signal: AbortSignal): Promise<readonly Copy[]> {
    const { prefix } = this.#api;
    const services = new Set<string>();
    const others = new Set<string>();
    // Without values, since the scope may hold much besides services.
    await this.#api.scan(prefix, { keys_only: true }, signal, ({ key }) => {
      const [service = '', id] = decoded(key).slice(prefix.length).split(this.#mark);
      if (id !== undefined) services.add(service);
      else others.add(foldersOf(service).join('/'));
    });
    const copies: Copy[] = [];
    await mapConcurrently([...services], (service) =>
      this.#api.scan(`${prefix}${service}${this.#mark}`, {}, signal, ({ key, value }) => {
        copies.push(markedCopy(service, decoded(key).slice(`${prefix}${service}/`.length), decoded(value)));
      }),
    );
    this.#spellings.listed(others);
    return copies;
  }

  copyOf(service: string, original: Original): Copy | Unusable {
    this.#spellings.exported(service);
    const id = markedId(this.#remote, original);
    const endpoint = endpointOf(original, ['grpc', 'grpcs']);
    if (endpoint === undefined) return uncopyable(id, 'it has no port');
    const copyWith = (value: string): Copy | Unusable => whileCallable(original, markedCopy(service, id, value));
    const { format } = this.#remote.config;
    if (format === 'kratos') return copyWith(formatKratos(this.#remote, service, id, original));
    if (format === 'go-zero') return copyWith(serverOf(endpoint));
    // No metadata: versions of grpc-go that compare it panic on a JSON object.
    return copyWith(JSON.stringify({ Op: 0, Addr: serverOf(endpoint), Metadata: null }));
  }

  write(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const put = (copy: Copy): Promise<unknown> =>
      this.#api.send('/v3/kv/put', { key: this.#keyOf(copy), value: encoded(copy.content) }, changed, signal);
    return changeEach(copies, put, reasonOf);
  }

  remove(copies: readonly Copy[], signal: AbortSignal): Promise<readonly RejectedCopy[]> {
    const remove = (copy: Copy): Promise<unknown> =>
      this.#api.send('/v3/kv/deleterange', { key: this.#keyOf(copy) }, changed, signal);
    return changeEach(copies, remove, reasonOf);
  }

  async hasOthers(service: string, signal: AbortSignal): Promise<boolean> {
    let found = false;
    await this.#api.scan(`${this.#api.prefix}${service}/`, { keys_only: true }, signal, ({ key }) => {
      found ||= !decoded(key).includes(this.#mark);
    });
    return found;
  }

  #keyOf({ id, service }: Copy): string {
    return encoded(`${this.#api.prefix}${service}/${id}`);
  }
}

/** A full database still accepts removals. */
function reasonOf(error: unknown): string | undefined {
  const isOfCopy =
    error instanceof StatusError && (/permission denied|too large/.test(error.detail) || sizeErrors.test(error.detail));
  return isOfCopy ? `etcd rejects it: ${error.detail}` : undefined;
}
