import type { rollcall } from '../../gen/rollcall.js';
import { ClientError } from '../client-error.ts';
import { fromHeader } from '../convert.ts';
import { clientLimits } from '../limits.ts';
import type { Paged, ReadOptions } from '../types.ts';

/** Where a page starts, and the revision that the member must have applied. */
export interface PagePosition {
  readonly pageToken: string;
  readonly minRevision: number;
}

/** Fields common to all paged responses. */
export interface PageAnswer {
  readonly header?: rollcall.v1.ResponseHeader.$Properties | null;
  readonly nextPageToken: string;
}

/** Requests all pages. Later pages are never older than the first, even from another member. */
export async function gatherPages(
  { minRevision = 0 }: ReadOptions,
  fetchPage: (position: PagePosition) => Promise<PageAnswer>,
): Promise<Paged> {
  let response = await fetchPage({ pageToken: '', minRevision });
  let header = fromHeader(response.header);
  const { clusterId, revision: firstRevision } = header;
  let exact = true;
  const seen = new Set<string>();
  while (response.nextPageToken !== '') {
    const { nextPageToken: pageToken } = response;
    if (seen.has(pageToken) || seen.size >= clientLimits.pagesMax) {
      throw ClientError.badAnswer(header.member, `endless pagination: more than ${seen.size + 1} pages`);
    }
    seen.add(pageToken);
    response = await fetchPage({ pageToken, minRevision: Math.max(minRevision, firstRevision) });
    header = fromHeader(response.header);
    exact &&= header.revision === firstRevision && header.clusterId === clusterId;
  }
  return { header, firstRevision, exact };
}
