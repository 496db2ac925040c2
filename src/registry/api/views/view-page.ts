import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import { nameOf } from '../../../core/watch/view-reader.ts';
import { rollcall } from '../../../gen/rollcall.js';

/** How a query turns instances into the rows of its response. Rows must not depend on the caller. */
export interface ViewDefinition<Row> {
  /** Definitions with equal keys must produce equal rows. */
  readonly key: string;
  readonly rowsOf: (instance: rollcall.v1.InstanceView) => readonly Row[];
  /** Combines the rows of neighbouring instances of one service. */
  readonly merge?: (rows: readonly Row[]) => readonly Row[];
  /** An estimate of the row's memory. */
  readonly bytesOf: (row: Row) => number;
}

/** A change costs one page, however large its service is. */
const instancesMax = 32;
const storedBytesMax = 64 * 1024;
const pageOverheadBytes = 300;

/** The memory of a string with its reference. */
export function textBytes(text: string): number {
  // Measuring also flattens a concatenated string, which frees its pieces.
  return 40 + (Buffer.byteLength(text) === text.length ? text.length : 2 * text.length);
}

/** The rows of the instances with ids in (afterId, lastId]. Concurrent readers complete a page together. */
export class ViewPage<Row> {
  readonly afterId: string;
  /** Undefined: up to the end of the service. */
  readonly lastId: string | undefined;
  bytes = 0;
  /** Whether `bytes` counts in a view. */
  isCached = false;
  #rows: Row[] = [];
  /** Last id first. */
  #pending: string[];

  /** @param following Cached pages. It ends where one of them begins, which keeps that one usable. */
  constructor(state: Registry, name: ServiceName, afterId: string, following: readonly ViewPage<Row>[]) {
    const read = state.views(name.namespace, name.service, afterId, instancesMax, storedBytesMax);
    let end = read.lastId;
    for (let at = pageIndex(following, afterId, false); at < following.length; at++) {
      const start = following[at]?.afterId ?? '';
      if (start > read.lastId) break;
      if (start > afterId) end = start;
    }
    const ids = read.views.map((view) => nameOf(view).id);
    this.afterId = afterId;
    this.lastId = read.more ? end : undefined;
    this.#pending = (read.more ? ids.filter((id) => id <= end) : ids).reverse();
    this.bytes = this.#pending.reduce((sum, id) => sum + textBytes(id), this.#emptyBytes);
  }

  get isComplete(): boolean {
    return this.#pending.length === 0;
  }

  get rows(): readonly Row[] {
    return this.#rows;
  }

  /** Adds the rows of one instance. If the definition throws, the page stays as it was. */
  step(state: Registry, { namespace, service }: ServiceName, { bytesOf, merge, rowsOf }: ViewDefinition<Row>): void {
    const view = state.view(namespace, service, this.#pending.at(-1) ?? '');
    for (const row of view === undefined ? [] : rowsOf(rollcall.v1.InstanceView.decode(view))) {
      this.#rows.push(row);
      this.bytes += bytesOf(row);
    }
    this.#pending.pop();
    if (!this.isComplete) return;
    // New arrays have no spare capacity.
    this.#pending = [];
    this.#rows = (merge === undefined || this.#rows.length === 0 ? this.#rows : merge(this.#rows)).slice();
    this.bytes = this.#rows.reduce((sum, row) => sum + bytesOf(row), this.#emptyBytes);
  }

  get #emptyBytes(): number {
    return pageOverheadBytes + this.afterId.length + (this.lastId?.length ?? 0);
  }
}

/** The index of the first of the sorted pages that reaches beyond `id`, or with `isIncluded` up to it. */
export function pageIndex(pages: readonly Pick<ViewPage<never>, 'lastId'>[], id: string, isIncluded: boolean): number {
  let [low, high] = [0, pages.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const lastId = pages[middle]?.lastId;
    if (lastId === undefined || lastId > id || (isIncluded && lastId === id)) high = middle;
    else low = middle + 1;
  }
  return low;
}
