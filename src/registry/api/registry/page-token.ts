import { invalidField } from '../../../domain/errors.ts';
import type { RollcallError } from '../../../domain/errors.ts';
import { WireError, WireReader } from '../../../base/encoding/wire-reader.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';

/** The query of all pages: a token is only valid for the same query. */
export interface PageQuery {
  readonly kind: 'discover' | 'list-services' | 'list-namespaces';
  readonly namespace: string;
  /** The service asked for, or the prefix. */
  readonly name: string;
  /** A short hash of the filter; '' for none. */
  readonly filter: string;
}

/** Where a page begins. */
export interface PageStart {
  /** Revision of the first page. */
  readonly firstRevision: number;
  /** Last id, service or namespace that was examined for the previous page. */
  readonly last: string;
}

export interface PageToken extends PageStart {
  readonly query: PageQuery;
}

const version = 2;
const kindNumbers = {
  discover: 1,
  'list-services': 2,
  'list-namespaces': 3,
} as const satisfies Record<PageQuery['kind'], number>;
const writer = new WireWriter();

/** Encodes an opaque base64url token. */
export function encodePageToken({ query, firstRevision, last }: PageToken): string {
  writer.reset();
  writer.varint(version).varint(kindNumbers[query.kind]);
  writer.sizedString(query.namespace).sizedString(query.name).sizedString(query.filter);
  writer.varint(firstRevision).sizedString(last);
  return Buffer.from(writer.finish()).toString('base64url');
}

/**
 * Accepts only what `encodePageToken` returned for the same query.
 *
 * @throws RollcallError INVALID_FIELD page_token
 */
export function decodePageToken(text: string, query: PageQuery): PageStart {
  const token = decoded(text, query.kind);
  // Base64 is ambiguous; only the canonical encoding is accepted.
  if (token === undefined || encodePageToken(token) !== text) throw rejected('did not come from a member');
  const { namespace, name, filter } = token.query;
  if (namespace !== query.namespace || name !== query.name) throw rejected('belongs to another query');
  if (filter !== query.filter) throw rejected('belongs to another filter');
  return token;
}

function decoded(text: string, kind: PageQuery['kind']): PageToken | undefined {
  const reader = new WireReader(Buffer.from(text, 'base64url'));
  try {
    if (reader.varint() !== version || reader.varint() !== kindNumbers[kind]) return undefined;
    const query = { kind, namespace: reader.sizedString(), name: reader.sizedString(), filter: reader.sizedString() };
    const firstRevision = reader.varint();
    const last = reader.sizedString();
    return reader.left === 0 ? { query, firstRevision, last } : undefined;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

function rejected(problem: string): RollcallError {
  return invalidField('page_token', `${problem}; leave it empty to start with the first page`);
}
