import { priorities, routingAnswer } from '../../base/instances/routing.ts';
import type { ServiceSet } from '../../registry/api/traffic/service-sets.ts';
import { chooseFrom, idHashOf, subsetWeights } from '../../base/instances/choose-instances.ts';
import { addressBytes } from '../../base/net/ip-address.ts';
import { type Query, recordTypes } from './query.ts';
import type { DnsResponse, SrvTarget } from './response.ts';

/** One record that may be part of an answer. */
interface Entry {
  readonly id: string;
  readonly idHash: number;
  readonly zone: '';
  readonly target: SrvTarget;
  readonly port: number;
  /** Weight after routing; 100 if all instances are equal. */
  weight: number;
}

/** Limit per response, the same as for `Resolve`. */
const recordsMax = 1_000;
const srvWeightMax = 65_535;
/** The data of an SRV record with the shortest target. */
const srvBytesMin = 9;

/** The records of a service. Each response is a weighted random subset in a different order. */
export class ServiceRecords {
  readonly #services: readonly Entry[];
  /** Each address once, and each host name. */
  readonly #hosts: Readonly<Record<'a' | 'aaaa' | 'name', readonly Entry[]>>;

  constructor(set: ServiceSet) {
    const called = routingAnswer(set.set).filter(({ priority }) => priority === priorities.called);
    const hosts = new Map<string, Entry>();
    const entries = called.map(({ instance: { address: host, id, port }, share }): Entry => {
      const address = addressBytes(host);
      const target = address === undefined ? { host } : { address };
      const entry = { id, idHash: idHashOf(id), zone: '', target, port, weight: share * 100 * called.length } as const;
      const key = address?.toString('hex') ?? `name ${host}`;
      const known = hosts.get(key);
      if (known === undefined) hosts.set(key, { ...entry });
      else known.weight += entry.weight;
      return entry;
    });
    const ofLength = (length: number): Entry[] =>
      [...hosts.values()].filter(({ target }) => ('address' in target ? target.address.length : 0) === length);
    this.#services = entries.filter(({ port }) => port !== 0);
    this.#hosts = { a: ofLength(4), aaaa: ofLength(16), name: ofLength(0) };
  }

  get isEmpty(): boolean {
    return Object.values(this.#hosts).every(({ length }) => length === 0);
  }

  /**
   * Adds as many records as fit. Returns whether the response counts as truncated.
   *
   * @param seed Must differ for each response.
   */
  addTo(response: DnsResponse, { type }: Query, seed: string): boolean {
    if (type === recordTypes.srv) return this.#addServices(response, seed);
    if (type !== recordTypes.a && type !== recordTypes.aaaa && type !== recordTypes.any) return false;
    const { a, aaaa, name } = this.#hosts;
    const isV6 = type === recordTypes.aaaa || (type === recordTypes.any && a.length === 0);
    // A name has either one CNAME or addresses.
    const isAlias = a.length + aaaa.length === 0;
    const countMax = isAlias ? 1 : Math.min(recordsMax, response.roomFor(isV6 ? 16 : 4));
    for (const { target } of chooseFrom(isAlias ? name : isV6 ? aaaa : a, { zone: '', seed, countMax })) {
      if ('address' in target) response.addAddress(target.address);
      else if (!response.addAlias(target.host)) return true;
    }
    // A subset of the addresses does not count as truncated.
    return false;
  }

  #addServices(response: DnsResponse, seed: string): boolean {
    const all = this.#services;
    const chosen = chooseFrom(all, { zone: '', seed, countMax: Math.min(recordsMax, response.roomFor(srvBytesMin)) });
    const count = response.countFitting(chosen.map(({ target }) => target));
    const weightOf = subsetWeights(all, Math.max(1, count));
    const taken = chosen.slice(0, count);
    // Scale the weights to average 100 and fit in 16 bits.
    const weights = taken.map(weightOf);
    const sum = weights.reduce((total, weight) => total + weight, 0);
    const scale = Math.min((100 * count) / sum, srvWeightMax / Math.max(...weights));
    for (const [i, { port, target }] of taken.entries()) {
      response.addService(target, port, Math.max(1, Math.round((weights[i] ?? 0) * scale)));
    }
    return count < all.length;
  }
}
