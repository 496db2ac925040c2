import { parseListLocks, parseLock, parseUnlock } from '../locks/parse-locks.ts';
import { guardedWriteErrors, readErrors, writeErrors } from './errors.ts';
import type { Methods } from './method.ts';

export const locksMethods: Methods<'Locks'> = {
  Lock: {
    permission: { on: 'each', verb: 'configure', kind: 'lock' },
    errors: ['LOCKED', 'SUPERSEDED', 'UNKNOWN_LEASE', 'RIGHTS_CHANGED', ...writeErrors],
    example: { name: 'web', leaseId: 1, waitMs: 0 },
    wait: ({ locks }, request, caller, signal) => locks.lock(parseLock(request), caller, signal),
  },
  Unlock: {
    permission: { on: 'each', verb: 'configure', kind: 'lock' },
    errors: guardedWriteErrors,
    example: { name: 'web', leaseId: 1 },
    handle: ({ locks }, request, caller) => locks.unlock(parseUnlock(request), caller),
  },
  List: {
    permission: { on: 'some', verb: 'read', kind: 'lock' },
    errors: readErrors,
    example: { prefix: 'web' },
    handle: ({ locks }, request, caller) => locks.list(parseListLocks(request), caller),
  },
};
