import type { LockAnswer, LockRequest, LocksApi } from '../../registry/api/locks/lock-types.ts';
import { parseListLocks, parseLock, parseUnlock } from '../../registry/api/locks/parse-locks.ts';
import type { Caller } from '../../registry/api/types.ts';
import { StreamUses } from '../../registry/auth/identity.ts';
import { RollcallError } from '../../base/errors.ts';
import type { CallContext } from './call-context.ts';
import { type GrpcService, ownService } from './grpc-service.ts';
import { OpenStreams } from './open-streams.ts';
import { renderLock, renderLocks, renderUnlock } from './render-locks.ts';
import { type EndingCall, unaryHandler } from './unary-call.ts';

/** rollcall.v1.Locks: parses, calls the use cases, renders. */
export function locksService(locks: LocksApi, context: CallContext): GrpcService {
  /** Calls that wait for a lock are ended like streams. */
  const waiting = new OpenStreams(() => undefined);
  const lock = async (request: LockRequest, caller: Caller, call: EndingCall): Promise<LockAnswer> => {
    const ended = new AbortController();
    const waiter = { caller, endWith: (error: RollcallError) => ended.abort(error) };
    call.on('cancelled', () => ended.abort(new RollcallError('DEADLINE', 'the caller has left')));
    waiting.add(waiter);
    try {
      return await locks.lock(request, caller, ended.signal);
    } finally {
      waiting.remove(waiter);
    }
  };
  const methods = {
    Lock: unaryHandler(context, {
      name: 'Lock',
      parse: parseLock,
      run: (request, caller, call) => lock(request, { ...caller, uses: new StreamUses() }, call),
      render: renderLock,
    }),
    Unlock: unaryHandler(context, {
      name: 'Unlock',
      parse: parseUnlock,
      run: (request, caller) => locks.unlock(request, caller),
      render: renderUnlock,
    }),
    List: unaryHandler(context, {
      name: 'ListLocks',
      parse: parseListLocks,
      run: (request, caller) => locks.list(request, caller),
      render: renderLocks,
    }),
  };
  return { ...ownService('Locks', methods), streams: [waiting] };
}
