import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Change, History, HistoryOptions, ServiceChange } from '../../client/types.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { formatEndpoint } from '../values.ts';

interface ChangesQuery extends HistoryOptions {
  /** Unix ms; 0: no limit. */
  readonly sinceTimeMs: number;
}

export interface RecentChanges extends History {
  readonly serviceChanges: readonly ServiceChange[];
  /** The retained history does not cover the whole requested range. */
  readonly truncated: boolean;
}

export type Entry = Change | ServiceChange;

const pageSizeMax = 1_000;

/** Reads pages until the time, the limit or the end of the history. A page may be empty although more follow. */
export async function recentChanges(client: RollcallClient, query: ChangesQuery): Promise<RecentChanges> {
  const { limit = Number.POSITIVE_INFINITY, sinceTimeMs, ...options } = query;
  const all: Entry[] = [];
  for (let { beforeRevision } = options; ;) {
    const pageSize = Math.min(limit - all.length, pageSizeMax);
    const page = await readPage(client, { ...options, beforeRevision, limit: pageSize });
    for (const change of entriesOf(page)) {
      if (change.timeMs < sinceTimeMs) return { ...page, ...listsOf(all), nextBeforeRevision: 0, truncated: false };
      all.push(change);
    }
    beforeRevision = page.nextBeforeRevision;
    if (beforeRevision > 0 && all.length < limit) continue;
    const isCovered = page.compactedRevision === 0 || (page.oldestTimeMs > 0 && page.oldestTimeMs < sinceTimeMs);
    return { ...page, ...listsOf(all), truncated: beforeRevision === 0 && !isCovered };
  }
}

/** Both kinds of changes, the latest first. */
export function entriesOf({ changes, serviceChanges = [] }: History): Entry[] {
  return [...changes, ...serviceChanges].sort((a, b) => b.revision - a.revision);
}

export function isOfInstance(entry: Entry): entry is Change {
  return 'incarnation' in entry;
}

function listsOf(all: readonly Entry[]): Pick<RecentChanges, 'changes' | 'serviceChanges'> {
  return { changes: all.filter(isOfInstance), serviceChanges: all.flatMap((each) => (isOfInstance(each) ? [] : each)) };
}

/** The latest changes of several namespaces together. */
export function mergedChanges(
  histories: readonly [RecentChanges, ...RecentChanges[]],
  limit: number = Number.POSITIVE_INFINITY,
): RecentChanges {
  const filled = histories.filter((each) => entriesOf(each).length > 0);
  if (filled.length <= 1) return filled[0] ?? histories[0];
  const all = filled.flatMap(entriesOf).sort((a, b) => b.revision - a.revision);
  if (all.length <= limit) return { ...histories[0], ...listsOf(all), nextBeforeRevision: 0 };
  // A cursor inside a revision belongs to one namespace, so the list ends with a whole revision if it can.
  const cutAt = all[limit]?.revision ?? 0;
  const whole = all.filter(({ revision }) => revision > cutAt);
  const ended = { ...histories[0], truncated: false };
  const changes = whole.length > 0 ? whole : all.slice(0, limit);
  const last = changes.at(-1);
  const ownCursor = filled.find((each) => entriesOf(each).at(-1) === last)?.nextBeforeRevision;
  return { ...ended, ...listsOf(changes), nextBeforeRevision: ownCursor || (last?.revision ?? 0) };
}

async function readPage(client: RollcallClient, options: HistoryOptions): Promise<History> {
  try {
    return await client.history(options);
  } catch (error) {
    if (!(error instanceof ClientError) || error.field !== 'service' || options.service !== undefined) throw error;
    const message = 'this member is too old to list the changes of all services';
    throw new CliError(exitCodes.usage, message, 'name a service, or upgrade the members', error);
  }
}

export function historyEndText({ compactedRevision, oldestTimeMs }: History): string {
  const time = oldestTimeMs === 0 ? '' : ` (${timeText(oldestTimeMs)} UTC)`;
  return `the history goes back only to revision ${compactedRevision + 1}${time}; earlier changes are not retained`;
}

export function timeText(timeMs: number): string {
  return timeMs === 0 ? '' : new Date(timeMs).toISOString().slice(0, 19);
}

export function endpointsText({ instance, removedInstance }: Change): string {
  return ((instance ?? removedInstance)?.endpoints ?? []).map(formatEndpoint).join(',');
}
