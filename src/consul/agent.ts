import { isLoopback } from '../base/loopback.ts';
import { type Answer, type Area, type Asked, need, MadeText } from './asked.ts';
import { fieldsOf } from './body.ts';
import { checkedStatus, definedCheck } from './check-definition.ts';
import { filterFor } from './filter.ts';
import type { Members } from './members.ts';
import { BadRequest, type Parameters } from './parameters.ts';
import { type AgentCaller, type Registrations, Unknown } from './registrations.ts';
import type { ServiceReads } from './service-reads.ts';
import { type Check, isOfService, sample, type Service, type ServiceEntry } from './shapes.ts';
import type { Status, WrittenNode } from './written.ts';

export interface AgentParts {
  readonly members: Members;
  readonly registrations: Registrations;
  readonly services: ServiceReads;
}

const bodyBytesMax = 512 * 1024;
const wordStatuses: ReadonlyMap<string, Status> = new Map([
  ['pass', 'passing'],
  ['warn', 'warning'],
  ['fail', 'critical'],
]);
const worst = ['passing', 'warning', 'critical'] as const;
/** What load balancers read. */
const statusCodes = { passing: 200, warning: 429, critical: 503 } as const;

/**
 * The calls of a program to the agent on its machine: `agent/`. There are no agents here. A caller on the machine of a
 * member counts as one on the node of that member, any other as one on a node with the name of its address.
 */
export class Agent implements Area {
  readonly #parts: AgentParts;

  constructor(parts: AgentParts) {
    this.#parts = parts;
  }

  async answer(asked: Asked, path: string): Promise<Answer | undefined> {
    const { members } = this.#parts;
    const [area = '', kind = '', ...rest] = path.split('/');
    const id = rest.join('/');
    if (path === 'self') return this.#read(asked, () => members.self(asked));
    if (path === 'members') return this.#read(asked, () => members.agents(asked));
    if (path === 'services') return this.#services(asked);
    if (path === 'checks') return this.#checks(asked);
    if (path === 'service/register') return this.#register(asked);
    if (path === 'check/register') return this.#registerCheck(asked);
    if (area === 'health' && kind === 'service') return this.#health(asked, rest);
    if (path === 'maintenance') return this.#maintainNode(asked);
    if (area === 'service' && kind !== '') {
      const changed = id === '' ? undefined : await this.#changeService(asked, kind, id);
      return changed ?? this.#read(asked, () => this.#one(asked, path.slice('service/'.length)));
    }
    if (area === 'check' && id !== '') return this.#changeCheck(asked, kind, id);
    return undefined;
  }

  async #read(asked: Asked, read: () => unknown): Promise<Answer> {
    need('GET', asked);
    return { body: await read() };
  }

  async #services(asked: Asked): Promise<Answer> {
    const filter = filterFor(asked.parameters, serviceOf(sample));
    const services = (await this.#own(asked)).filter(isOfService).map(serviceOf).filter(filter);
    return this.#read(asked, () => Object.fromEntries(services.map((each) => [each.ID, each])));
  }

  async #checks(asked: Asked): Promise<Answer> {
    const filter = filterFor(asked.parameters, sample.Checks[0]);
    const checks = (await this.#own(asked)).flatMap(({ Checks: all }) => all).filter(filter);
    // That of the machine is no check of its agent.
    const own = checks.filter(({ CheckID: id }) => id !== 'serfHealth');
    return this.#read(asked, () => Object.fromEntries(own.map((each) => [each.CheckID, each])));
  }

  async #one(asked: Asked, id: string): Promise<object> {
    const { registrations, services } = this.#parts;
    const { name } = await registrations.withId(id, this.#agentOf(asked));
    const [entry] = services.own([name], asked.caller);
    if (entry === undefined) throw new Unknown(`Unknown service ID ${JSON.stringify(id)}`);
    return serviceOf(entry);
  }

  async #register(asked: Asked): Promise<Answer> {
    need('PUT', asked);
    const fields = await fieldsOf(asked.request, bodyBytesMax);
    const by = this.#agentOf(asked);
    const replacesChecks = asked.parameters.flag('replace-existing-checks');
    const definition = { fields, namespace: asked.namespace, node: by.own, isOfAgent: true, replacesChecks };
    await this.#parts.registrations.register(definition, by);
    return { body: undefined };
  }

  async #registerCheck(asked: Asked): Promise<Answer> {
    need('PUT', asked);
    const { registrations, services } = this.#parts;
    const fields = await fieldsOf(asked.request, bodyBytesMax);
    const serviceId = fields.text('ServiceID');
    if (fields.text('Name') === '') throw new BadRequest('Missing check name');
    const by = this.#agentOf(asked);
    const name =
      serviceId === ''
        ? await registrations.registerNode(by.own, by)
        : (await registrations.withId(serviceId, by)).name;
    const [entry] = services.own([name], asked.caller);
    if (entry === undefined) throw new Unknown(`Unknown service ID ${JSON.stringify(serviceId)}`);
    const { Address: address, ID: id, Port: port, Service: service } = entry.Service;
    const check = definedCheck(fields, { id, name: service, address: address || entry.Node.Address, port }, '');
    if (check.written.type === '') throw new BadRequest('Invalid check: TTL must be > 0 or Interval must be > 0');
    await registrations.change(name, asked.caller, ({ checks, written }) => ({
      written,
      checks: [...checks.filter((each) => each.written.id !== check.written.id), check],
    }));
    return { body: undefined };
  }

  async #changeService(asked: Asked, kind: string, id: string): Promise<Answer | undefined> {
    const { registrations } = this.#parts;
    const { parameters } = asked;
    if (kind === 'deregister') {
      need('PUT', asked);
      await registrations.deregister(id, this.#agentOf(asked));
      return { body: undefined };
    }
    if (kind !== 'maintenance') return undefined;
    need('PUT', asked);
    await registrations.setMaintenance(id, maintenanceIn(parameters), this.#agentOf(asked));
    return { body: undefined };
  }

  async #maintainNode(asked: Asked): Promise<Answer> {
    need('PUT', asked);
    const by = this.#agentOf(asked);
    await this.#parts.registrations.setNodeMaintenance(by.own, maintenanceIn(asked.parameters), by);
    return { body: undefined };
  }

  async #changeCheck(asked: Asked, kind: string, id: string): Promise<Answer | undefined> {
    const { registrations } = this.#parts;
    const status = wordStatuses.get(kind);
    if (status === undefined && kind !== 'update' && kind !== 'deregister') return undefined;
    need('PUT', asked);
    const by = this.#agentOf(asked);
    if (kind === 'deregister') {
      const { name } = await registrations.withCheck(id, by);
      await registrations.change(name, asked.caller, ({ checks, written }) => ({
        written,
        checks: checks.filter((each) => each.written.id !== id),
      }));
    } else if (status === undefined) {
      const fields = await fieldsOf(asked.request, bodyBytesMax);
      await registrations.setStatus(id, checkedStatus(fields.text('Status')), fields.text('Output'), by);
    } else {
      await registrations.setStatus(id, status, asked.parameters.text('note'), by);
    }
    return { body: undefined };
  }

  /** The worst status of a service on this node, as a status of HTTP. */
  async #health(asked: Asked, [kind, ...rest]: readonly string[]): Promise<Answer | undefined> {
    const name = rest.join('/');
    if ((kind !== 'id' && kind !== 'name') || name === '') return undefined;
    need('GET', asked);
    const found = (await this.#own(asked)).filter(
      ({ Service: service }) => name === (kind === 'id' ? service.ID : service.Service),
    );
    const seen = found.map((entry) => ({
      AggregatedStatus: worstOf(entry.Checks),
      ...entry,
      Service: serviceOf(entry),
    }));
    const all = worst.findLast((status) => seen.some((each) => each.AggregatedStatus === status));
    const isText = asked.parameters.text('format') === 'text';
    if (all === undefined) throw new Unknown(`Unknown service ${JSON.stringify(name)}`);
    return { status: statusCodes[all], body: isText ? new MadeText(all, false) : kind === 'id' ? seen[0] : seen };
  }

  async #own(asked: Asked): Promise<readonly ServiceEntry[]> {
    const { registrations, services } = this.#parts;
    const by = this.#agentOf(asked);
    await registrations.registered.whole(by.signal);
    const own = registrations.registered.onNode(asked.namespace, by.node);
    return services.own(
      own.map(({ name }) => name),
      asked.caller,
    );
  }

  #agentOf({ caller, namespace, request, signal }: Asked): AgentCaller & { readonly own: WrittenNode } {
    const address = (request.socket.remoteAddress ?? '').replace(/^::ffff:(?=\d)/, '');
    const member = isLoopback(address) || address === '' ? this.#parts.members.own() : undefined;
    const own = member === undefined ? { name: address, address } : { name: member.Node, address: member.Address };
    return { caller, namespace, node: own.name, address, own, signal };
  }
}

type AgentService = Omit<Service, 'CreateIndex' | 'ModifyIndex' | 'TaggedAddresses'> & { readonly Datacenter: string };

/** As an agent shows it, which knows nothing of indexes. */
function serviceOf({ Node: node, Service: service }: ServiceEntry): AgentService {
  const { CreateIndex: _, ModifyIndex: __, TaggedAddresses: tagged, ...shown } = service;
  const isTagged = Object.keys(tagged).length > 0;
  return { ...shown, ...(isTagged ? { TaggedAddresses: tagged } : {}), Datacenter: node.Datacenter };
}

/** Why something goes into maintenance. Undefined: it comes back. */
function maintenanceIn(parameters: Parameters): string | undefined {
  if (!parameters.has('enable')) throw new BadRequest('Missing value for enable');
  const reason = parameters.text('reason') || 'Maintenance mode is on: nobody gave a reason';
  return parameters.flag('enable') ? reason : undefined;
}

function worstOf(checks: readonly Check[]): Status {
  return worst.findLast((status) => checks.some((check) => check.Status === status)) ?? 'passing';
}
