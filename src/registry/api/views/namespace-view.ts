import { SortedStrings } from '../../../core/state-machine/collections/sorted-strings.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { pageIndex, textBytes, type ViewDefinition, ViewPage } from './view-page.ts';

/** Rows in the order of services and ids. The reader may pause after each batch, which may be empty. */
export type RowBatches<Row> = Generator<readonly Row[], void, undefined>;

export interface ViewHost {
  readonly state: () => Registry;
  /** Reports a change of the view's `bytes`. */
  readonly resized: (bytes: number) => void;
  /** Shrinks larger views to meet the cache's limit. False: this view must shrink. */
  readonly makeSpace: () => boolean;
  /** Closes the view, and removes it from the cache. */
  readonly evict: () => void;
}

const namesPerStep = 100;
const batchBytes = 64 * 1024;

/** The cached rows of one query in one namespace. Readers compute the pages that it lacks. */
export class NamespaceView<Row> {
  readonly namespace: string;
  readonly #host: ViewHost;
  /** The services that have rows, or may have. A reader visits no others. */
  #candidates = new SortedStrings();
  /** The service up to which the first readers have listed the candidates. Undefined: all are listed. */
  #listedTo: string | undefined = '';
  /** By service: sorted, without overlaps, with gaps where instances have changed. */
  readonly #pages = new Map<string, ViewPage<Row>[]>();
  #changes = 0;
  #bytes = 0;
  #isClosed = false;

  constructor(namespace: string, host: ViewHost) {
    this.namespace = namespace;
    this.#host = host;
  }

  get bytes(): number {
    return this.#bytes;
  }

  invalidate({ id, service }: InstanceName): void {
    this.#changes++;
    if (this.#listedTo === undefined || service <= this.#listedTo) this.#addCandidate(service);
    const pages = this.#pages.get(service) ?? [];
    const at = pageIndex(pages, id, true);
    if ((pages[at]?.afterId ?? id) < id) this.#dropPages(service, at, 1);
  }

  /** Drops pages of at least this size. Returns false if it has none. */
  shrink(bytes: number): boolean {
    const before = this.#bytes;
    for (const service of this.#pages.keys()) {
      this.#dropPages(service, 0, Infinity);
      if (before - this.#bytes >= bytes) break;
    }
    return this.#bytes < before;
  }

  /** Frees everything. Its readers continue from the state. */
  close(): void {
    this.#isClosed = true;
    this.shrink(Infinity);
    this.#candidates = new SortedStrings();
    this.#resize(-this.#bytes);
  }

  /** The rows of the visible services whose names begin with `prefix`. */
  *withPrefix(
    prefix: string,
    definition: ViewDefinition<Row>,
    isVisible: (service: string) => boolean,
  ): RowBatches<Row> {
    while (this.#listCandidates()) yield [];
    for (let names = this.#namesAfter(prefix, ''); names.length > 0; names = this.#namesAfter(prefix, names.at(-1))) {
      let batch: Row[] = [];
      let bytes = 0;
      for (const service of names) {
        if (!isVisible(service)) continue;
        const page = this.#onlyPage(service);
        if (page !== undefined) {
          batch.push(...page.rows);
          bytes += page.bytes;
          if (bytes < batchBytes) continue;
        }
        if (batch.length > 0) yield batch;
        [batch, bytes] = [[], 0];
        if (page === undefined) yield* this.ofService(service, definition);
      }
      yield batch;
    }
  }

  *ofService(service: string, definition: ViewDefinition<Row>): RowBatches<Row> {
    const name = { namespace: this.namespace, service };
    const changes = this.#changes;
    let [pages, rows] = [0, 0];
    for (let afterId: string | undefined = ''; afterId !== undefined; pages++) {
      const page = this.#pageAfter(service, afterId);
      while (!page.isComplete) {
        const before = page.bytes;
        page.step(this.#host.state(), name, definition);
        if (page.isCached) this.#grown(service, page, page.bytes - before);
        yield [];
      }
      rows += page.rows.length;
      afterId = page.lastId;
      yield page.rows;
    }
    if (rows > 0 || changes !== this.#changes) return;
    if (this.#candidates.delete(service)) this.#resize(-textBytes(service));
    // The next change would invalidate a single page anyway.
    if (pages === 1) this.#dropPages(service, 0, Infinity);
  }

  /** The common case: one page has all rows of the service. */
  #onlyPage(service: string): ViewPage<Row> | undefined {
    const page = this.#pages.get(service)?.[0];
    return page?.afterId === '' && page.lastId === undefined && page.isComplete && page.rows.length > 0
      ? page
      : undefined;
  }

  #pageAfter(service: string, afterId: string): ViewPage<Row> {
    const pages = this.#pages.get(service) ?? [];
    const at = pageIndex(pages, afterId, false);
    const cached = pages[at];
    if (cached?.afterId === afterId) return cached;
    const page = new ViewPage(this.#host.state(), { namespace: this.namespace, service }, afterId, pages);
    if (this.#isClosed) return page;
    const { lastId } = page;
    let end = at;
    while (end < pages.length && (lastId === undefined || (pages[end]?.afterId ?? '') < lastId)) end++;
    this.#dropPages(service, at, end - at);
    this.#pages.set(service, pages.toSpliced(at, 0, page));
    page.isCached = true;
    this.#grown(service, page, page.bytes);
    return page;
  }

  /** At the limit the new page goes. Dropping older ones would leave nothing for the next scan. */
  #grown(service: string, page: ViewPage<Row>, bytes: number): void {
    this.#resize(bytes);
    if (this.#host.makeSpace()) return;
    this.#dropPages(service, pageIndex(this.#pages.get(service) ?? [], page.afterId, false), 1);
  }

  #dropPages(service: string, at: number, count: number): void {
    const pages = this.#pages.get(service) ?? [];
    for (const page of pages.splice(at, count)) {
      page.isCached = false;
      this.#resize(-page.bytes);
    }
    if (pages.length === 0) this.#pages.delete(service);
  }

  /** Lists some more. Returns false if all are listed. */
  #listCandidates(): boolean {
    if (this.#listedTo === undefined || this.#isClosed) return false;
    const { more, services } = this.#host.state().services(this.namespace, '', this.#listedTo, namesPerStep);
    this.#listedTo = more ? services.at(-1)?.service : undefined;
    for (const { service } of services) this.#addCandidate(service);
    return more;
  }

  #addCandidate(service: string): void {
    if (this.#isClosed || !this.#candidates.add(service)) return;
    this.#resize(textBytes(service));
    if (!this.#host.makeSpace() && !this.shrink(textBytes(service))) this.#host.evict();
  }

  #namesAfter(prefix: string, after: string = ''): readonly string[] {
    if (this.#isClosed) {
      const { services } = this.#host.state().services(this.namespace, prefix, after, namesPerStep);
      return services.map(({ service }) => service);
    }
    const names: string[] = [];
    for (const name of this.#candidates.from(after || prefix, after === '')) {
      if (!name.startsWith(prefix) || names.push(name) === namesPerStep) break;
    }
    return names;
  }

  #resize(bytes: number): void {
    this.#bytes += bytes;
    this.#host.resized(bytes);
  }
}
