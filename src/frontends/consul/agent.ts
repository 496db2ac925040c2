import { agentPaths } from './agent-protocol.ts';
import { agentDnsResponse, type ResolveDns } from './nodes/agent-dns.ts';
import { healthOf, healthStatusCodes, maintenanceReason, serviceOf } from './nodes/agent-shapes.ts';
import type { AgentSync } from './nodes/agent-sync.ts';
import { type AgentCaller, type CallerNodes, hasLiveAgent } from './nodes/caller-nodes.ts';
import {
  type ConsulRequest,
  type ConsulResponse,
  NotFound,
  type PathHandler,
  PlainText,
  requireMethod,
} from './request.ts';
import { fieldsOf } from './body.ts';
import { checkedStatus } from './registrations/check-definition.ts';
import { filterFor } from './filter.ts';
import { LazyJson } from './responses/lazy-json.ts';
import type { Members } from './members.ts';
import { BadRequest, type Parameters } from './parameters.ts';
import type { Registered, RegisteredInstances } from './registrations/registered.ts';
import type { Registrations } from './registrations/registrations.ts';
import type { ServiceReads } from './service-reads.ts';
import { isOfService, sample, type ServiceEntry, uuidOf, worstOf } from './shapes.ts';
import type { Status, StoredNode } from './registrations/consul-fields.ts';

export interface AgentParts {
  readonly members: Members;
  readonly nodes: CallerNodes;
  readonly sync: AgentSync;
  readonly resolveDns: ResolveDns | undefined;
  readonly registered: RegisteredInstances;
  readonly registrations: Registrations;
  readonly services: ServiceReads;
}

const bodyBytesMax = 512 * 1024;
const wordStatuses: ReadonlyMap<string, Status> = new Map([
  ['pass', 'passing'],
  ['warn', 'warning'],
  ['fail', 'critical'],
]);

const serfStatuses = { alive: 1, failed: 4 } as const;

/** Serves `agent/`, for the caller's node. */
export class Agent implements PathHandler {
  readonly #parts: AgentParts;

  constructor(parts: AgentParts) {
    this.#parts = parts;
  }

  async respond(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    const { members, registered, sync } = this.#parts;
    await registered.whole(request.signal);
    if (path === agentPaths.sync || path === agentPaths.dns) return this.#forAgent(request, path);
    if (path === agentPaths.permissions) return this.#read(request, () => sync.permissionsOf(this.#agentOf(request)));
    const [area = '', kind = '', ...rest] = path.split('/');
    const id = rest.join('/');
    if (path === 'self') return this.#read(request, () => selfOf(request, this.#agentOf(request), members, registered));
    if (path === 'members') return this.#read(request, () => serfMembersOf(request, members, registered));
    if (path === 'services') return this.#services(request);
    if (path === 'checks') return this.#checks(request);
    if (path === 'service/register') return this.#register(request);
    if (path === 'check/register') return this.#registerCheck(request);
    if (area === 'health' && kind === 'service') return this.#health(request, rest);
    if (path === 'maintenance') return this.#maintainNode(request);
    if (area === 'service' && kind !== '') {
      const changed = id === '' ? undefined : await this.#changeService(request, kind, id);
      return changed ?? this.#read(request, () => this.#one(request, path.slice('service/'.length)));
    }
    if (area === 'check' && id !== '') return this.#changeCheck(request, kind, id);
    return undefined;
  }

  async #forAgent(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    const { resolveDns, sync } = this.#parts;
    requireMethod('PUT', request);
    const by = this.#agentOf(request);
    if (path === agentPaths.sync) return { body: await sync.sync(request, by) };
    sync.authorize(by);
    return resolveDns && { body: await agentDnsResponse(request, by.address, resolveDns) };
  }

  async #read(request: ConsulRequest, read: () => unknown): Promise<ConsulResponse> {
    requireMethod('GET', request);
    return { body: await read() };
  }

  async #services(request: ConsulRequest): Promise<ConsulResponse> {
    const filter = filterFor(request.parameters, serviceOf(sample));
    const body = LazyJson.object(await this.#own(request), (entry) =>
      [entry]
        .filter(isOfService)
        .map(serviceOf)
        .filter(filter)
        .map((each) => [each.ID, each]),
    );
    return this.#read(request, () => body);
  }

  async #checks(request: ConsulRequest): Promise<ConsulResponse> {
    const filter = filterFor(request.parameters, sample.Checks[0]);
    // Consul's agents do not list the check of their own machine.
    const body = LazyJson.object(await this.#own(request), ({ Checks: checks }) =>
      checks.filter((each) => each.CheckID !== 'serfHealth' && filter(each)).map((each) => [each.CheckID, each]),
    );
    return this.#read(request, () => body);
  }

  async #one(request: ConsulRequest, id: string): Promise<object> {
    const { registrations, services } = this.#parts;
    services.authorizeList(request.caller);
    const name = await registrations.readable(id, this.#agentOf(request)).catch((error: unknown) => {
      if (error instanceof NotFound) return undefined;
      throw error;
    });
    const [entry] = name === undefined ? [] : services.own([name], request.caller);
    if (entry === undefined) throw new NotFound(`unknown service ID: ${id}`);
    return serviceOf(entry);
  }

  async #register(request: ConsulRequest): Promise<ConsulResponse> {
    requireMethod('PUT', request);
    const fields = await fieldsOf(request.request, bodyBytesMax);
    const replacesChecks = request.parameters.flag('replace-existing-checks');
    return { body: await this.#parts.registrations.register(fields, replacesChecks, this.#agentOf(request)) };
  }

  async #registerCheck(request: ConsulRequest): Promise<ConsulResponse> {
    requireMethod('PUT', request);
    const fields = await fieldsOf(request.request, bodyBytesMax);
    if (fields.text('Name') === '') throw new BadRequest('Missing check name');
    return { body: await this.#parts.registrations.registerCheck(fields, this.#agentOf(request)) };
  }

  async #changeService(request: ConsulRequest, kind: string, id: string): Promise<ConsulResponse | undefined> {
    const { registrations } = this.#parts;
    const { parameters } = request;
    if (kind === 'deregister') {
      requireMethod('PUT', request);
      return { body: await registrations.deregister(id, this.#agentOf(request)) };
    }
    if (kind !== 'maintenance') return undefined;
    requireMethod('PUT', request);
    return { body: await registrations.setMaintenance(id, maintenanceIn(parameters), this.#agentOf(request)) };
  }

  async #maintainNode(request: ConsulRequest): Promise<ConsulResponse> {
    requireMethod('PUT', request);
    await this.#parts.registrations.setNodeMaintenance(maintenanceIn(request.parameters), this.#agentOf(request));
    return { body: undefined };
  }

  async #changeCheck(request: ConsulRequest, kind: string, id: string): Promise<ConsulResponse | undefined> {
    const { registrations } = this.#parts;
    const status = wordStatuses.get(kind);
    if (status === undefined && kind !== 'update' && kind !== 'deregister') return undefined;
    requireMethod('PUT', request);
    const by = this.#agentOf(request);
    if (kind === 'deregister') return { body: await registrations.deregisterCheck(id, by) };
    if (status !== undefined)
      return { body: await registrations.setStatus(id, status, request.parameters.text('note'), by) };
    const fields = await fieldsOf(request.request, bodyBytesMax);
    return { body: await registrations.setStatus(id, checkedStatus(fields.text('Status')), fields.text('Output'), by) };
  }

  /** Reports the worst check of a service on this node as the HTTP status. */
  async #health(request: ConsulRequest, [kind, ...rest]: readonly string[]): Promise<ConsulResponse | undefined> {
    const name = rest.join('/');
    if ((kind !== 'id' && kind !== 'name') || name === '') return undefined;
    requireMethod('GET', request);
    const found: ServiceEntry[] = [];
    const { registrations, services } = this.#parts;
    services.authorizeList(request.caller);
    const entries =
      kind === 'id'
        ? services.own(registrations.readableOnNode(name, this.#agentOf(request)), request.caller)
        : await this.#own(request, (each) => each.name.service === name.toLowerCase());
    await request.work.forEach(entries, (entry) => {
      request.work.retain(JSON.stringify(entry).length);
      if (kind === 'id' || entry.Service.Service === name) found.push(entry);
    });
    const [first] = found;
    if (first === undefined) throw new NotFound(`Unknown service ${JSON.stringify(name)}`);
    const worst = worstOf((kind === 'id' ? [first] : found).flatMap(({ Checks: checks }) => checks));
    const status = healthStatusCodes[worst];
    if (request.parameters.text('format') === 'text') return { status, body: new PlainText(worst) };
    return { status, body: kind === 'id' ? healthOf(first) : LazyJson.array(found, (entry) => [healthOf(entry)]) };
  }

  async #own(
    request: ConsulRequest,
    matches: (each: Registered) => boolean = () => true,
  ): Promise<Iterable<ServiceEntry>> {
    const { registrations, services } = this.#parts;
    const onNode = await registrations.onNode(this.#agentOf(request));
    return services.own(
      onNode.filter(matches).map(({ name }) => name),
      request.caller,
    );
  }

  #agentOf(request: ConsulRequest): AgentCaller {
    return this.#parts.nodes.of(request);
  }
}

/** The reason for the maintenance, or undefined if the request ends it. */
function maintenanceIn(parameters: Parameters): string | undefined {
  if (!parameters.has('enable')) throw new BadRequest('Missing value for enable');
  const subject = parameters.path === 'agent/maintenance' ? 'node' : 'service';
  return parameters.flag('enable') ? maintenanceReason(parameters.text('reason'), subject) : undefined;
}

/** The response to `agent/self`, which describes the caller's node. */
function selfOf(request: ConsulRequest, by: AgentCaller, members: Members, registered: RegisteredInstances): object {
  const self = members.self(request) as { readonly Config: object };
  const { name } = by.node;
  if (by.agentKey === undefined && name === members.own()?.Node) return self;
  return {
    ...self,
    Config: { ...self.Config, NodeName: name, NodeID: uuidOf(`node ${name}`), Server: false },
    Member: serfMemberOf(by.node, request.datacenter, true),
    Meta: registered.recordOf(by.namespace, name)?.meta ?? {},
  };
}

/** The response to `agent/members`: the members, and the nodes that have an agent. */
function serfMembersOf(request: ConsulRequest, members: Members, registered: RegisteredInstances): readonly object[] {
  const { datacenter, namespace, parameters } = request;
  if (parameters.has('wan')) return members.agents(request);
  const servers = new Set(members.nodes(request).map(({ Node }) => Node));
  const agents = registered.nodes(namespace).flatMap(({ node }) => {
    const record = registered.recordEntry(namespace, node)?.recordFields;
    return record?.owner === undefined || servers.has(node)
      ? []
      : serfMemberOf(record.node, datacenter, hasLiveAgent(record));
  });
  return [...members.agents(request), ...agents];
}

function serfMemberOf({ address, name }: StoredNode, dc: string, isAlive: boolean): object {
  const Status = serfStatuses[isAlive ? 'alive' : 'failed'];
  return { Name: name, Addr: address, Port: 8_301, Tags: { role: 'node', dc, segment: '' }, Status };
}
