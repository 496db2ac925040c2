import type { Clock } from '../../base/clock.ts';
import { nodeService } from '../../domain/instances/placed-id.ts';
import { jsonType, textType } from '../../daemon/http/routes.ts';
import { filterFor } from '../../frontends/consul/filter.ts';
import { healthOf, healthStatusCodes, serviceOf } from '../../frontends/consul/nodes/agent-shapes.ts';
import type { Parameters } from '../../frontends/consul/parameters.ts';
import { ServerError } from '../../frontends/consul/request.ts';
import { sample, type ServiceEntry, worstOf } from '../../frontends/consul/shapes.ts';
import type { Forwarder } from '../members/forwarder.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import { type MemberPool, Unavailable } from '../members/member-pool.ts';
import { hasLeader, type MemberRequest, type MemberResponse } from '../members/transport.ts';
import { type LocalService, serviceNameIn } from './definitions.ts';
import type { LocalEntries } from './local-entries.ts';
import type { NodeSync } from './node-sync.ts';
import { ambiguousId, servicesMeant } from './shared-ids.ts';

export interface NodeReadsOptions {
  readonly name: string;
  readonly clock: Clock;
  readonly entries: LocalEntries;
  readonly forwarder: Forwarder;
  readonly members: MemberPool;
  readonly node: NodeSync;
  readonly permissions: KnownPermissions;
  /** Resolves after the first attempt to register the node. */
  readonly started: () => Promise<void>;
}

/** Load balancers wait only a second or two for a health check. */
const memberMsMax = 500;
const localPaths = /^agent\/(?:(services|checks)|(service|health\/service\/id|health\/service\/name)\/(.+))$/s;

/** Serves reads from the members, or from the agent's own state while the members lag behind it. */
export class NodeReads {
  readonly #options: NodeReadsOptions;

  constructor(options: NodeReadsOptions) {
    this.#options = options;
  }

  async handle(request: MemberRequest, parameters: Parameters, signal: AbortSignal): Promise<MemberResponse> {
    const { forwarder, members, name, node, permissions, started } = this.#options;
    const path = decodeURIComponent(parameters.path);
    if (permissions.hasExpired(request.token)) forwarder.forget(request.token);
    const forward = async (): Promise<MemberResponse> => {
      if (path.startsWith('agent/')) await started();
      return forwarder.forward(request, parameters, signal);
    };
    if ([`catalog/node/${name}`, `catalog/node-services/${name}`].includes(path)) {
      return this.#withOwnNode(await forward(), request, parameters);
    }
    const shared = await this.#readOfSharedId(path, request.token, parameters);
    if (shared !== undefined) return shared;
    const local = (): (() => MemberResponse) | undefined => this.#localRead(path, request.token, parameters);
    if (local() === undefined) return forward();
    const pending = members.isDown ? undefined : forward();
    const response = pending && (await this.#inTime(pending));
    const isCurrent = response !== undefined && hasLeader(response) && node.isInSyncWith(response);
    if (response !== undefined && (isCurrent || [400, 403].includes(response.status))) return response;
    // The token or the service may have gone meanwhile.
    const read = local();
    if (read === undefined) return pending ?? forward();
    pending?.then(({ rest }) => rest?.destroy()).catch(() => undefined);
    return read();
  }

  /** Responds to a read by an id that several teams use, unless a member would choose the right service too. */
  async #readOfSharedId(
    path: string,
    token: string | undefined,
    parameters: Parameters,
  ): Promise<MemberResponse | undefined> {
    const { node, permissions } = this.#options;
    const [, , kind, id = ''] = localPaths.exec(path) ?? [];
    if (kind === undefined || kind === 'health/service/name') return undefined;
    const candidates = node.state.servicesWithId(id);
    if (candidates.length < 2 && candidates[0]?.formerUsers === undefined) return undefined;
    await permissions.load(token);
    const meant = servicesMeant(candidates, token, permissions);
    if (meant.length === 0 && candidates.some(({ service }) => permissions.allowed(token, 'read')(service))) {
      const message = `Unknown service ID ${JSON.stringify(id)}: only another team's service has it now`;
      return { status: 404, headers: {}, body: Buffer.from(message) };
    }
    if (meant.length < 2) return undefined;
    // Only the agent knows which token has made a registration.
    if (meant.some((each) => each.token === token)) return this.#localRead(path, token, parameters)?.();
    throw ambiguousId(meant, 'Use agent/health/service/name/NAME');
  }

  /** Templates fail if their own node is missing, as it is after a loss of data until the next sync. */
  async #withOwnNode(
    response: MemberResponse,
    request: MemberRequest,
    parameters: Parameters,
  ): Promise<MemberResponse> {
    const { members, node, started } = this.#options;
    const isMissing =
      response.status === 200 && /^\s*(?:null|\{\s*"Node":\s*null)/.test(response.body.toString('utf8', 0, 32));
    if (!isMissing || (parameters.text('dc') !== '' && parameters.text('dc') !== node.state.cluster.datacenter))
      return response;
    if (!['', 'default'].includes(parameters.text('ns'))) return response;
    await started();
    await node.sync();
    const again = await members.send({ ...request, path: parameters.cacheKey });
    if (node.isInSyncWith(again)) return again;
    throw new ServerError("The agent has not registered its node yet; retry, or see the agent's log");
  }

  /** Resolves with undefined if no member responds in time. */
  #inTime(pending: Promise<MemberResponse>): Promise<MemberResponse | undefined> {
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.setTimer(memberMsMax, () => resolve(undefined));
      const failed = (error: Error): void => (error instanceof Unavailable ? resolve(undefined) : reject(error));
      void pending.then(resolve, failed).finally(() => timer.cancel());
    });
  }

  /** Undefined if only a member can respond: the path, the service or the token's permission is not known here. */
  #localRead(path: string, token: string | undefined, parameters: Parameters): (() => MemberResponse) | undefined {
    const { entries, node, permissions } = this.#options;
    const [, list, kind, wanted = ''] = localPaths.exec(path) ?? [];
    if ((list ?? kind) === undefined || !permissions.mayList(token)) return undefined;
    const [mayRead, mayRegister] = [permissions.allowed(token, 'read'), permissions.allowed(token, 'register')];
    const isByName = kind === 'health/service/name';
    const matches = ({ body, id, service }: LocalService): boolean =>
      list !== undefined ||
      (isByName ? service === wanted.toLowerCase() && serviceNameIn(body) === wanted : id === wanted);
    const services = [...node.state.services.values()].filter((each) => matches(each) && mayRead(each.service));
    if (list === undefined && services.length === 0) return undefined;
    return () => {
      // As at a member, the caller's own registration wins if two have one id.
      const rankOf = (each: LocalService): number => Number(mayRegister(each.service)) + Number(each.token === token);
      const found = entries.of(services.toSorted((a, b) => rankOf(b) - rankOf(a)));
      if (list === 'services') return servicesPage(found, parameters);
      if (list === 'checks') return checksPage(mayRead(nodeService) ? [...found, entries.ofNode()] : found, parameters);
      const [first] = found;
      if (first === undefined)
        throw new ServerError(`The definition of ${JSON.stringify(wanted)} is invalid; see the agent's log`);
      if (kind === 'service') return jsonPage(serviceOf(first), parameters);
      const worst = worstOf((isByName ? found : [first]).flatMap(({ Checks }) => Checks));
      const page =
        parameters.text('format') === 'text'
          ? { headers: { 'content-type': textType }, body: Buffer.from(worst) }
          : jsonPage(isByName ? found.map(healthOf) : healthOf(first), parameters);
      return { ...page, status: healthStatusCodes[worst] };
    };
  }
}

function servicesPage(found: readonly ServiceEntry[], parameters: Parameters): MemberResponse {
  const services = found.map(serviceOf).filter(filterFor(parameters, serviceOf(sample)));
  return jsonPage(Object.fromEntries(services.toReversed().map((each) => [each.ID, each])), parameters);
}

function checksPage(found: readonly ServiceEntry[], parameters: Parameters): MemberResponse {
  const all = found.flatMap(({ Checks }) => Checks).filter(({ CheckID }) => CheckID !== 'serfHealth');
  const checks = all.filter(filterFor(parameters, sample.Checks[0]));
  return jsonPage(Object.fromEntries(checks.toReversed().map((each) => [each.CheckID, each])), parameters);
}

function jsonPage(value: unknown, parameters: Parameters): MemberResponse {
  const text = parameters.has('pretty') ? `${JSON.stringify(value, undefined, 4)}\n` : JSON.stringify(value);
  const headers = { 'content-type': jsonType, 'x-consul-knownleader': 'false' };
  return { status: 200, headers, body: Buffer.from(text) };
}
