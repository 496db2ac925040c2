import type { ClusterView } from '../../registry/api/traffic/cluster-view.ts';
import { assertKnown } from '../../registry/api/registry/remote-watches.ts';
import {
  type NamedService,
  queryOf,
  serviceOfLabels,
  serviceOfPath,
} from '../../registry/api/traffic/service-names.ts';
import type { ServiceSet } from '../../registry/api/traffic/service-sets.ts';
import { RollcallError } from '../../base/errors.ts';
import type { Random } from '../../base/random.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { ResolverCacheTracker } from './resolver-cache-tracker.ts';
import { type Query, recordTypes, type ResponseCode } from './query.ts';
import { DnsResponse } from './response.ts';
import { ServiceRecords } from './service-records.ts';

export interface DnsResponderOptions {
  readonly replica: Pick<Replica, 'ageMs' | 'state'>;
  readonly view: ClusterView;
  readonly given: Pick<ResolverCacheTracker, 'note'>;
  readonly random: Random;
  readonly domains: readonly string[];
  readonly ttlSeconds: number;
}

export interface DnsResult {
  readonly code: ResponseCode;
  readonly bytes: Buffer;
}

/** Source address and transport of a query. */
export interface QuerySource {
  readonly address: string;
  readonly isTcp: boolean;
}

/** After this long without leader contact, a member no longer returns NXDOMAIN. */
const staleMs = 15_000;
const plainUdpBytes = 512;
/** HAProxy advertises this size, and never falls back to TCP. */
const udpBytesMax = 8_192;
const tcpBytesMax = 65_535;
/** Reserved labels that determine how a name is interpreted. */
const markers: ReadonlySet<string> = new Set(['service', 'svc', 'addr', 'ns', 'dc']);

/** Answers queries for the domains of this member from its applied state. It never asks another server. */
export class DnsResponder {
  readonly #options: DnsResponderOptions;
  /** The longest first. */
  readonly #domains: readonly (readonly string[])[];
  readonly #records = new WeakMap<ServiceSet, ServiceRecords>();

  constructor(options: DnsResponderOptions) {
    this.#options = options;
    const domains = options.domains.map((domain) => domain.toLowerCase().replace(/\.$/, '').split('.'));
    this.#domains = domains.sort((a, b) => b.length - a.length);
  }

  /** Returns a promise while the first response from a remote cluster is pending. */
  answer(query: Query, asker: QuerySource): DnsResult | Promise<DnsResult> {
    const { ednsBytes = plainUdpBytes, labels, problem } = query;
    const domainLabels = this.#domains.find((domain) => endsWith(labels, domain))?.length ?? 0;
    const bytesMax = asker.isTcp ? tcpBytesMax : Math.min(udpBytesMax, Math.max(plainUdpBytes, ednsBytes));
    const response = new DnsResponse(query, { bytesMax, domainLabels, ttlSeconds: this.#options.ttlSeconds });
    if (problem !== undefined || domainLabels === 0) return finished(response, problem ?? 'REFUSED');
    try {
      return this.#ofName(response, query, labels.slice(0, -domainLabels), asker);
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      return finished(response, error.reason === 'PERMISSION_DENIED' ? 'REFUSED' : 'SERVFAIL');
    }
  }

  /** A response without records. @param isCut Sets the truncation flag, so the client retries over TCP. */
  refusal(query: Query, isCut: boolean): DnsResult {
    const response = new DnsResponse(query, { bytesMax: plainUdpBytes, domainLabels: 0, ttlSeconds: 0 });
    return finished(response, isCut ? 'NOERROR' : 'REFUSED', isCut);
  }

  /** SERVFAIL, after which a resolver asks another member. */
  failure(query: Query): DnsResult {
    return finished(new DnsResponse(query, { bytesMax: plainUdpBytes, domainLabels: 0, ttlSeconds: 0 }), 'SERVFAIL');
  }

  /** @param labels Without the domain. */
  #ofName(
    response: DnsResponse,
    query: Query,
    labels: readonly string[],
    asker: QuerySource,
  ): DnsResult | Promise<DnsResult> {
    const [first = '', second] = labels;
    if (labels.length === 0 && query.type === recordTypes.soa) {
      response.addAuthority(this.#options.replica.state.position.revision, true);
    } else if (second === 'addr' && labels.length <= 3 && /^(?:[0-9a-f]{8}|[0-9a-f]{32})$/.test(first)) {
      const wanted = first.length === 8 ? recordTypes.a : recordTypes.aaaa;
      if (query.type === wanted || query.type === recordTypes.any) response.addAddress(Buffer.from(first, 'hex'));
    } else if (labels.some((label) => /[./]/.test(label))) {
      return this.#unknown(response);
    } else if (!this.#leadsOn(labels)) {
      const named = labels.length === 1 ? serviceOfPath(first) : serviceOfLabels(labels);
      return named === undefined ? this.#unknown(response) : this.#ofService(response, query, named, asker);
    }
    return this.#found(response);
  }

  /** Whether a name is an empty non-terminal. After NXDOMAIN, a resolver would not query the names below it. */
  #leadsOn(labels: readonly string[]): boolean {
    const [first = '', second = ''] = labels;
    if (labels.length === 0 || (labels.length === 1 && this.#isCluster(first))) return true;
    if (first.startsWith('_') && !second.startsWith('_')) return true;
    if (labels.length > 1 && serviceOfLabels(labels) !== undefined) return false;
    return markers.has(first) || markers.has(second);
  }

  #ofService(
    response: DnsResponse,
    query: Query,
    named: NamedService,
    asker: QuerySource,
  ): DnsResult | Promise<DnsResult> {
    const { given, random, view } = this.#options;
    const { address, isTcp } = asker;
    if (!this.#isCluster(named.cluster)) return this.#unknown(response);
    const question = { ...queryOf(named), maybePortless: true };
    const set = view.of(question, { actor: 'dns', origin: address });
    // The remote may be removed meanwhile; the second attempt then reports that.
    const again = (): DnsResult | Promise<DnsResult> => this.answer(query, asker);
    if (view.isPending(question)) return view.known(question).then(again, again);
    if (!view.isOwn(named.cluster)) assertKnown(view.elsewhere(named.cluster, named));
    const records = this.#records.get(set) ?? new ServiceRecords(set);
    this.#records.set(set, records);
    if (records.isEmpty) return this.#unknown(response);
    if (view.isOwn(named.cluster)) given.note(named, set.revision);
    const isIncomplete = records.addTo(response, query, `${random.below('order-of-records', 2 ** 32)}`);
    // Without EDNS, return a subset untruncated: some forwarders strip the records from truncated responses.
    const isCut = isIncomplete && !isTcp && (query.ednsBytes !== undefined || response.answers === 0);
    return isCut ? finished(response, 'NOERROR', true) : this.#found(response);
  }

  #isCluster(name: string): boolean {
    return this.#options.view.isOwn(name) || this.#options.view.isRemote(name);
  }

  #found(response: DnsResponse): DnsResult {
    if (response.answers === 0) response.addAuthority(this.#options.replica.state.position.revision, false);
    return finished(response, 'NOERROR');
  }

  #unknown(response: DnsResponse): DnsResult {
    const { replica } = this.#options;
    // Resolvers then ask another member.
    if (replica.ageMs() > staleMs) return finished(response, 'SERVFAIL');
    response.addAuthority(replica.state.position.revision, false);
    return finished(response, 'NXDOMAIN');
  }
}

function finished(response: DnsResponse, code: ResponseCode, isCut = false): DnsResult {
  return { code, bytes: response.finish(code, isCut) };
}

function endsWith(labels: readonly string[], domain: readonly string[]): boolean {
  return domain.every((label, i) => labels[labels.length - domain.length + i] === label);
}
