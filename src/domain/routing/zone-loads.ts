// The shares under the policies for zones and warm-up. Both assume that each zone with instances sends equally many calls.

/** In the order of rollcall.v1.ZoneMode. */
export const zoneModes = ['prefer', 'balanced', 'off'] as const;
/** Whether callers prefer the instances of their own zone. */
export type ZoneMode = (typeof zoneModes)[number];

export interface Loadable {
  readonly zone: string;
  /** Above 0. */
  readonly weight: number;
  /** The part of its normal share that its warm-up allows, above 0 and at most 1. */
  readonly warmth: number;
}

/** Under `balanced`, a zone keeps its calls until its instances get this many times the mean. */
const zoneLoadMax = 1.2;
/** The warm-up of others gives an instance at most this many times its normal share. */
const warmLoadMax = 2;
/** Smaller differences between fractions are rounding errors. */
const tolerance = 1e-9;

/**
 * The fraction of one caller's calls for each instance. They add up to 1.
 *
 * @param zone The caller's; '': unknown.
 */
export function zoneFractions(all: readonly Loadable[], zone: string, mode: ZoneMode): number[] {
  const weights = all.map(({ weight }) => weight);
  const capacities = sumsByZone(all, weights);
  if (mode === 'off' || zone === '' || !capacities.has(zone)) return warmed(all, weights);
  const sending = [...capacities.keys()].filter((each) => mode === 'prefer' || each !== '');
  const sent = (each: string): number => (mode === 'prefer' || each !== '' ? 1 / sending.length : 0);
  const normal = mode === 'prefer' ? sent : balancedLoads(capacities, sent);
  const loads = warmed(
    all,
    all.map((each, i) => (normal(each.zone) * (weights[i] ?? 0)) / (capacities.get(each.zone) ?? 1)),
  );
  const wanted = sumsByZone(all, loads);
  const lacking = (each: string): number => excess(wanted.get(each) ?? 0, sent(each));
  const leaving = excess(sent(zone), wanted.get(zone) ?? 0) / sent(zone);
  const allLacking = sum([...wanted.keys()].map(lacking));
  return all.map((each, i) => {
    const ofZone =
      each.zone === zone ? 1 - (allLacking && leaving) : (leaving * lacking(each.zone)) / (allLacking || 1);
    return ofZone && (ofZone * (loads[i] ?? 0)) / (wanted.get(each.zone) ?? 1);
  });
}

/** Each zone's part of all calls. What a zone cannot keep goes to those that have less than the mean. */
function balancedLoads(
  capacities: ReadonlyMap<string, number>,
  sent: (zone: string) => number,
): (zone: string) => number {
  const whole = sum([...capacities.values()]);
  const fair = (zone: string): number => (capacities.get(zone) ?? 0) / whole;
  const kept = (zone: string): number => Math.min(sent(zone), zoneLoadMax * fair(zone));
  const spare = (zone: string): number => excess(fair(zone), sent(zone));
  const zones = [...capacities.keys()];
  const [overflow, allSpare] = [sum(zones.map((zone) => sent(zone) - kept(zone))), sum(zones.map(spare))];
  return (zone) => kept(zone) + (overflow * spare(zone)) / (allSpare || 1);
}

/** Applies the warm-up to normal shares, but only so far that the warmest instances stay within their limit. */
function warmed(all: readonly Loadable[], normal: readonly number[]): number[] {
  const warmest = all.reduce((max, { warmth }) => Math.max(max, warmth), 0);
  const whole = sum(normal);
  const mean = sum(all.map(({ warmth }, i) => warmth * (normal[i] ?? 0))) / whole;
  const lift = mean * warmLoadMax >= warmest ? 0 : (warmest / warmLoadMax - mean) / (warmest - mean);
  const shares = all.map(({ warmth }, i) => (normal[i] ?? 0) * (warmth + lift * (warmest - warmth)));
  const total = sum(shares);
  return shares.map((share) => share / total);
}

function sumsByZone(all: readonly Loadable[], values: readonly number[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const [i, { zone }] of all.entries()) sums.set(zone, (sums.get(zone) ?? 0) + (values[i] ?? 0));
  return sums;
}

function excess(value: number, limit: number): number {
  return value - limit > tolerance ? value - limit : 0;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
