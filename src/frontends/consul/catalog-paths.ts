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

  async answer(asked: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    if (path === 'register') return this.#parts.writes.register(asked);
    if (path === 'deregister') return this.#parts.writes.deregister(asked);
    const [kind = '', ...rest] = path.split('/');
    const name = rest.join('/');
    const read = this.#readOf(name === '' ? kind : `${kind}/`);
    if (name === '' && this.#readOf(`${kind}/`) !== undefined) throw missingName(kind);
    if (read === undefined) return undefined;
    requireMethod('GET', asked);
    return read(asked, name);
  }

  /** Checks of a node, and of the services on it. */
  async checksOnNode(asked: ConsulRequest, name: string): Promise<ConsulResponse> {
    const index = await this.#parts.lists.untilChanged(asked);
    const filter = filterFor(asked.parameters, sample.Checks[0]);
    // Each service repeats the checks of its node.
    const isNew = firstOccurrence();
    const body = LazyJson.array(this.#entriesOn(asked, name), ({ Checks: checks }) =>
      checks.filter((check) => isNew(`${check.ServiceName} ${check.CheckID}`) && filter(check)),
    );
    return { index, body };
  }

  /** Rollcall has no service mesh. */
  async none(asked: ConsulRequest): Promise<ConsulResponse> {
    return { index: await this.#parts.lists.untilChanged(asked), body: [] };
  }

  #readOf(kind: string): ((asked: ConsulRequest, name: string) => Promise<ConsulResponse>) | undefined {
    const { lists, services } = this.#parts;
    switch (kind) {
      case 'datacenters':
        return async () => ({ body: services.datacenters() });
      case 'services':
        return (asked) => lists.services(asked);
      case 'service/':
        return (asked, name) => services.instances(asked, name, catalogOf);
      case 'connect/':
        return (asked) => this.none(asked);
      case 'nodes':
        return (asked) => lists.nodes(asked);
      case 'node/':
        return (asked, name) => this.#node(asked, name, 'object');
      case 'node-services/':
        return (asked, name) => this.#node(asked, name, 'array');
      default:
        return undefined;
    }
  }

  async #node(asked: ConsulRequest, name: string, shape: 'object' | 'array'): Promise<ConsulResponse> {
    const index = await this.#parts.lists.untilChanged(asked);
    const [first] = this.#entriesOn(asked, name);
    if (first === undefined) return { index, body: shape === 'object' ? null : { Node: null, Services: null } };
    const filter = filterFor(asked.parameters, sample.Service);
    const shown = (entry: ServiceEntry): Service[] => (isOfService(entry) ? [entry.Service].filter(filter) : []);
    const entries = this.#entriesOn(asked, name);
    const services =
      shape === 'array'
        ? LazyJson.array(entries, shown)
        : LazyJson.object(entries, (entry) => shown(entry).map((service) => [service.ID, service]));
    return { index, body: LazyJson.object([{ Node: first.Node, Services: services }], Object.entries) };
  }

  /** The node itself comes first, if it has a record. */
  #entriesOn(asked: ConsulRequest, given: string): Iterable<ServiceEntry> {
    const { members, registered, services } = this.#parts;
    const isExact = registered.onNode(asked.namespace, given).length > 0;
    const node = isExact ? given : (registered.nodeNamed(asked.namespace, given)?.name ?? given);
    const names = registered.onNode(asked.namespace, node).map(({ name }) => name);
    const records = names.filter(({ service }) => service === nodeService);
    const others = names.filter(({ service }) => service !== nodeService);
    const ofMember = members.entries(asked).filter((entry) => entry.Node.Node === node);
    return chained(services.own(records, asked.caller), ofMember, services.own(others, asked.caller));
  }
}
