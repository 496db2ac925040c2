import type { MapArrow } from '../client/traffic/map-types.ts';

// The web UI uses these words too.

/** Without the namespace `default`. */
export function shortName(name: string): string {
  return name.replace(/^default\//, '');
}

export function callerText({ caller, identity }: MapArrow): string {
  return shortName(caller) || identity;
}

/** Three digits, and no exponent. */
function rounded(value: number): string {
  return `${Number(value.toPrecision(3))}`;
}

/** Each is '' if nothing is known of it. */
export function figuresOf(arrow: MapArrow): { rate: string; errors: string; mean: string; slowest: string } {
  const { callsPerMinute: calls, errorsPerMinute, meanUs, reporting, slowestUs } = arrow;
  const ms = (us: number): string => (calls === 0 ? '' : `${rounded(us / 1_000)} ms`);
  return {
    rate: reporting === 0 ? '' : `${rounded(calls / 60)}/s`,
    errors: calls === 0 ? '' : `${rounded((100 * errorsPerMinute) / calls)}%`,
    mean: ms(meanUs),
    slowest: ms(slowestUs),
  };
}
