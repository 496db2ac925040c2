import { isUtf8 } from 'node:buffer';
import { parseExactly } from '../grpc/exact-json.ts';

/** A response body embedded in JSON. */
export type EmbeddedBody = { readonly body: unknown } | { readonly body: string; readonly encoding: 'base64' };

/** JSON as it is, text as text, and anything else in base64. */
export function embeddedBody(bytes: Buffer, type: string): EmbeddedBody {
  if (!isUtf8(bytes)) return { body: bytes.toString('base64'), encoding: 'base64' };
  const text = bytes.toString('utf8');
  // Many programs send JSON without a content type.
  const mayBeJson = type === '' || /^application\/(?:[\w.-]+\+)?json\b/i.test(type);
  if (!mayBeJson) return { body: text };
  try {
    return { body: parseExactly(text) };
  } catch {
    return { body: text };
  }
}
