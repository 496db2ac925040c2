import { isDeepStrictEqual } from 'node:util';
import { pause } from '../../../client/connection/backoff.ts';
import { emptyUpdate, type Source, type SourceRecord, type SourceUpdate, SyncError } from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { relistSourceMs } from '../../source-reader.ts';
import {
  catalog,
  changedSubjects,
  type Overview,
  type Parts,
  type Subject,
  summary,
  watchedOverviews,
} from './consul-overviews.ts';
import { recordsOf, serviceEntries } from './consul-records.ts';
import { blocking, checkAnonymous, type ConsulResponse, HiddenError, queryConsul } from './consul-responses.ts';
import { type Remote, remoteHttpLimits, StatusError } from '../remote-http.ts';

/** The pause between two blocking queries of one overview, and between two steps of a verification. */
const restMs = 250;
/** Services per step: while a change is being searched, afterwards, and under a rate limit. */
const stepSizes = { search: 64, background: 10, limited: 1 } as const;
/** No instance has this tag, so the response has only the index of the service. */
const indexOnly = { tag: 'rollcall-sync-index-only' };

interface KnownService {
  /** -1 if it cannot be read. */
  readonly index: number;
  readonly records: readonly SourceRecord[];
  readonly nodes: readonly string[];
}

/**
 * Reads from Consul, which has no feed of changes and allows a client too few connections to watch each service. So it
 * watches overviews, and reads the services to which they point. They do not show every change, such as a new port, so
 * it then verifies the indexes of the other services in the background.
 */
export class ConsulSource implements Source {
  readonly staysOpen = true;
  readonly #remote: Remote;

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  async *follow(signal: AbortSignal): AsyncGenerator<SourceUpdate> {
    signal.throwIfAborted();
    const end = new AbortController();
    const stop = (): void => end.abort();
    signal.addEventListener('abort', stop);
    try {
      yield* new CatalogReader(this.#remote, end).updates();
    } catch (error) {
      // The failure of a blocking query ends all other requests.
      throw end.signal.aborted ? end.signal.reason : error;
    } finally {
      signal.removeEventListener('abort', stop);
      stop();
    }
  }
}

class CatalogReader {
  readonly #remote: Remote;
  readonly #end: AbortController;
  readonly #known = new Map<string, KnownService>();
  #wanted: ReadonlySet<string> = new Set();
  /** Changed services and nodes that were not read yet. */
  #changes: Subject[] = [];
  /** Services that may have changed, the oldest first. */
  readonly #unverified = new Set<string>();
  /** For each overview, the services read since its last change. They may show a state that the overview skips. */
  readonly #readSince = new Map(watchedOverviews.map((each) => [each, new Set<string>()]));
  /** The catalog's last change, the last one whose service is known, and the last one looked up in the summary. */
  readonly #indexes = { catalog: 0, located: 0, summary: 0 };
  #summary: Parts | undefined;
  #summaryDueMs = 0;
  #isRestored = false;
  #wake = new AbortController();

  constructor(remote: Remote, end: AbortController) {
    this.#remote = remote;
    this.#end = end;
    end.signal.addEventListener('abort', () => this.#wake.abort());
  }

  async *updates(): AsyncGenerator<SourceUpdate> {
    const { clock } = this.#remote;
    await this.#start();
    yield this.#list('list');
    for (let verifyMs = clock.monotonicMs() + relistSourceMs; ;) {
      this.#end.signal.throwIfAborted();
      this.#wake = new AbortController();
      if (clock.monotonicMs() >= verifyMs) {
        for (const name of this.#wanted) this.#unverified.add(name);
        verifyMs = clock.monotonicMs() + relistSourceMs;
      }
      const isRestored = this.#isRestored;
      this.#isRestored = false;
      const hasChanged = await this.#read(isRestored ? [...this.#wanted, ...this.#known.keys()] : this.#takeChanges());
      yield isRestored ? this.#list('list-after-restart') : hasChanged ? this.#list('list') : emptyUpdate;
      if (this.#isSearching) await this.#consultSummary();
      // A change whose service is known must not wait for the verification of other services.
      if (!this.#isRestored && (await this.#read(this.#takeChanges()))) yield this.#list('list');
      await this.#verifySome();
      if (this.#changes.length === 0 && !this.#isSearching)
        await pause(clock, this.#unverified.size > 0 ? restMs : remoteHttpLimits.watchMs, this.#wake.signal);
    }
  }

  get #isSearching(): boolean {
    return this.#indexes.located < this.#indexes.catalog && this.#unverified.size > 0;
  }

  /** Reads the overviews first, so that they show each change after the services were read. */
  async #start(): Promise<void> {
    for (const overview of watchedOverviews) {
      const first = await this.#query(overview);
      if (overview === catalog) this.#takeCatalog(first);
      this.#watch(overview, first).catch((error: unknown) => this.#end.abort(error));
    }
    await this.#consultSummary();
    [this.#indexes.located, this.#summaryDueMs] = [this.#indexes.catalog, 0];
    if (!(await this.#read([...this.#wanted]))) await checkAnonymous(this.#remote, this.#end.signal);
  }

  #list(kind: SourceUpdate['kind']): SourceUpdate {
    return { kind, services: new Map([...this.#known].map(([name, { records }]) => [name, records])) };
  }

  #query(overview: Overview, after?: number): Promise<ConsulResponse<Parts>> {
    const call = { path: overview.path, signal: this.#end.signal };
    const mayBeShort = overview !== catalog || this.#remote.names.exact !== undefined;
    return queryConsul(this.#remote, after === undefined ? call : blocking(call, after), overview.shape, mayBeShort);
  }

  async #watch(overview: Overview, first: ConsulResponse<Parts>): Promise<never> {
    const read = this.#readSince.get(overview) ?? new Set();
    for (let before = first; ; await pause(this.#remote.clock, restMs, this.#end.signal)) {
      const now = await this.#query(overview, before.index);
      this.#changes = this.#changes.concat(changedSubjects(before.value, now.value));
      if (overview === catalog) this.#takeCatalog(now);
      if (now.index !== before.index) {
        for (const name of read) this.#unverified.add(name);
        read.clear();
      }
      before = now;
      this.#wake.abort();
    }
  }

  #takeCatalog({ index, value }: ConsulResponse<Parts>): void {
    const { names } = this.#remote;
    const all =
      names.exact?.map((name) => name.toLowerCase()) ?? [...value.values()].map(({ service = '' }) => service);
    this.#wanted = new Set(all.filter((name) => name !== 'consul' && names.wants(name)));
    for (const name of this.#wanted)
      if (index !== this.#indexes.catalog || this.#known.get(name)?.index === -1) this.#unverified.add(name);
    if (index < this.#indexes.catalog) [this.#isRestored, this.#indexes.located] = [true, index];
    this.#indexes.catalog = index;
  }

  #takeChanges(): readonly string[] {
    const changes = this.#changes.splice(0);
    const changedNodes = new Set(changes.flatMap(({ node }) => node ?? []));
    const onNodes = changedNodes.size === 0 ? [] : [...this.#known];
    return [
      ...changes.flatMap(({ service }) => service ?? []),
      ...onNodes.flatMap(([name, { nodes }]) => (nodes.some((node) => changedNodes.has(node)) ? name : [])),
    ];
  }

  /** Resolves to whether anything has changed. */
  async #read(names: readonly string[]): Promise<boolean> {
    const results = await mapConcurrently([...new Set(names)], async (name) => {
      this.#unverified.delete(name);
      if (!this.#wanted.has(name)) return this.#known.delete(name);
      for (const read of this.#readSince.values()) read.add(name);
      const [before, now] = [this.#known.get(name), await this.#readService(name)];
      for (const read of this.#readSince.values()) read.add(name);
      this.#indexes.located = Math.max(this.#indexes.located, now.index);
      const isSame = before !== undefined && isDeepStrictEqual(before.records, now.records);
      this.#known.set(name, isSame ? { ...now, records: before.records } : now);
      return !isSame;
    });
    if (!results.includes(true)) return false;
    if (this.#known.size > 0 && [...this.#known.values()].every(({ index }) => index === -1))
      throw new HiddenError('each selected service');
    // Check last, since permissions may change meanwhile.
    await checkAnonymous(this.#remote, this.#end.signal);
    return true;
  }

  async #readService(name: string, query: Readonly<Record<string, string>> = {}): Promise<KnownService> {
    // For many small responses, compression costs more time than it saves.
    const headers = { 'accept-encoding': 'identity' };
    const call = { path: `/v1/health/service/${encodeURIComponent(name)}`, query, headers, signal: this.#end.signal };
    try {
      const { index, value } = await queryConsul(this.#remote, call, serviceEntries);
      return { index, records: recordsOf(value), nodes: value.map(({ Node: node }) => node.Node) };
    } catch (error) {
      // Consul redirects a name such as `a//b`, and rejects one with control characters.
      const isOfService = error instanceof HiddenError || (error instanceof StatusError && error.status <= 400);
      if (!isOfService) throw error;
      return { index: -1, records: [{ id: '*', reason: error.message, isUnreadable: true }], nodes: [] };
    }
  }

  /** Finds the services that have gained or lost an instance, with one request. */
  async #consultSummary(): Promise<void> {
    const { clock } = this.#remote;
    const [index, beganMs] = [this.#indexes.catalog, clock.monotonicMs()];
    if (this.#wanted.size <= stepSizes.search || index === this.#indexes.summary || beganMs < this.#summaryDueMs)
      return;
    this.#indexes.summary = index;
    // Any server may respond, once it has applied the change.
    const call = blocking({ path: summary.path, query: { stale: 'true' }, signal: this.#end.signal }, index - 1, 1_000);
    try {
      const { value } = await queryConsul(this.#remote, call, summary.shape, true);
      const changes = changedSubjects(this.#summary ?? value, value);
      // The change of a wanted service counts as located when it is read.
      if (changes.some(({ service = '' }) => !this.#wanted.has(service))) this.#indexes.located = index;
      this.#changes = this.#changes.concat(changes);
      this.#summary = value;
      // The summary is expensive for a large catalog, so pause for as long as the request took.
      this.#summaryDueMs = 2 * clock.monotonicMs() - beganMs;
    } catch (error) {
      if (!(error instanceof SyncError)) throw error;
      this.#summaryDueMs = beganMs + relistSourceMs;
    }
  }

  async #verifySome(): Promise<void> {
    const isUrgent = (this.#isSearching && this.#changes.length === 0) || this.#wanted.size <= stepSizes.search;
    const size = stepSizes[this.#remote.http.isRateLimited ? 'limited' : isUrgent ? 'search' : 'background'];
    await mapConcurrently([...this.#unverified].slice(0, size), async (service) => {
      this.#unverified.delete(service);
      const { index } = await this.#readService(service, indexOnly);
      if (index <= 0 || index !== this.#known.get(service)?.index) this.#changes.push({ service });
    });
  }
}
