/** An instance's share of the calls, relative to the others. */
export interface Share {
  readonly weight: number;
  /** In the zone of the caller. */
  readonly isNear: boolean;
}

/** Cumulative shares, so that one number between 0 and 1 chooses an instance. */
export interface Shares {
  /** For each instance, the sum of the shares up to and including its own; the last is 1. */
  readonly sums: Float64Array;
  readonly areEqual: boolean;
}

/** Overprovisioning factor of a zone; see `localZoneShare`. */
const zoneOverprovisioning = 1.4;

/**
 * Which part of the calls stays in the caller's zone: all of them, until so many of its instances are missing that the
 * others would get 1.4 times their usual load.
 */
export function localZoneShare(available: number, registered: number): number {
  return registered === 0 ? 0 : Math.min(1, (zoneOverprovisioning * available) / registered);
}

/** @param near The part of the calls that stays in the caller's zone; without effect if either side is empty. */
export function sharesOf(shares: readonly Share[], near: number): Shares {
  let [nearSum, farSum] = [0, 0];
  for (const { isNear, weight } of shares) {
    if (isNear) nearSum += weight;
    else farSum += weight;
  }
  const part = farSum === 0 ? 1 : nearSum === 0 ? 0 : near;
  const sums = new Float64Array(shares.length);
  let sum = 0;
  let first: number | undefined;
  let areEqual = true;
  for (const [i, { isNear, weight }] of shares.entries()) {
    const own = weight === 0 ? 0 : isNear ? (weight / nearSum) * part : (weight / farSum) * (1 - part);
    first ??= own;
    areEqual &&= Math.abs(own - first) <= first * 1e-9;
    sum += own;
    sums[i] = sum;
  }
  // Rounding must leave no gap at the end.
  for (let i = sums.length - 1; i >= 0 && (sums[i] as number) >= sum; i--) sums[i] = 1;
  return { sums, areEqual };
}

/** The index of the instance at `roll`, a number in [0, 1). */
export function placeAt(sums: Float64Array, roll: number): number {
  let [low, high] = [0, sums.length - 1];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sums[middle] as number) > roll) high = middle;
    else low = middle + 1;
  }
  return low;
}

export function shareAt(sums: Float64Array, place: number): number {
  return (sums[place] ?? 0) - (sums[place - 1] ?? 0);
}

const goldenRatio = 0.618033988749895;

/**
 * A low-discrepancy sequence in [0, 1). Any run of turns covers the range evenly, so each instance gets its share
 * within a few turns, interleaved with the others.
 */
export function evenRoll(start: number, turn: number): number {
  return (start + turn * goldenRatio) % 1;
}
