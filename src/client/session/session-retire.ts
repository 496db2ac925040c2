import type { Clock } from '../../base/clock.ts';
import { waitForDrain } from '../../domain/instances/drain-wait.ts';
import { retireLimits } from '../../domain/limits/retire-limits.ts';
import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { ClientError } from '../client-error.ts';
import { checkWithin } from '../input-checks.ts';
import { linkSignals } from '../linked-signal.ts';
import type { ListWatchersOptions, WatchersListed, WholeKey } from '../types.ts';
import type { SessionHoldings } from './session-holdings.ts';
import { checkReason, keyOf, type OperationParts, type OperationResponse } from './session-operations.ts';
import type { SessionCallOptions, SessionRetired, SessionRetireOptions } from './session-types.ts';

export type ListWatchers = (service: string, options: ListWatchersOptions) => Promise<WatchersListed>;

interface RetiringSession {
  readonly clock: Clock;
  readonly holdings: SessionHoldings;
  readonly listWatchers: ListWatchers | undefined;
  readonly send: (parts: OperationParts, options: SessionCallOptions) => Promise<OperationResponse>;
  /** Aborts when the session ends. */
  readonly ended: AbortSignal;
}

/** Implements Session.retire. If the member lacks the operation, the client takes the same steps. */
export async function retire(
  session: RetiringSession,
  name: WholeKey,
  options: SessionRetireOptions,
): Promise<SessionRetired> {
  checkArguments.sessionRetire('', options);
  const { drainTimeoutMs: drainMs = retireLimits.timeoutMsDefault, reason = '', signal, timeoutMs } = options;
  checkWithin('drainTimeoutMs', drainMs, 1, retireLimits.timeoutMsMax);
  checkReason(reason);
  const { clock, ended, holdings, send } = session;
  const deadlineMs = clock.monotonicMs() + (timeoutMs ?? Number.POSITIVE_INFINITY);
  try {
    return retired(await send({ kind: 'deregister', name, reason, drainMs }, { signal, timeoutMs }));
  } catch (error) {
    if (!isUnsupported(error)) throw error;
  }
  const remainingMs = (): number => Math.max(1, Math.ceil(deadlineMs - clock.monotonicMs()));
  const remaining = (): SessionCallOptions => ({ signal, timeoutMs: timeoutMs && remainingMs() });
  const key = keyOf(name);
  const held = holdings.specOf(key);
  if (held === undefined) return retired(await send({ kind: 'deregister', name, reason }, remaining()));
  // The incarnation protects a registration that the caller makes meanwhile.
  const incarnation = holdings.incarnationOf(key) ?? 0;
  const spec = draining(held);
  const { header } = await send({ kind: 'update', name, spec, incarnation }, remaining());
  const stopped = linkSignals(signal, ended);
  const unacknowledgedWatchers = await waitForDrain({
    clock,
    timeoutMs: Math.min(drainMs, remainingMs()),
    signal: stopped.signal,
    countBehind: (over) => countBehind(session, name, header.revision, over),
  }).finally(stopped.unlink);
  // A restored instance has the same spec, but a new incarnation.
  const removal = {
    kind: 'deregister',
    name,
    reason,
    incarnation: holdings.specOf(key) === spec ? 0 : incarnation,
  } as const;
  if (signal?.aborted === true) {
    send(removal, {}).catch(() => undefined);
    throw ClientError.cancelled(signal, true);
  }
  return { ...retired(await send(removal, remaining())), unacknowledgedWatchers };
}

function retired({ header, result: { status, unacknowledgedWatchers = 0 } }: OperationResponse): SessionRetired {
  return { header, existed: status === 'deregistered', unacknowledgedWatchers };
}

/** An older member rejects the write. The outcome is unknown if a newer one had already applied it. */
function isUnsupported(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  return error.reason === 'OUTCOME_UNKNOWN' || (error.code === 'INVALID_ARGUMENT' && error.address !== undefined);
}

function draining(bytes: Uint8Array): Uint8Array {
  const spec = rollcall.v1.InstanceSpec.decode(bytes);
  spec.status = rollcall.v1.InstanceStatus.INSTANCE_STATUS_DRAINING;
  return Uint8Array.from(rollcall.v1.InstanceSpec.encode(spec).finish());
}

async function countBehind(
  { listWatchers }: RetiringSession,
  { namespace, service }: WholeKey,
  behindRevision: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  try {
    return (await listWatchers?.(service, { namespace, behindRevision, signal }))?.watchers.length ?? 0;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    // The oldest members cannot list watchers, and some callers lack the permission.
    return error.retryable ? undefined : 0;
  }
}
