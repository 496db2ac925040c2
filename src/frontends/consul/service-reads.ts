import type { CallableSet } from '../../domain/routing/callable-set.ts';
import type { Candidate } from '../../registry/routing/candidate.ts';
import { serviceTarget } from '../../registry/auth/permissions.ts';
import type { ClusterView } from '../../registry/routing/cluster-view.ts';
import { checkService } from '../../domain/limits/field-checks.ts';
import type { ServiceCounts } from '../../registry/api/registry/service-counts.ts';
import type { SetQuery } from '../../registry/routing/service-sets.ts';
import type { NoteLookup } from '../../registry/api/traffic/recent-callers.ts';
import type { ServiceView } from '../../registry/routing/service-view.ts';
import type { Caller } from '../../registry/api/types.ts';
import type { Access } from '../../registry/auth/access.ts';
import { isImported } from '../../domain/instances/copy-marks.ts';
import type { Clock } from '../../base/clock.ts';
import { untilCalled } from '../../base/until-called.ts';
import { matchAll } from '../../core/filter/compile-filter.ts';
import { rollcall } from '../../gen/rollcall.js';
import type { Replica } from '../../core/replica/types.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import { walkViews } from '../../core/state-machine/walk-state.ts';
import type { ConsulResponse, ConsulRequest } from './request.ts';
import type { Subject } from './blocking.ts';
import { filterFor } from './filter.ts';
import { chained, LazyJson, mapped } from './responses/lazy-json.ts';
import type { Members } from './members.ts';
import type { Parameters } from './parameters.ts';
import { type ListedInstance, passingEntries } from './passing.ts';
import type { RegisteredInstances } from './registrations/registered.ts';
import { remoteEntries } from './remote-reads.ts';
import { SharedResponses } from './responses/shared-responses.ts';
import { entryOf, type Node, sample, type ServiceEntry, type Site } from './shapes.ts';
import type { BlockingQueries } from './blocking-queries.ts';
import { type Instance, consulFieldsOf } from './registrations/consul-fields.ts';
import { missingViewOf } from '../../registry/routing/missing-view.ts';

export interface ServiceReadsOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly clusters: ClusterView;
  readonly counts: Pick<ServiceCounts, 'follow'>;
  readonly datacenter: string;
  readonly members: Members;
  /** The caller's node. */
  readonly nodeOf: (request: ConsulRequest) => string;
  /** Default: callers are not recorded. */
  readonly noteLookup?: NoteLookup;
  readonly registered: RegisteredInstances;
  readonly replica: Replica;
  readonly view: ServiceView;
}

const pageSize = 100;

/** Services, their instances and their checks, as `catalog/` and `health/` show them. */
export class ServiceReads {
  readonly #options: ServiceReadsOptions;
  readonly #waiting: BlockingQueries;
  readonly #site: Site;
  readonly #shared: SharedResponses;

  constructor(options: ServiceReadsOptions, waiting: BlockingQueries) {
    this.#options = options;
    this.#waiting = waiting;
    const { clock, datacenter } = options;
    this.#site = { datacenter, at: (revision) => waiting.at(revision) };
    this.#shared = new SharedResponses(clock);
  }

  /** This cluster comes first. */
  datacenters(): string[] {
    const { clusters } = this.#options;
    return [clusters.name, ...clusters.reports().map(({ name }) => name)];
  }

  /** @param shownAs Renders one instance. Returned lists are concatenated. */
  async instances(
    request: ConsulRequest,
    service: string,
    shownAs: (entry: ServiceEntry) => object,
  ): Promise<ConsulResponse> {
    const { members, registered, view } = this.#options;
    const { caller, namespace, parameters } = request;
    const passing = parameters.flag('passing');
    const tags = parameters.all('tag').map((tag) => tag.toLowerCase());
    const isOnNode = nodeTest(parameters);
    const filter = filterFor(parameters, [shownAs(sample)].flat()[0]);
    const query = allOf(namespace, service.toLowerCase());
    const isWanted = (entry: ServiceEntry): boolean => {
      // An instance with a warning is callable, but not passing.
      if (passing && !entry.Checks.every(({ Status: status }) => status === 'passing')) return false;
      const own = tags.length === 0 ? [] : entry.Service.Tags.map((tag) => tag.toLowerCase());
      return tags.every((tag) => own.includes(tag)) && isOnNode(entry.Node);
    };
    const render = (entry: ServiceEntry | undefined): readonly object[] =>
      entry !== undefined && isWanted(entry) ? [shownAs(entry)].flat().filter(filter) : [];
    const isFiltered = tags.length > 0 || parameters.has('node-meta') || parameters.text('filter') !== '';
    const select = (
      set: CallableSet<Candidate>,
      list: () => Iterable<ListedInstance>,
    ): Iterable<ServiceEntry | undefined> =>
      passing
        ? passingEntries(set, list, isFiltered ? (entry) => render(entry).length > 0 : undefined)
        : entriesOf(list());
    if (request.datacenter !== this.#options.datacenter) {
      checkService('service', query.service);
      const { index, list, set } = await remoteEntries(this.#options.clusters, this.#waiting, request, query.service);
      return { index, body: LazyJson.array(select(set, list), render) };
    }
    const index = await this.#waiting.until(request, {
      authorize: () => {
        this.#options.access.check('Resolve', caller, () => [serviceTarget(query)]);
        if (!parameters.path.startsWith('health/checks/')) this.#options.noteLookup?.('consul', query, caller);
      },
      revision: () => view.read(query).revision,
      changed: (_, signal) => untilCalled<void>((listener) => view.follow(query, listener), signal),
    });
    // Rollcall has no peering.
    if (parameters.text('peer') !== '') return { index, body: [] };
    await registered.whole(request.signal);
    const own = query.service === 'consul' ? members.entries(request) : [];
    const { set } = view.read(query);
    // A tag or filter may name a role, which a missing instance may have lost.
    const missing = passing && set.degraded && !isFiltered ? set.instances.filter((each) => each.missing) : [];
    const near = this.nearNode(request);
    const list = (): Iterable<ListedInstance> =>
      chained(this.#list(query, passing ? set.failedOpen : undefined), this.#listMissing(query, missing));
    const entries = nearestFirst(near, () => chained(own, select(set, list)));
    const body = LazyJson.array(entries, render);
    if (own.length > 0 || parameters.has('pretty')) return { index, body };
    // The view of a service does not cover the records of its nodes.
    const key = `${registered.recordChanges} ${namespace} ${parameters.cacheKey} ${near}`;
    return { index, body: this.#shared.of(key, view.read(query), request.work, (work) => body.chunks(work, false)) };
  }

  /** The node that `?near` names, or ''. */
  nearNode(request: ConsulRequest): string {
    const name = request.parameters.text('near');
    return name === '_agent' ? this.#options.nodeOf(request) : name;
  }

  authorizeList(caller: Caller): void {
    this.#options.access.check('ListServices', caller);
  }

  /** The named instances with the true status of their checks, without fail-open. */
  *own(names: readonly InstanceName[], caller: Caller): Generator<ServiceEntry, void, undefined> {
    const { access, replica } = this.#options;
    this.authorizeList(caller);
    for (const { id, namespace, service } of names) {
      const view = replica.state.view(namespace, service, id);
      if (view === undefined || !access.sees(caller, `${namespace}/${service}`)) continue;
      yield this.entryOf(rollcall.v1.InstanceView.decode(view), false);
    }
  }

  /** A subject that changes with any instance of the namespace. */
  allServices({ caller, namespace }: ConsulRequest): Subject {
    const { counts, replica } = this.#options;
    return {
      authorize: () => this.authorizeList(caller),
      revision: (since) => {
        const { state } = replica;
        const { revision } = state.position;
        if (since === undefined || since < state.historyFloor) return revision;
        return isNone(state.changes(namespace, '', since, revision)) ? since : revision;
      },
      changed: (_, signal) => untilCalled((listener) => counts.follow(() => listener(undefined)), signal),
    };
  }

  /** @param failedOpen The ids of the instances whose failing checks read as passing. Default: none. */
  *#list(query: SetQuery, failedOpen?: ReadonlySet<string>): Generator<ListedInstance, void, undefined> {
    for (const views of walkViews(() => this.#options.replica.state, query, pageSize)) {
      for (const each of views) {
        const instance = rollcall.v1.InstanceView.decode(each);
        const id = instance.spec?.id ?? '';
        yield { id, entry: this.entryOf(instance, failedOpen?.has(id) === true) };
      }
    }
  }

  *#listMissing({ namespace, service }: SetQuery, missing: readonly Candidate[]): Generator<ListedInstance> {
    for (const id of missing.map((each) => each.id).sort()) {
      const view = missingViewOf(this.#options.replica.state, { namespace, service, id });
      if (view !== undefined) yield { id, entry: this.entryOf(rollcall.v1.InstanceView.decode(view), true) };
    }
  }

  /** A node's record applies to all its services. */
  entryOf(instance: Instance, isOffered: boolean): ServiceEntry {
    const written = consulFieldsOf(instance);
    if (isImported(instance.spec?.metadata)) return entryOf(instance, isOffered, this.#site, written);
    const namespace = instance.spec?.namespace || 'default';
    const record = written && this.#options.registered.recordEntry(namespace, written.node.name)?.recordFields;
    return entryOf(instance, isOffered, this.#site, written, record);
  }
}

/** The predicate of `?node-meta=KEY:VALUE`, which may be repeated. */
export function nodeTest(parameters: Parameters): (node: Pick<Node, 'Meta'>) => boolean {
  const wanted = parameters.all('node-meta').map((pair) => pair.split(':'));
  return ({ Meta: meta }) => wanted.every(([key = '', ...value]) => meta[key] === value.join(':'));
}

function entriesOf(listed: Iterable<ListedInstance>): Iterable<ServiceEntry> {
  return mapped(listed, ({ entry }) => entry);
}

function allOf(namespace: string, service: string): SetQuery {
  return { namespace, service, endpoint: '', protocol: '', maybePortless: true, matcher: matchAll };
}

function isNone(changes: Iterable<unknown>): boolean {
  for (const _ of changes) return false;
  return true;
}

/**
 * The order of `?near`. Members measure no distances, so only the node's own entries move to the front. Yields
 * undefined where the reader may pause.
 *
 * @param node Empty keeps the order.
 * @param list Runs twice, so that no list is held in memory.
 */
function* nearestFirst(
  node: string,
  list: () => Iterable<ServiceEntry | undefined>,
): Generator<ServiceEntry | undefined, void, undefined> {
  if (node === '') {
    yield* list();
    return;
  }
  for (const isNear of [true, false]) {
    for (const entry of list()) yield (entry?.Node.Node === node) === isNear ? entry : undefined;
  }
}
