import { RollcallError } from '../../domain/errors.ts';

export const responseLimits = {
  /** The total size of unread large responses, per front end. */
  unreadBytesMax: 256 * 1024 * 1024,
  /** Responses up to this size do not count. Those of all writes are smaller, so an applied write is never rejected. */
  smallBytesMax: 128 * 1024,
} as const;

export function tooManyResponses(): RollcallError {
  const message = 'this member holds too many unread responses; request fewer at once, or use smaller pages';
  return new RollcallError('OVERLOADED', message, { retryAfterMs: 500 });
}
