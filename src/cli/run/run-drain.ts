import type { Clock } from '../../base/clock.ts';
import { retireLimits } from '../../domain/limits/retire-limits.ts';
import type { RollcallClient } from '../../client/client.ts';
import { pause } from '../../client/connection/backoff.ts';
import type { InstanceKey, Watcher } from '../../client/types.ts';
import { type AwaitedRevision, watchersBehind, watcherText } from '../drain/acknowledgement.ts';
import { syncsBehind } from '../sync/read-syncs.ts';
import { ignoreRejection } from '../unless-rejected.ts';
import { runTimes } from './run-plan.ts';
import type { Presence } from './run-presence.ts';

interface Drain {
  readonly client: RollcallClient;
  readonly clock: Clock;
  readonly presence: Presence;
  readonly instance: InstanceKey;
  readonly timeoutMs: number;
  /** Aborts when the command has ended. */
  readonly signal: AbortSignal;
}

/**
 * Drains an instance and waits for its watchers. Returns a description of those that have not acknowledged, if any.
 *
 * @param reason Why the instance is deregistered afterwards. Undefined: it stays, for a restart.
 */
export async function drainInstance(drain: Drain, reason: string | undefined): Promise<string | undefined> {
  const { client, clock, instance, presence, signal, timeoutMs } = drain;
  // `retire` would set the status too, but an unreachable registry must not cost the whole drain timeout.
  const revision = await presence.drain(Math.min(runTimes.leaveMs, timeoutMs));
  if (revision === undefined || signal.aborted) return undefined;
  const { namespace = '', service } = instance;
  const awaited: AwaitedRevision = { namespace, service, revision, timeoutMs, signal, clock };
  if (reason === undefined) {
    const [behind, isSyncBehind] = await Promise.all([
      // Do not wait for the watchers of an unresponsive member: it may have been down for a long time.
      watchersBehind(client, awaited, ({ watchers }) => watchers.length === 0).catch(ignoreRejection),
      awaitSyncs(drain, revision),
      pause(clock, Math.min(retireLimits.lingerMs, timeoutMs), signal),
    ]);
    return described(behind?.watchers ?? []) ?? (isSyncBehind ? 'a sync' : undefined);
  }
  const count = await retire(drain, reason);
  if (count === 0) return undefined;
  const query = { ...awaited, timeoutMs: runTimes.drainReportMs };
  const behind = await watchersBehind(client, query, () => true).catch(ignoreRejection);
  if (count === undefined || behind === undefined || behind.watchers.length > 0)
    return described(behind?.watchers ?? [], count);
  // The watchers have caught up meanwhile, unless the member has counted a sync that is not running.
  return (await awaitSyncs({ ...drain, timeoutMs: runTimes.drainReportMs }, revision)) ? 'a sync' : undefined;
}

/** A sync that has crashed is no watcher, but its copies still get calls. Returns whether one has not confirmed. */
async function awaitSyncs({ client, clock, instance, signal, timeoutMs }: Drain, revision: number): Promise<boolean> {
  const late = new AbortController();
  const timer = clock.setTimer(Math.min(timeoutMs, retireLimits.timeoutMsMax), () => late.abort());
  const name = { namespace: instance.namespace || 'default', service: instance.service };
  const awaited = { clock, revision, signal: AbortSignal.any([signal, late.signal]), endMs: Infinity, ...name };
  const behind = await syncsBehind(client, awaited, true, { message: () => undefined })
    .catch(ignoreRejection)
    .finally(() => timer.cancel());
  return behind === undefined ? late.signal.aborted : behind.length > 0;
}

/** Returns the number of watchers that have not acknowledged; undefined if it is unknown. */
async function retire({ clock, presence, signal, timeoutMs }: Drain, reason: string): Promise<number | undefined> {
  const drainTimeoutMs = Math.min(Math.ceil(timeoutMs), retireLimits.timeoutMsMax);
  const late = new AbortController();
  const timer = clock.setTimer(drainTimeoutMs + runTimes.drainReportMs, () => late.abort());
  try {
    const retired = await presence.retire({ reason, drainTimeoutMs, signal: AbortSignal.any([signal, late.signal]) });
    return retired?.unacknowledgedWatchers;
  } finally {
    timer.cancel();
  }
}

function described(watchers: readonly Watcher[], count: number = watchers.length): string | undefined {
  if (count === 0) return undefined;
  const [first] = watchers;
  return `${first === undefined ? 'a watcher' : watcherText(first)}${count === 1 ? '' : ` and ${count - 1} more`}`;
}
