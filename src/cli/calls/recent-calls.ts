import { printable } from '../../base/text/printable.ts';
import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RecentFigures, RecentStats } from '../../client/types.ts';
import { formatRecentFigures, missingFiguresNotes } from '../../format/map-text.ts';
import { reasonsText } from '../../format/reason-text.ts';
import { tableLines } from '../output/output.ts';

/** Undefined if the members are too old or too busy: `explain` is useful without figures. */
export async function recentCalls(
  client: RollcallClient,
  name: { readonly namespace: string; readonly service: string },
  id: string | undefined,
): Promise<RecentStats | undefined> {
  try {
    // The history is not needed, so its window is the shortest.
    const { recent } = await client.callStats({ windowMs: 30_000, ...name });
    return recent && { ...recent, instances: recent.instances.filter((each) => id === undefined || each.id === id) };
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return undefined;
  }
}

/** Each version, followed by its instances. */
export function recentCallsLines(recent: RecentStats | undefined): string[] {
  if (recent === undefined) return [];
  const notes = missingFiguresNotes(recent).map(printable);
  if (recent.total.calls === 0) return notes;
  const rows = recent.versions
    .toSorted((a, b) => a.version.localeCompare(b.version, 'en', { numeric: true }))
    .flatMap((of) => [of, ...recent.instances.filter(({ version }) => version === of.version)]);
  const titles = ['VERSION', 'INSTANCE', 'CALLS', 'ERRORS', 'REJECTED', 'MEDIAN', 'P99'];
  if (rows.some(({ reasons }) => reasonsText(reasons) !== '')) titles.push('REASONS');
  return [
    '',
    'reported by callers in the last minute:',
    ...tableLines(
      titles,
      rows.map((row) => cellsOf(row).slice(0, titles.length)),
    ),
    ...notes,
  ];
}

function cellsOf(figures: RecentFigures): string[] {
  const { errors, median, p99, rejected } = formatRecentFigures(figures);
  const { calls, id, reasons, version } = figures;
  return [version || '(none)', id || '(all)', `${calls}`, errors, rejected, median, p99, reasonsText(reasons)];
}
