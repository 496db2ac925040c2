import { nearPart, sharesOf } from '../../../base/balance/shares.ts';
import { addressBytes } from '../../../base/net/ip-address.ts';
import { routeParts } from '../../../base/route-parts.ts';
import type { Candidate } from './candidate.ts';
import type { ServiceSet } from './service-sets.ts';

// For clients that know addresses and weights, but neither ids nor routes: those of xDS and DNS.

export interface CallShare {
  readonly instance: Candidate;
  /** 0: it gets calls. 1: it is in another zone, on standby. 2: only called if there is no other. */
  readonly rank: 0 | 1 | 2;
  /** Relative to the others of its rank. Those of rank 0 add up to 1. */
  readonly share: number;
}

/**
 * The instances of a set, one for each address and port. The newest registration of an address counts, even if it
 * cannot be called: the program of an older one is gone, and its calls would reach the new one.
 */
export function distinctInstances({ all, set }: ServiceSet): Candidate[] {
  const newest = new Map<string, Candidate>();
  for (const instance of all) {
    if (set.replaced.has(instance.id)) continue;
    const place = placeOf(instance);
    const other = newest.get(place);
    if (other === undefined || isNewer(instance, other)) newest.set(place, instance);
  }
  const counted = new Set(newest.values());
  return set.instances.filter((instance) => counted.has(instance));
}

/**
 * Divides the calls of a caller as the client library does: by version, then by zone, then by weight.
 *
 * @param instances Those of the set that the client can call.
 * @param zone The caller's; '' if unknown.
 */
export function callShares(
  instances: readonly Candidate[],
  { all, set }: Pick<ServiceSet, 'all' | 'set'>,
  zone: string,
): CallShare[] {
  const isNear = (instance: Candidate): boolean => zone !== '' && instance.zone === zone;
  const registered = routeParts(all.filter(isNear));
  const usable = new Set(instances);
  const parts = set.parts
    .map((part) => ({ ...part, instances: part.instances.filter((instance) => usable.has(instance)) }))
    .filter((part) => part.instances.length > 0);
  const total = parts.reduce((sum, { share }) => sum + share, 0);
  return parts.flatMap(({ instances: own, share: given, version }, place) => {
    // If no part with a share is left, the first of the others takes the calls.
    const share = total === 0 ? Number(place === 0) : given / total;
    const hasUsual = own.some(({ weight }) => weight > 0);
    const weights = own.map((each) => ({ weight: hasUsual ? each.weight : 1, isNear: isNear(each) }));
    const near = weights.filter((each) => each.isNear && each.weight > 0).length;
    const nearRegistered = registered.find((part) => part.version === version)?.instances.length ?? 0;
    const { sums } = sharesOf(weights, nearPart(near, Math.max(near, nearRegistered)));
    const weightSum = weights.reduce((sum, { weight }) => sum + weight, 0);
    return own.map((instance, i): CallShare => {
      const called = share * ((sums[i] ?? 0) - (sums[i - 1] ?? 0));
      const waiting = (share * (weights[i]?.weight ?? 0)) / weightSum;
      if (called > 0) return { instance, rank: 0, share: called };
      return waiting > 0 ? { instance, rank: 1, share: waiting } : { instance, rank: 2, share: 1 / instances.length };
    });
  });
}

/** One IPv6 address has many notations. */
function placeOf({ address, port }: Candidate): string {
  return `${address.includes(':') ? addressBytes(address)?.toString('hex') : address.toLowerCase()} ${port}`;
}

/** A batch has one incarnation; its ids then decide, so that all members agree. */
function isNewer(one: Candidate, other: Candidate): boolean {
  // Revisions of different clusters are not comparable; the local instance comes first and wins.
  if (one.cluster !== other.cluster) return false;
  return one.incarnation === other.incarnation ? one.id > other.id : one.incarnation > other.incarnation;
}
