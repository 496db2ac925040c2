import type { Clock } from '../../../base/clock.ts';
import { inTurns } from '../../../base/in-turns.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { encodeDrain } from '../../../core/state-machine/codecs/condition-codec.ts';
import { hostOf } from '../../../core/state-machine/codecs/host-of.ts';
import { specOf, versionAndZoneOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { allDrains, drainTableName } from '../../../core/state-machine/tables/drain-table.ts';
import { walkServices, walkViews } from '../../../core/state-machine/walk-state.ts';
import type {
  ListDrainsResponse,
  ListHostsResponse,
  SearchInstancesResponse,
  ServiceMatch,
} from '../../../gen/responses.ts';
import type { Access } from '../../auth/access.ts';
import type { GuardedMethod } from '../../auth/permissions.ts';
import { Admission } from '../admission.ts';
import { serviceTarget } from '../allowed-commands.ts';
import { viewRedactor } from '../check-headers.ts';
import { type Freshness, readHeader, untilFresh } from '../fresh-state.ts';
import { addTo, emptyTally, stateOf, type Tally } from '../registry/health-tally.ts';
import type { Caller, Header } from '../types.ts';
import { inventoryLimits } from './limits.ts';
import type { ListHostsRequest, SearchInstancesRequest } from './parse-inventory.ts';
import { searchTextOf } from './search-text.ts';

interface InventoryOptions {
  readonly replica: Replica;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly access?: Access | undefined;
}

interface HostTally extends Tally {
  readonly host: string;
  readonly zone: string;
  services: number;
  lastService: ServiceName | undefined;
}

type Scan<Response> = Generator<void, Omit<Response, 'header'>>;

/** Services or instances that are read at once. */
const pageMax = 250;

/** Operators' queries over all services. They are rare, so they scan the state, and no index costs memory. */
export class Inventory {
  readonly #options: InventoryOptions;
  /** Scans run one after another, which bounds their memory and their share of the event loop. */
  #lastScan: Promise<unknown> = Promise.resolve();
  /** A long queue would hold the slots of all other reads, even after its clients have left. */
  readonly #scans = new Admission({ callsMax: inventoryLimits.scansMax });

  constructor(options: InventoryOptions) {
    this.#options = options;
  }

  listHosts(request: ListHostsRequest, caller: Caller): Promise<ListHostsResponse> {
    return this.#read('ListHosts', request, caller, () => this.#queue(caller, this.#hosts(request, caller)));
  }

  searchInstances(request: SearchInstancesRequest, caller: Caller): Promise<SearchInstancesResponse> {
    return this.#read('SearchInstances', request, caller, () => this.#queue(caller, this.#search(request, caller)));
  }

  listDrains(request: Freshness, caller: Caller): Promise<ListDrainsResponse> {
    return this.#read('ListDrains', request, caller, async () => ({
      drains: [...allDrains(this.#options.replica.state.table(drainTableName))]
        .filter((drain) => this.#sees(caller, drain))
        .map((drain) => ({ namespace: drain.namespace, service: drain.service, drain: encodeDrain(drain) })),
    }));
  }

  *#hosts({ limit }: ListHostsRequest, caller: Caller): Scan<ListHostsResponse> {
    const hosts = new Map<string, HostTally>();
    const zones = new Map<string, Tally & { readonly zone: string; hosts: number }>();
    for (const service of walkServices(() => this.#options.replica.state, pageMax)) {
      yield* this.#visit(caller, service, (view) => {
        const spec = specOf(view);
        const [host, { zone }, state] = [hostOf(spec), versionAndZoneOf(spec), stateOf(view)];
        const ofHost = hosts.get(host) ?? { host, zone, services: 0, lastService: undefined, ...emptyTally() };
        const ofZone = zones.get(zone) ?? { zone, hosts: 0, ...emptyTally() };
        if (ofHost.registered === 0) ofZone.hosts += 1;
        if (ofHost.lastService !== service) ofHost.services += 1;
        ofHost.lastService = service;
        addTo(ofHost, state);
        addTo(ofZone, state);
        hosts.set(host, ofHost);
        if (zones.size < inventoryLimits.zonesMax) zones.set(zone, ofZone);
      });
    }
    return { hosts: yield* worstHosts(hosts.values(), limit), total: hosts.size, zones: [...zones.values()] };
  }

  *#search({ host, limit, text }: SearchInstancesRequest, caller: Caller): Scan<SearchInstancesResponse> {
    const needle = text.toLowerCase();
    const services: ServiceMatch[] = [];
    const instances: Uint8Array[] = [];
    let bytes = 0;
    for (const { namespace, service } of walkServices(() => this.#options.replica.state, pageMax)) {
      const match = { namespace, service, instances: 0, otherCallable: 0 };
      const redacted = viewRedactor(this.#options.access, caller, serviceTarget(match));
      yield* this.#visit(caller, match, (view) => {
        const spec = specOf(view);
        if ((host !== '' && hostOf(spec) !== host) || (needle !== '' && !searchTextOf(spec).includes(needle))) {
          if (stateOf(view) === 'callable') match.otherCallable += 1;
          return;
        }
        match.instances += 1;
        bytes += view.length;
        const fits = instances.length < limit && bytes <= inventoryLimits.instanceBytesMax;
        if (fits) instances.push(Uint8Array.from(redacted(view)));
      });
      if (match.instances === 0) continue;
      if (services.length === inventoryLimits.servicesMax) return { services, instances, truncated: true };
      services.push(match);
    }
    return { services, instances, truncated: false };
  }

  /** Visits the instances of a service, if the caller may read it. */
  *#visit(caller: Caller, service: ServiceName, visit: (view: Uint8Array) => void): Generator<void, void> {
    yield;
    if (!this.#sees(caller, service)) return;
    for (const views of walkViews(() => this.#options.replica.state, service, pageMax)) {
      // A page is valid only until the next change, so its steps are counted afterwards.
      for (const view of views) visit(view);
      for (const _ of views) yield;
    }
  }

  #sees(caller: Caller, service: ServiceName): boolean {
    return this.#options.access?.sees(caller, serviceTarget(service)) ?? true;
  }

  #queue<Result>(caller: Caller, scan: Generator<void, Result>): Promise<Result> {
    return this.#scans.run('read', caller, () => {
      const result = this.#lastScan.then(() => inTurns(scan, this.#options.clock));
      const forget = (): void => undefined;
      this.#lastScan = result.then(forget, forget);
      return result;
    });
  }

  #read<Result>(
    method: GuardedMethod,
    freshness: Freshness,
    caller: Caller,
    read: () => Promise<Result>,
  ): Promise<Result & { readonly header: Header }> {
    const { access, admission, replica } = this.#options;
    return admission.run('read', caller, async () => {
      await untilFresh(replica, freshness);
      access?.check(method, caller);
      return { header: readHeader(replica, freshness.consistency), ...(await read()) };
    });
  }
}

/** Sorts in batches, since each container may be a host, and one sort of all would block the member. */
function* worstHosts(hosts: Iterable<HostTally>, limit: number): Generator<void, HostTally[]> {
  const order = (a: HostTally, b: HostTally): number =>
    b.failing - a.failing || b.drained - a.drained || (a.host < b.host ? -1 : 1);
  let worst: HostTally[] = [];
  for (const host of hosts) {
    if (worst.push(host) === 2 * limit) worst = worst.sort(order).slice(0, limit);
    yield;
  }
  return worst.sort(order).slice(0, limit);
}
