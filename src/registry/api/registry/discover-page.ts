import { must } from '../../../base/assert.ts';
import { sha256Head, sha256HeadWords } from '../../../base/encoding/sha256.ts';
import type { ViewMatcher } from '../../../core/filter/types.ts';
import type { Registry } from '../../../core/state-machine/interfaces.ts';
import { nameOf } from '../../../core/watch/view-reader.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import type { DiscoverRequest } from '../types.ts';

/**
 * The byte budget for views. The rest of `pageBytesMax` is for the header, the token, and two to four bytes of framing
 * per view; a view has at least 43 bytes.
 */
const pageViewBytesMax = apiLimits.pageBytesMax - apiLimits.pageBytesMax / 16;
const pageViewsMax = 2 ** 31 - 1;
/** The batch size of a filtered scan. */
const scanViewsMax = 256;

export interface DiscoverPage {
  readonly views: readonly Uint8Array[];
  /** Id of the last instance that was examined. */
  readonly lastId: string;
  readonly more: boolean;
}

/**
 * One page of the current state. With a filter, examines at most `discoverScanViewsMax` instances, and no more than fit
 * into a page without a filter.
 */
export function readPage(state: Registry, request: DiscoverRequest, afterId: string): DiscoverPage {
  const { namespace, service, matcher } = request;
  const countMax = request.pageSize === 0 ? pageViewsMax : request.pageSize;
  if (matcher.key === '') return state.views(namespace, service, afterId, countMax, pageViewBytesMax);
  const scan = new Scan(matcher, countMax);
  let lastId = afterId;
  for (;;) {
    const batch = state.views(namespace, service, lastId, scanViewsMax, Number.MAX_SAFE_INTEGER);
    for (const view of batch.views) {
      // Reads only the id of the last view, for the token.
      if (scan.look(view) === 'full')
        return { views: scan.found, lastId: nameOf(must(scan.last, 'a view')).id, more: true };
    }
    ({ lastId } = batch);
    if (!batch.more) return { views: scan.found, lastId, more: false };
  }
}

/** Collects matching views until the page is full. */
class Scan {
  readonly found: Uint8Array[] = [];
  /** The last view that was examined. */
  last: Uint8Array | undefined;
  readonly #matcher: ViewMatcher;
  readonly #countMax: number;
  #bytes = 0;
  #looked = 0;

  constructor(matcher: ViewMatcher, countMax: number) {
    this.#matcher = matcher;
    this.#countMax = countMax;
  }

  /** 'full': the view was not examined. All bytes count, matching or not, because they also limit the work. */
  look(view: Uint8Array): 'full' | 'looked' {
    if (this.found.length >= this.#countMax || this.#looked >= apiLimits.discoverScanViewsMax) return 'full';
    if (this.#bytes + view.length > pageViewBytesMax) return 'full';
    if (this.#matcher.matches(view)) this.found.push(view);
    this.last = view;
    this.#bytes += view.length;
    this.#looked++;
    return 'looked';
  }
}

const words = new Uint32Array(sha256HeadWords);

/** Identifies a filter in a page token: the same for equivalent filters, '' for one that matches all. */
export function filterHash(matcher: ViewMatcher): string {
  if (matcher.key === '') return '';
  sha256Head(Buffer.from(matcher.key), words);
  return Array.from(words, (word) => word.toString(16).padStart(8, '0')).join('');
}
