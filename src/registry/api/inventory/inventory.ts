import type { Clock } from '../../../base/clock.ts';
import { WireReader } from '../../../base/encoding/wire-reader.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { inTurns } from '../../../base/in-turns.ts';
import { isEveryService, type PlaceKind, placeKinds } from '../../../domain/instances/host.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { encodeDrain } from '../../../core/state-machine/codecs/condition-codec.ts';
import { hostOf, stringIn } from '../../../core/state-machine/codecs/host-of.ts';
import { routeMarkOf, specOf, versionAndZoneOf } from '../../../core/state-machine/codecs/view-codec.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import {
  allDrains,
  drainTableName,
  placeDrains,
  placesOf,
  type ServiceDrain,
  withExemptions,
} from '../../../core/state-machine/tables/drain-table.ts';
import {
  type MissingInstance,
  missingOf,
  missingTableName,
  servicesWithMissing,
} from '../../../core/state-machine/tables/missing-table.ts';
import { walkServices, walkViews } from '../../../core/state-machine/walk-state.ts';
import type {
  ListDrainsResponse,
  ListHostsResponse,
  SearchInstancesResponse,
  ServiceMatch,
} from '../../../gen/responses.ts';
import type { Access } from '../../auth/access.ts';
import { type GuardedMethod, serviceTarget } from '../../auth/permissions.ts';
import { Admission } from '../admission.ts';
import { viewRedactor } from '../check-headers.ts';
import { type Freshness, readHeader, untilFresh } from '../fresh-state.ts';
import { addTo, emptyTally, stateOf, type Tally } from '../../health/health-tally.ts';
import { missingViewOf } from '../../routing/missing-view.ts';
import type { Caller, Header } from '../types.ts';
import { inventoryLimits } from './limits.ts';
import type { ListHostsRequest, SearchInstancesRequest } from './parse-inventory.ts';

interface InventoryOptions {
  readonly replica: Replica;
  readonly admission: Admission;
  readonly clock: Clock;
  readonly access: Access;
}

interface HostTally extends Tally {
  readonly host: string;
  readonly zone: string;
  services: number;
  missing: number;
  readonly drain: Uint8Array | undefined;
  lastService: ServiceName | undefined;
}

interface ZoneTally extends Tally {
  readonly zone: string;
  hosts: number;
  readonly drain: Uint8Array | undefined;
}

type Scan<Response> = Generator<void, Omit<Response, 'header'>>;

/** Services or instances that are read at once. */
const pageMax = 250;

/** Of InstanceSpec: id, version and tags. Checks are left out, since their headers may be secret. */
const searchedFields = new Set([3, 5, 7]);
const endpointsField = 4;
const metadataField = 8;
const localityField = 9;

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
    return this.#read('ListDrains', request, caller, async () => {
      const all = [...allDrains(this.#options.replica.state.table(drainTableName))];
      const needsScan = all.some(isEveryService) && !this.#seesAllPlaces(caller);
      const places = needsScan ? await this.#queue(caller, this.#visiblePlaces(caller)) : undefined;
      const isShown = (drain: ServiceDrain): boolean =>
        isEveryService(drain)
          ? (places?.has(`${drain.selector.kind} ${drain.selector.value}`) ?? true)
          : this.#sees(caller, drain);
      const shown = all.filter(isShown);
      return {
        drains: shown.map((each) => ({
          namespace: each.namespace,
          service: each.service,
          drain: this.#encoded(caller, each),
        })),
      };
    });
  }

  /** As `host NAME` and `zone NAME`. */
  *#visiblePlaces(caller: Caller): Generator<void, Set<string>> {
    const visible = new Set<string>();
    for (const service of this.#services()) {
      yield* this.#visit(caller, service, (view) => {
        const places = placesOf(specOf(view));
        for (const kind of placeKinds) visible.add(`${kind} ${places[kind]}`);
      });
    }
    return visible;
  }

  *#hosts({ limit }: ListHostsRequest, caller: Caller): Scan<ListHostsResponse> {
    const hosts = new Map<string, HostTally>();
    const zones = new Map<string, ZoneTally>();
    for (const service of this.#services()) {
      yield* this.#visit(caller, service, (view, missing) => {
        const [{ host, zone }, state] = [placesOf(specOf(view)), stateOf(view)];
        const ofHost = hosts.get(host) ?? emptyHost(host, zone);
        hosts.set(host, ofHost);
        if (ofHost.lastService !== service) ofHost.services += 1;
        ofHost.lastService = service;
        if (missing !== undefined) {
          ofHost.missing += 1;
          return;
        }
        const ofZone = zones.get(zone) ?? emptyZone(zone);
        if (ofHost.registered === 0) ofZone.hosts += 1;
        addTo(ofHost, state);
        addTo(ofZone, state);
        if (zones.size < inventoryLimits.zonesMax) zones.set(zone, ofZone);
      });
    }
    const seesAll = this.#seesAllPlaces(caller);
    const drains = this.#options.replica.state.table(drainTableName);
    for (const [zone, drain] of placeDrains(drains, 'zone')) {
      const ofZone =
        zones.get(zone) ?? (seesAll && zones.size < inventoryLimits.zonesMax ? emptyZone(zone) : undefined);
      if (ofZone !== undefined) zones.set(zone, { ...ofZone, drain: this.#encoded(caller, drain) });
    }
    for (const [host, drain] of placeDrains(drains, 'host')) {
      const ofHost = hosts.get(host) ?? (seesAll ? emptyHost(host, '') : undefined);
      if (ofHost !== undefined) hosts.set(host, { ...ofHost, drain: this.#encoded(caller, drain) });
    }
    return { hosts: yield* worstHosts(hosts.values(), limit), total: hosts.size, zones: [...zones.values()] };
  }

  *#search({ host, limit, text, zone }: SearchInstancesRequest, caller: Caller): Scan<SearchInstancesResponse> {
    const { access, replica } = this.#options;
    const needle = text.toLowerCase();
    const matches = (spec: Uint8Array): boolean =>
      (host === '' || hostOf(spec) === host) &&
      (zone === '' || versionAndZoneOf(spec).zone === zone) &&
      (needle === '' || searchTextOf(spec).includes(needle));
    const services: ServiceMatch[] = [];
    const instances: Uint8Array[] = [];
    let bytes = 0;
    let truncated = false;
    for (const { namespace, service } of this.#services()) {
      const match = { namespace, service, instances: 0, otherCallable: 0, missing: 0 };
      const redacted = viewRedactor(access, caller, serviceTarget(match));
      yield* this.#visit(caller, match, (view, missing) => {
        if (!matches(specOf(view))) {
          const { named, percent } = routeMarkOf(view) ?? {};
          const works = stateOf(view) === 'callable' && (missing?.state ?? 'passing') === 'passing';
          // A version with a share of 0 may have been rolled back.
          if (works && !(named && percent === 0)) match.otherCallable += 1;
        } else if (missing !== undefined) match.missing += 1;
        else {
          match.instances += 1;
          bytes += view.length;
          const fits = instances.length < limit && bytes <= inventoryLimits.instanceBytesMax;
          if (fits) instances.push(Uint8Array.from(redacted(view)));
        }
      });
      if (match.instances + match.missing === 0) continue;
      truncated = services.length === inventoryLimits.servicesMax;
      if (truncated) break;
      services.push(match);
    }
    const isShown = services.length > 0 || this.#seesAllPlaces(caller);
    const drainOf = (kind: PlaceKind, value: string): Uint8Array | undefined => {
      const drain = isShown ? placeDrains(replica.state.table(drainTableName), kind).get(value) : undefined;
      return drain && this.#encoded(caller, drain);
    };
    const canDrain = (kind: PlaceKind): boolean =>
      levelAllows(replica.state.featureLevel, `whole-${kind}-drain`) && this.#operatesAll(caller);
    return {
      services,
      instances,
      truncated,
      hostDrain: drainOf('host', host),
      canDrainHost: canDrain('host'),
      zoneDrain: drainOf('zone', zone),
      canDrainZone: canDrain('zone'),
    };
  }

  /** The services with a registered or a missing instance, by name. */
  *#services(): Generator<ServiceName, void, undefined> {
    const state = (): Replica['state'] => this.#options.replica.state;
    const withMissing = servicesWithMissing(state().table(missingTableName), Infinity).sort(byName).reverse();
    for (const service of walkServices(state, pageMax)) {
      for (let next = withMissing.at(-1); next && byName(next, service) <= 0; next = withMissing.at(-1)) {
        withMissing.pop();
        if (byName(next, service) < 0) yield next;
      }
      yield service;
    }
    yield* withMissing.reverse();
  }

  /** Visits the registered and then the missing instances of a service, if the caller may read it. */
  *#visit(
    caller: Caller,
    service: ServiceName,
    visit: (view: Uint8Array, missing?: MissingInstance) => void,
  ): Generator<void, void> {
    const { replica } = this.#options;
    yield;
    if (!this.#sees(caller, service)) return;
    for (const views of walkViews(() => replica.state, service, pageMax)) {
      // A page is valid only until the next change, so its steps are counted afterwards.
      for (const view of views) visit(view);
      for (const _ of views) yield;
    }
    for (const missing of Array.from(missingOf(replica.state.table(missingTableName), service))) {
      const view = missingViewOf(replica.state, missing.name);
      if (view !== undefined) visit(view, missing);
      yield;
    }
  }

  #encoded(caller: Caller, drain: ServiceDrain): Uint8Array {
    const { access, replica } = this.#options;
    const sees = (target: string): boolean => access.sees(caller, target);
    return encodeDrain(withExemptions(replica.state.table(drainTableName), drain, sees));
  }

  /** Other callers learn only of hosts and zones with a service that they may read. */
  #seesAllPlaces(caller: Caller): boolean {
    return this.#operatesAll(caller) || this.#options.access.sees(caller, '*');
  }

  #operatesAll(caller: Caller): boolean {
    const { access } = this.#options;
    return access.enforcement !== 'on' || access.may(caller, 'operate', '*');
  }

  #sees(caller: Caller, service: ServiceName): boolean {
    return this.#options.access.sees(caller, serviceTarget(service));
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
      access.check(method, caller);
      return { header: readHeader(replica, freshness.consistency), ...(await read()) };
    });
  }
}

function emptyHost(host: string, zone: string): HostTally {
  return { host, zone, services: 0, missing: 0, drain: undefined, lastService: undefined, ...emptyTally() };
}

function emptyZone(zone: string): ZoneTally {
  return { zone, hosts: 0, drain: undefined, ...emptyTally() };
}

function byName(a: ServiceName, b: ServiceName): number {
  const [first, second] = a.namespace === b.namespace ? [a.service, b.service] : [a.namespace, b.namespace];
  return first === second ? 0 : first < second ? -1 : 1;
}

/** Sorts in batches, since each container may be a host, and one sort of all would block the member. */
function* worstHosts(hosts: Iterable<HostTally>, limit: number): Generator<void, HostTally[]> {
  const order = (a: HostTally, b: HostTally): number =>
    b.failing - a.failing || b.drained - a.drained || Number(!a.drain) - Number(!b.drain) || (a.host < b.host ? -1 : 1);
  let worst: HostTally[] = [];
  for (const host of hosts) {
    if (worst.push(host) === 2 * limit) worst = worst.sort(order).slice(0, limit);
    yield;
  }
  return worst.sort(order).slice(0, limit);
}

/** The searchable fields of an encoded InstanceSpec in lowercase, one on each line. */
function searchTextOf(spec: Uint8Array): string {
  const lines: string[] = [];
  for (const reader = new WireReader(spec); reader.next();) {
    if (searchedFields.has(reader.field)) lines.push(reader.string());
    else if (reader.field === endpointsField) lines.push(socketText(reader.message()));
    else if (reader.field === metadataField) lines.push(pairText(reader.bytes(), '='));
    else if (reader.field === localityField) lines.push(pairText(reader.bytes(), '\n'));
    else reader.skip();
  }
  return lines.join('\n').toLowerCase();
}

function pairText(message: Uint8Array, separator: string): string {
  return `${stringIn(message, 1)}${separator}${stringIn(message, 2)}`;
}

function socketText(endpoint: WireReader): string {
  let [address, port] = ['', 0];
  while (endpoint.next()) {
    if (endpoint.field === 3) address = endpoint.string();
    else if (endpoint.field === 4) port = endpoint.uint();
    else endpoint.skip();
  }
  return `${address.includes(':') ? `[${address}]` : address}:${port}`;
}
