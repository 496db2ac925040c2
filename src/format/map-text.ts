import type { CallCounts, MapArrow, RecentFigures, RecentStats } from '../client/traffic/map-types.ts';
import { shortName } from '../domain/service-target.ts';

// Service map formatting, shared by the CLI and the web UI.

export function callerText({ caller, identity }: MapArrow): string {
  return shortName(caller) || identity;
}

/** Three significant digits, without an exponent. */
function rounded(value: number): string {
  return `${Number(value.toPrecision(3))}`;
}

/** Formats the call statistics of an edge. Unknown values are ''. */
export function formatCallStats(edge: MapArrow): { rate: string; errors: string; mean: string; slowest: string } {
  const { callsPerMinute: calls, errorsPerMinute, meanUs, reporting, slowestUs } = edge;
  const ms = (us: number): string => (calls === 0 ? '' : `${rounded(us / 1_000)} ms`);
  return {
    rate: reporting + calls === 0 ? '' : `${rounded(calls / 60)}/s`,
    errors: calls === 0 ? '' : `${rounded((100 * errorsPerMinute) / calls)}%`,
    mean: ms(meanUs),
    slowest: ms(slowestUs),
  };
}

/** Formats the calls to a version. Unknown values are ''. */
export function formatCallCounts({ calls, errors, totalUs }: CallCounts): { errors: string; mean: string } {
  if (calls === 0) return { errors: '', mean: '' };
  return { errors: `${rounded((100 * errors) / calls)}%`, mean: `${rounded(totalUs / calls / 1_000)} ms` };
}

/** Unknown values are ''. Percentiles get two digits, since they come from buckets. */
export function formatRecentFigures(figures: RecentFigures): Record<'errors' | 'median' | 'p99' | 'rejected', string> {
  const { calls, clientErrors, errors, medianUs, p99Us, timedCalls } = figures;
  const share = (count: number): string => (calls === 0 ? '' : `${rounded((100 * count) / calls)}%`);
  const ms = (us: number): string => (timedCalls === 0 ? '' : `${Number((us / 1_000).toPrecision(2))} ms`);
  return { errors: share(errors), rejected: share(clientErrors), median: ms(medianUs), p99: ms(p99Us) };
}

/** Says what the figures lack. */
export function missingFiguresNotes({ silentMembers, total, truncated, unattributedCalls }: RecentStats): string[] {
  const untimed = total.calls - total.errors - total.timedCalls;
  return [
    silentMembers.length > 0 && `calls may be missing: no response from ${silentMembers.join(', ')}`,
    truncated && 'calls may be missing: a member has reached a limit',
    unattributedCalls > 0 &&
      `the instances lack ${unattributedCalls} of the calls: none was found, the library names none, or a limit was reached`,
    untimed > 0 && `the percentiles lack ${untimed} of the successful calls: their library reports no latency buckets`,
  ].filter((note) => note !== false);
}
