import { statusDraining } from '../instance-status.ts';

/** The fields that decide between registrations with the same address and port. */
export interface Addressed {
  /** Unique within the service. */
  readonly id: string;
  /** As the instance reports it; numbered as rollcall.v1.InstanceStatus. */
  readonly status: number;
  readonly address?: string;
  readonly port?: number;
  /** Cached result of `addressKeyOf`. */
  readonly addressKey?: string | undefined;
  readonly incarnation?: number;
  /** Registered through Consul's API, or copied by a sync. Undefined: a native registration. */
  readonly source?: 'consul' | 'copy' | undefined;
  /**
   * Its Consul node or its lease, which is 0 for all persistent instances. One owner may register a port several times,
   * for example once for each role.
   */
  readonly owner?: string | number | undefined;
}

/** Copies and Consul registrations outlive their process. */
const precedence = { copy: 0, consul: 1, native: 2 } as const;

/** Undefined for an instance without a port. */
export function addressKeyOf({
  address = '',
  addressKey,
  port = 0,
}: Omit<Addressed, 'id' | 'status'>): string | undefined {
  if (addressKey !== undefined || port === 0) return addressKey;
  // One IPv6 address has many notations.
  const isV6 = address.includes(':') && URL.canParse(`http://[${address}]`);
  return `${isV6 ? new URL(`http://[${address}]`).hostname : address.toLowerCase()} ${port}`;
}

/**
 * The newest registration of an address hides those of other owners, even if it cannot be called: their process is
 * gone, and their calls would reach the new one.
 */
export function replacedIds(all: readonly Addressed[]): ReadonlySet<string> {
  const newest = newestByAddress(all);
  const isReplaced = (instance: Addressed): boolean => {
    const other = newest.get(addressKeyOf(instance)) ?? instance;
    // A registration that is leaving hands the port back to one that still has a lease.
    if (other.status === statusDraining && typeof instance.owner === 'number' && instance.owner > 0) return false;
    return compare(other, instance) > 0 && (other.owner === undefined || other.owner !== instance.owner);
  };
  return new Set(newest.size === all.length ? [] : all.filter(isReplaced).map(({ id }) => id));
}

/** Keeps the newest instance of each address and port. */
export function distinctAddresses<Instance extends Addressed>(all: readonly Instance[]): readonly Instance[] {
  const newest = newestByAddress(all);
  return newest.size === all.length ? all : all.filter((each) => (newest.get(addressKeyOf(each)) ?? each) === each);
}

function newestByAddress(all: readonly Addressed[]): ReadonlyMap<string | undefined, Addressed> {
  const newest = new Map<string, Addressed>();
  for (const instance of all) {
    const key = addressKeyOf(instance);
    if (key === undefined) continue;
    const other = newest.get(key);
    // The instances of a batch share an incarnation. Their ids break the tie, so that all members agree.
    if (other === undefined || (compare(instance, other) || Number(instance.id > other.id)) > 0)
      newest.set(key, instance);
  }
  return newest;
}

function compare(one: Addressed, other: Addressed): number {
  const bySource = precedence[one.source ?? 'native'] - precedence[other.source ?? 'native'];
  // The order of copying says nothing about the originals.
  return bySource !== 0 || one.source === 'copy' ? bySource : (one.incarnation ?? 0) - (other.incarnation ?? 0);
}
