import type { CallCounts, MapArrow } from '../client/traffic/map-types.ts';

// Service map formatting, shared by the CLI and the web UI.

/** Strips the `default` namespace. */
export function shortName(name: string): string {
  return name.replace(/^default\//, '');
}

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
