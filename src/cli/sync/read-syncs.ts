import { SystemClock } from '../../base/system-clock.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import { statusIn, syncNamespace, type SyncStatus } from '../../format/sync-status.ts';
import type { Output } from '../output/output.ts';

/** A sync that has been stopped for longer may be retired, since its status is never deleted. */
const stoppedMsMax = 3_600_000;

export interface SeenSync extends SyncStatus {
  /** The process that runs the sync; null: none. */
  readonly runsAt: string | null;
  readonly standby: number;
}

export async function readSyncs(client: RollcallClient, signal?: AbortSignal): Promise<readonly SeenSync[]> {
  const options = { namespace: syncNamespace, signal };
  const [{ entries }, { locks }] = await Promise.all([client.config.list(options), client.listLocks(options)]);
  return entries
    .flatMap(({ key, text }) => statusIn(key, text) ?? [])
    .map((each) => {
      const lock = locks.find((held) => held.name === each.name);
      return { ...each, runsAt: lock?.holder.reason ?? null, standby: lock?.waiting ?? 0 };
    });
}

/**
 * Describes the syncs that keep a drain from the callers of another registry. A stopped one has no watch, so the
 * members do not wait for it. Empty if the caller may not read their status. Uncertain cases only cause a warning.
 *
 * @param isAcknowledged Whether all watchers, including the running syncs, have acknowledged the drain.
 */
export async function syncsBehind(
  client: RollcallClient,
  {
    namespace,
    service,
    signal,
  }: { readonly namespace: string; readonly service: string; readonly signal: AbortSignal },
  isAcknowledged: boolean,
  output: Pick<Output, 'message'>,
): Promise<readonly string[]> {
  const syncs = await readSyncs(client, signal).catch((error: unknown) => {
    if (error instanceof ClientError) return [];
    throw error;
  });
  return syncs.flatMap(({ directions, name, namespace: own, runsAt }) => {
    const status = directions.find(({ direction }) => direction === 'export');
    if (status === undefined || own !== namespace) return [];
    const { currentMs, problem, serviceNames, services } = status;
    if (runsAt === null) {
      const isListed = serviceNames.some((each) => each.toLowerCase() === service);
      if (isListed && new SystemClock().wallMs() - currentMs < stoppedMsMax)
        return `the sync ${name} is not running, so its copies still get calls`;
      if (isListed || services > serviceNames.length)
        output.message(`the sync ${name} is not running; if it has left copies of ${service}, they still get calls`);
      return [];
    }
    if (isAcknowledged) return [];
    return problem === ''
      ? `the sync ${name} on ${runsAt} is a watcher; see its \`drainDelay\` and \`rollcall sync status\``
      : `the sync ${name} cannot change its copies: ${problem}`;
  });
}
