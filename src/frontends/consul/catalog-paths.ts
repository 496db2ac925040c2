import { nodeService } from '../../domain/instances/placed-id.ts';
import { type ConsulResponse, type PathHandler, type ConsulRequest, missingName, requireMethod } from './request.ts';
import type { CatalogWrites } from './registrations/catalog-writes.ts';
import { filterFor } from './filter.ts';
import { chained, firstOccurrence, LazyJson } from './responses/lazy-json.ts';
import type { Members } from './members.ts';
import type { RegisteredInstances } from './registrations/registered.ts';
import type { ServiceReads } from './service-reads.ts';
import { catalogOf, isOfService, sample, type Service, type ServiceEntry } from './shapes.ts';
import type { NamespaceLists } from './lists/namespace-lists.ts';

export interface CatalogParts {
  readonly lists: NamespaceLists;
  readonly members: Members;
  readonly registered: RegisteredInstances;
  readonly services: ServiceReads;
  readonly writes: CatalogWrites;
}

/** Serves `catalog/`. */
export class CatalogPaths implements PathHandler {
  readonly #parts: CatalogParts;

  constructor(parts: CatalogParts) {
    this.#parts = parts;
  }

  async respond(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    if (path === 'register') return this.#parts.writes.register(request);
    if (path === 'deregister') return this.#parts.writes.deregister(request);
    const [kind = '', ...rest] = path.split('/');
    const name = rest.join('/');
    const read = this.#readOf(name === '' ? kind : `${kind}/`);
    if (name === '' && this.#readOf(`${kind}/`) !== undefined) throw missingName(kind);
    if (read === undefined) return undefined;
    requireMethod('GET', request);
    return read(request, name);
  }

  /** Checks of a node, and of the services on it. */
  async checksOnNode(request: ConsulRequest, name: string): Promise<ConsulResponse> {
    const index = await this.#parts.lists.untilChanged(request);
    const filter = filterFor(request.parameters, sample.Checks[0]);
    // Each service repeats the checks of its node.
    const isNew = firstOccurrence();
    const body = LazyJson.array(this.#entriesOn(request, name), ({ Checks: checks }) =>
      checks.filter((check) => isNew(`${check.ServiceName} ${check.CheckID}`) && filter(check)),
    );
    return { index, body };
  }

  /** Rollcall has no service mesh. */
  async none(request: ConsulRequest): Promise<ConsulResponse> {
    return { index: await this.#parts.lists.untilChanged(request), body: [] };
  }

  #readOf(kind: string): ((request: ConsulRequest, name: string) => Promise<ConsulResponse>) | undefined {
    const { lists, services } = this.#parts;
    switch (kind) {
      case 'datacenters':
        return async () => ({ body: services.datacenters() });
      case 'services':
        return (request) => lists.services(request);
      case 'service/':
        return (request, name) => services.instances(request, name, catalogOf);
      case 'connect/':
        return (request) => this.none(request);
      case 'nodes':
        return (request) => lists.nodes(request);
      case 'node/':
        return (request, name) => this.#node(request, name, 'object');
      case 'node-services/':
        return (request, name) => this.#node(request, name, 'array');
      default:
        return undefined;
    }
  }

  async #node(request: ConsulRequest, name: string, shape: 'object' | 'array'): Promise<ConsulResponse> {
    const index = await this.#parts.lists.untilChanged(request);
    const [first] = this.#entriesOn(request, name);
    if (first === undefined) return { index, body: shape === 'object' ? null : { Node: null, Services: null } };
    const filter = filterFor(request.parameters, sample.Service);
    const shown = (entry: ServiceEntry): Service[] => (isOfService(entry) ? [entry.Service].filter(filter) : []);
    const entries = this.#entriesOn(request, name);
    const services =
      shape === 'array'
        ? LazyJson.array(entries, shown)
        : LazyJson.object(entries, (entry) => shown(entry).map((service) => [service.ID, service]));
    return { index, body: LazyJson.object([{ Node: first.Node, Services: services }], Object.entries) };
  }

  /** The node itself comes first, if it has a record. */
  #entriesOn(request: ConsulRequest, given: string): Iterable<ServiceEntry> {
    const { members, registered, services } = this.#parts;
    const isExact = registered.onNode(request.namespace, given).length > 0;
    const node = isExact ? given : (registered.nodeNamed(request.namespace, given)?.name ?? given);
    const names = registered.onNode(request.namespace, node).map(({ name }) => name);
    const records = names.filter(({ service }) => service === nodeService);
    const others = names.filter(({ service }) => service !== nodeService);
    const ofMember = members.entries(request).filter((entry) => entry.Node.Node === node);
    return chained(services.own(records, request.caller), ofMember, services.own(others, request.caller));
  }
}
