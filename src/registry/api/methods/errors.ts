import type { Reason } from '../../../domain/errors.ts';

/** Errors that any method may return. */
export const commonErrors: readonly Reason[] = [
  'UNAUTHENTICATED',
  'PERMISSION_DENIED',
  'MALFORMED_MESSAGE',
  'INVALID_FIELD',
  'OVERLOADED',
  'NOT_SERVING',
  'MEMBER_FENCED',
  'DEADLINE',
  'CANCELLED',
  'UNKNOWN_METHOD',
  'INTERNAL',
];

export const readErrors: readonly Reason[] = ['NO_LEADER', 'MEMBER_BEHIND'];
export const writeErrors: readonly Reason[] = ['NO_LEADER', 'NOT_PROPOSED', 'OUTCOME_UNKNOWN'];
/** For writes with a request id. */
export const idempotentWriteErrors: readonly Reason[] = [...writeErrors, 'REQUEST_ID_REUSED'];
/** For writes that fail if permissions change before they commit. */
export const guardedWriteErrors: readonly Reason[] = ['RIGHTS_CHANGED', ...writeErrors];
