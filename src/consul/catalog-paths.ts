import { type Answer, type Area, type Asked, checkDatacenter, need } from './asked.ts';
import { type Fields, fieldsOf } from './body.ts';
import { definedCheck } from './check-definition.ts';
import { filterFor } from './filter.ts';
import type { Members } from './members.ts';
import { BadRequest } from './parameters.ts';
import type { Registered } from './registered.ts';
import type { Registrations } from './registrations.ts';
import { nodeTest, type ServiceReads } from './service-reads.ts';
import { catalogOf, isOfService, type Node, sample, type Service, type ServiceEntry } from './shapes.ts';
import type { Waiting } from './waiting.ts';
import { nodeService, type WrittenNode } from './written.ts';

export interface CatalogParts {
  readonly members: Members;
  readonly registrations: Registrations;
  readonly services: ServiceReads;
  readonly waiting: Waiting;
}

const bodyBytesMax = 512 * 1024;

/** All nodes with their services: `catalog/`. */
export class CatalogPaths implements Area {
  readonly #parts: CatalogParts;

  constructor(parts: CatalogParts) {
    this.#parts = parts;
  }

  async answer(asked: Asked, path: string): Promise<Answer | undefined> {
    if (path === 'register') return this.#register(asked);
    if (path === 'deregister') return this.#deregister(asked);
    const [kind = '', ...rest] = path.split('/');
    const name = rest.join('/');
    const read = this.#readOf(name === '' ? kind : `${kind}/`);
    if (read === undefined) return undefined;
    need('GET', asked);
    return read(asked, name);
  }

  /** Checks of a node, and of the services on it. */
  async checksOnNode(asked: Asked, name: string): Promise<Answer> {
    const index = await this.#untilChanged(asked);
    const filter = filterFor(asked.parameters, sample.Checks[0]);
    const all = (await this.#entriesOn(asked, name)).flatMap(({ Checks: checks }) => checks);
    // Each service brings the check of its machine.
    return { index, body: [...new Map(all.map((check) => [check.CheckID, check])).values()].filter(filter) };
  }

  /** Rollcall has no service mesh. */
  async none(asked: Asked): Promise<Answer> {
    return { index: await this.#untilChanged(asked), body: [] };
  }

  #readOf(kind: string): ((asked: Asked, name: string) => Promise<Answer>) | undefined {
    const { services } = this.#parts;
    switch (kind) {
      case 'datacenters':
        return async () => ({ body: services.datacenters() });
      case 'services':
        return (asked) => services.services(asked);
      case 'service/':
        return (asked, name) => services.instances(asked, name, catalogOf);
      case 'connect/':
        return (asked) => this.none(asked);
      case 'nodes':
        return async (asked) => ({ index: await this.#untilChanged(asked), body: await this.#nodes(asked) });
      case 'node/':
        return (asked, name) =>
          this.#node(asked, name, (all) => Object.fromEntries(all.map((one) => [one.ID, one])), null);
      case 'node-services/':
        return (asked, name) => this.#node(asked, name, (all) => all, { Node: null, Services: null });
      default:
        return undefined;
    }
  }

  async #node(
    asked: Asked,
    name: string,
    shownAs: (services: readonly Service[]) => unknown,
    absent: unknown,
  ): Promise<Answer> {
    const index = await this.#untilChanged(asked);
    const entries = await this.#entriesOn(asked, name);
    const [first] = entries;
    if (first === undefined) return { index, body: absent };
    const services = entries.filter(isOfService).map(({ Service: service }) => service);
    const filter = filterFor(asked.parameters, sample.Service);
    return { index, body: { Node: first.Node, Services: shownAs(services.filter(filter)) } };
  }

  /** The members, and every node that a client of Consul has named. */
  async #nodes(asked: Asked): Promise<readonly Node[]> {
    const { members, registrations, services } = this.#parts;
    await registrations.registered.whole(asked.signal);
    const firsts = registrations.registered.nodes(asked.namespace).map(({ name }) => name);
    const named = services.own(firsts, asked.caller).map(({ Node: node }) => node);
    const nodes = new Map([...named, ...members.nodes(asked)].map((node) => [node.Node, node]));
    const hasMeta = nodeTest(asked.parameters);
    const filter = filterFor(asked.parameters, sample.Node);
    return [...nodes.values()]
      .filter(hasMeta)
      .filter(filter)
      .sort((a, b) => (a.Node < b.Node ? -1 : 1));
  }

  /** The node itself first, if it has a record of its own. */
  async #entriesOn(asked: Asked, node: string): Promise<readonly ServiceEntry[]> {
    const { members, registrations, services } = this.#parts;
    await registrations.registered.whole(asked.signal);
    const registered = registrations.registered.onNode(asked.namespace, node).map(({ name }) => name);
    const own = members.entries(asked).filter((entry) => entry.Node.Node === node);
    const found = [...own, ...services.own(registered, asked.caller)];
    return [...found.filter((entry) => !isOfService(entry)), ...found.filter(isOfService)];
  }

  #untilChanged(asked: Asked): Promise<number> {
    return this.#parts.waiting.until(asked, this.#parts.services.allServices(asked));
  }

  async #register(asked: Asked): Promise<Answer> {
    need('PUT', asked);
    const { registrations } = this.#parts;
    const fields = await this.#fieldsOf(asked);
    await registrations.caughtUp(asked.signal);
    const own = this.#nodeIn(fields, asked);
    const { namespace } = asked;
    const common = {
      namespace,
      node: { name: own.name, address: own.address },
      isOfAgent: false,
      replacesChecks: false,
    };
    const single = fields.part('Check');
    const checks = [...(single === undefined ? [] : [single]), ...fields.parts('Checks')];
    const service = fields.part('Service');
    if (service !== undefined) await registrations.register({ ...common, fields: service }, asked);
    const isRecorded = registrations.registered
      .onNode(namespace, own.name)
      .some(({ name }) => name.service === nodeService);
    const needsRecord = !isRecorded && checks.some((check) => check.text('ServiceID') === '');
    if (!fields.flag('SkipNodeUpdate') || needsRecord) await registrations.registerNode(own, asked);
    if (checks.length > 0) await registrations.caughtUp(asked.signal);
    for (const check of checks) {
      const found = this.#onNode(asked, own.name, check.text('ServiceID') || own.name);
      if (found === undefined) throw new BadRequest(`Invalid check: no service ${check.text('ServiceID')} on the node`);
      const at = { id: found.id, name: found.name.service, address: found.address, port: 0 };
      const defined = definedCheck(check, at, '');
      await registrations.change(found.name, asked.caller, ({ checks: all, written }) => ({
        written,
        checks: [...all.filter((each) => each.written.id !== defined.written.id), defined],
      }));
    }
    return { body: true };
  }

  async #deregister(asked: Asked): Promise<Answer> {
    need('PUT', asked);
    const { registrations } = this.#parts;
    const fields = await this.#fieldsOf(asked);
    const node = fields.text('Node');
    if (node === '') throw new BadRequest('Must provide node');
    await registrations.caughtUp(asked.signal);
    const [serviceId, checkId] = [fields.text('ServiceID'), fields.text('CheckID')];
    for (const { checkIds, id, name } of registrations.registered.onNode(asked.namespace, node)) {
      if (serviceId === '' && checkId !== '') {
        if (!checkIds.includes(checkId)) continue;
        await registrations.change(name, asked.caller, ({ checks, written }) => ({
          written,
          checks: checks.filter((each) => each.written.id !== checkId),
        }));
      } else if (serviceId === '' || serviceId === id) {
        await registrations.remove(name, asked.caller);
      }
    }
    return { body: true };
  }

  async #fieldsOf({ datacenter, request }: Asked): Promise<Fields> {
    const fields = await fieldsOf(request, bodyBytesMax);
    checkDatacenter(fields.text('Datacenter'), datacenter);
    return fields;
  }

  /** Those who leave the node as it is may name no more of it. */
  #nodeIn(fields: Fields, asked: Asked): WrittenNode {
    const { members, registrations } = this.#parts;
    const name = fields.text('Node');
    const address = fields.text('Address');
    if (name === '') throw new BadRequest('Must provide node');
    if (fields.flag('SkipNodeUpdate')) {
      const member = members.nodes(asked).find(({ Node: node }) => node === name);
      const known = member?.Address ?? registrations.registered.recordOf(asked.namespace, name)?.address;
      const own = known || address || (fields.part('Service')?.text('Address') ?? '');
      if (own !== '') return { name, address: own };
    }
    if (address === '') throw new BadRequest('Must provide address');
    const [id, meta, tagged] = [fields.text('ID'), fields.pairs('NodeMeta'), fields.pairs('TaggedAddresses')];
    return {
      name,
      address,
      ...(id === '' ? {} : { id }),
      ...(Object.keys(meta).length === 0 ? {} : { meta }),
      ...(Object.keys(tagged).length === 0 ? {} : { tagged }),
    };
  }

  #onNode(asked: Asked, node: string, id: string): Registered | undefined {
    return this.#parts.registrations.registered.onNode(asked.namespace, node).find((each) => each.id === id);
  }
}
