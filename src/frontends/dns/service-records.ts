import type { Candidate } from '../../registry/routing/candidate.ts';
import type { ServiceSet } from '../../registry/routing/service-sets.ts';
import { must } from '../../base/assert.ts';
import { chooseFrom, idHashOf } from '../../domain/routing/choose-instances.ts';
import { priorities, routingAnswer, type RoutingOptions, type RoutingTarget } from '../../domain/routing/routing.ts';
import { addressBytes } from '../../base/net/ip-address.ts';
import { hostProblem, type ResolvedHosts } from './hosts/host-resolver.ts';
import { normalizedName } from './names.ts';
import { type Query, recordTypes } from './query.ts';
import type { DnsResponse, RecordTarget } from './response.ts';

/** A record in the form that `chooseFrom` shuffles. */
interface Weighted {
  readonly id: string;
  readonly idHash?: number;
  readonly zone: '';
  weight: number;
}

type AddressRecord = Weighted & { readonly address: Buffer };
type ServiceRecord = Weighted & { readonly target: RecordTarget; readonly port: number };

/** Limit per response, the same as for `Resolve`. */
const recordsMax = 1_000;
/** BIND rejects a response with more records of one type. */
const bindRecordsMax = 100;
const equalSrvWeight = 100;
/** HAProxy divides SRV weights by 256 and rounds up, so unequal weights need nearly the whole range. */
const srvWeightMax = 240 * 256;

/** The routing answer of a service as DNS records. */
export class ServiceRecords {
  readonly isEmpty: boolean;
  /** One of the instances whose host name cannot be resolved. */
  readonly omitted: { readonly id: string; readonly reason: string } | undefined;
  readonly #set: ServiceSet['set'];
  readonly #srvTargets = new Map<Candidate, RecordTarget>();
  readonly #a: readonly AddressRecord[];
  readonly #aaaa: readonly AddressRecord[];

  constructor({ set }: ServiceSet, hosts: ResolvedHosts) {
    this.#set = set;
    const addressesOf = ({ address }: Candidate): Buffer[] =>
      hosts.of(address).addresses.flatMap((each) => addressBytes(each) ?? []);
    const called = this.#called();
    this.isEmpty = called.length === 0;
    for (const { instance } of called) {
      const reason = hostProblem(instance.address, hosts);
      if (reason !== undefined) this.omitted = { id: instance.id, reason };
      if (instance.port === 0) continue;
      const address = addressBytes(instance.address);
      // A host name stays the target: callers may need it for TLS, and may be able to resolve it themselves.
      const target = address === undefined ? hostTarget(instance.address, addressesOf(instance)) : srvTargetOf(address);
      this.#srvTargets.set(instance, target);
    }
    const resolvable = this.omitted ? this.#called({ isUsable: (each) => addressesOf(each).length > 0 }) : called;
    const records = new Map<string, AddressRecord>();
    for (const { instance, share } of resolvable) {
      const addresses = addressesOf(instance);
      for (const address of addresses) {
        const id = address.toString('hex');
        const record = records.get(id) ?? { id, idHash: idHashOf(id), zone: '', address, weight: 0 };
        record.weight += share / addresses.filter(({ length }) => length === address.length).length;
        records.set(id, record);
      }
    }
    this.#a = [...records.values()].filter(({ address }) => address.length === 4);
    this.#aaaa = [...records.values()].filter(({ address }) => address.length === 16);
  }

  get hasAddresses(): boolean {
    return this.#a.length + this.#aaaa.length > 0;
  }

  /** Adds a weighted random subset that fits. @param seed Must differ for each response. */
  addAddresses(response: DnsResponse, query: Query, seed: string): void {
    const isV6 = query.type === recordTypes.aaaa || (query.type === recordTypes.any && this.#a.length === 0);
    const countMax = Math.min(recordsMaxOf(query), response.capacityFor(isV6 ? 16 : 4));
    for (const { address } of chooseFrom(isV6 ? this.#aaaa : this.#a, { zone: '', seed, countMax })) {
      response.addAddress(address);
    }
  }

  /**
   * Adds the SRV records that fit, and returns whether these are all.
   *
   * @param seeds The subset's seed must be stable for a client: HAProxy takes a server down when its record is absent.
   */
  addServices(response: DnsResponse, query: Query, seeds: Readonly<Record<'subset' | 'order', string>>): boolean {
    const records = this.#fittingServices(response, recordsMaxOf(query), seeds.subset);
    const largest = Math.max(...records.map(({ weight }) => weight));
    const scaled = ({ weight }: Weighted): number => Math.max(1, Math.round((srvWeightMax * weight) / largest));
    const areEqual = records.every((record) => scaled(record) === srvWeightMax);
    for (const record of chooseFrom(records, { zone: '', seed: seeds.order, countMax: recordsMax })) {
      response.addService(record.target, record.port, areEqual ? equalSrvWeight : scaled(record));
    }
    return records.length === this.#srvTargets.size;
  }

  #fittingServices(response: DnsResponse, countMax: number, seed: string): ServiceRecord[] {
    const isUsable = (instance: Candidate): boolean => this.#srvTargets.has(instance);
    // Records differ in size, so this is an estimate.
    let limit = response.countFitting([...this.#srvTargets.values()].slice(0, countMax));
    for (;;) {
      const records = this.#called({ isUsable, limit, seed }).map(({ instance, share }): ServiceRecord => {
        const target = must(this.#srvTargets.get(instance), 'SRV target');
        return { id: instance.id, zone: '', weight: share, target, port: instance.port };
      });
      const count = Math.min(countMax, response.countFitting(records.map(({ target }) => target)));
      if (count === records.length || limit <= 1) return records.slice(0, count);
      limit = Math.min(limit - 1, count);
    }
  }

  #called(options?: RoutingOptions<Candidate>): RoutingTarget<Candidate>[] {
    return routingAnswer(this.#set, options).filter(({ priority }) => priority === priorities.called);
  }
}

/** An address under the name `HEX.addr.DOMAIN`. */
export function srvTargetOf(address: Buffer): RecordTarget {
  return { name: `${address.toString('hex')}.addr`, isRelative: true, addresses: [address] };
}

function hostTarget(host: string, addresses: readonly Buffer[]): RecordTarget {
  return { name: normalizedName(host), isRelative: false, addresses };
}

function recordsMaxOf({ isLikeBind = false }: Query): number {
  return isLikeBind ? bindRecordsMax : recordsMax;
}
