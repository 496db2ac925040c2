import { agentParameters, type WriteResponse } from '../../frontends/consul/agent-protocol.ts';
import type { CheckResult } from '../checks/check-result.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import type { MemberRequest, MemberResponse } from '../members/transport.ts';
import {
  type Definitions,
  type Identified,
  keyOf,
  type LocalCheck,
  type LocalService,
  type Maintenance,
  memberBodyOf,
  type ServiceDefinition,
} from './definitions.ts';
import { type LocalState, nodeItself } from './local-state.ts';
import { keepToken } from './spare-tokens.ts';

export interface RegisterOptions {
  /** Remove the service's other checks. */
  readonly replacesChecks?: boolean;
  /** The members have lost the registration. */
  readonly isLost?: boolean;
  /** The registration has already taken its ids, so it replaces no other service. */
  readonly isRepair?: boolean;
  /** The tokens to try if the members deny the registration's own. */
  readonly spareTokens?: readonly string[];
}

const lost: CheckResult = { status: 'critical', output: 'Registered again; the check has not passed since' };

export function putRequest(path: string, token: string | undefined, body: object = {}): MemberRequest {
  return { method: 'PUT', path: `agent/${path}`, token, body: Buffer.from(JSON.stringify(body)) };
}

/** Adds `agentParameters` to a request. */
export function scopedRequest(
  request: MemberRequest,
  candidates: readonly Identified[],
  replaces?: readonly string[],
): MemberRequest {
  const [path, ...rest] = request.path.split('?');
  const query = new URLSearchParams(rest.join('?'));
  query.set(agentParameters.services, candidates.map(({ service }) => service).join());
  if (replaces !== undefined) query.set(agentParameters.replaces, replaces.join());
  return { ...request, path: `${path}?${query.toString()}` };
}

/** The decision in a successful response. Undefined from members without scoped ids, which allow each id once. */
export function decisionIn({ body }: MemberResponse): WriteResponse | undefined {
  return body.length === 0 ? undefined : (JSON.parse(body.toString()) as WriteResponse);
}

/** The candidate that a successful write has changed, if any. */
export function chosenIn<T extends LocalService | LocalCheck>(
  response: MemberResponse,
  candidates: readonly T[],
): T | undefined {
  const service = decisionIn(response)?.Service;
  return candidates.find((each) => (service === undefined ? isAccepted(each) : each.service === service));
}

/** Members without scoped ids replace every user of an id, also a check whose service is unknown. */
function replacedIn(response: MemberResponse, users: readonly string[] | undefined): readonly string[] {
  return users === undefined ? [] : (decisionIn(response)?.Replaced ?? [...users, '']);
}

function isAccepted(each: LocalService | LocalCheck): boolean {
  return 'serviceId' in each ? each.isAccepted === true : each.digest !== undefined;
}

/** Sends a change to the members with the token of its owner, and records it once they have accepted it. */
export class Registrar {
  readonly #state: LocalState;
  readonly #permissions: KnownPermissions;
  readonly #send: (request: MemberRequest) => Promise<MemberResponse>;

  constructor(
    state: LocalState,
    permissions: KnownPermissions,
    send: (request: MemberRequest) => Promise<MemberResponse>,
  ) {
    this.#state = state;
    this.#permissions = permissions;
    this.#send = send;
  }

  async service(
    service: ServiceDefinition,
    checks: readonly LocalCheck[],
    options: RegisterOptions,
  ): Promise<MemberResponse> {
    const { isLost = false, isRepair = false, replacesChecks = false } = options;
    const added = { services: [service], checks };
    const users = isRepair ? undefined : this.#state.usersOfIds(added);
    const bodies = checks.map((check) => memberBodyOf(check, this.#resultOf(check, isLost)?.status));
    const path = `service/register?replace-existing-checks=${replacesChecks}`;
    const request = putRequest(path, service.token, { ...service.body, checks: bodies });
    const [response, token] = await this.#sendAs(scopedRequest(request, [service], users), service, options);
    if (response.status !== 200) return response;
    this.#permissions.allow(token, service.service);
    this.record(added, replacedIn(response, users), options, true);
    return response;
  }

  /** @param candidates The services that its `serviceId` may mean, if the check does not name its service. */
  async check(
    check: LocalCheck,
    candidates: readonly LocalService[],
    options: RegisterOptions,
  ): Promise<MemberResponse> {
    const { isLost = false, isRepair = false } = options;
    const state = this.#state;
    const users = isRepair ? undefined : state.usersOfIds({ services: [], checks: [check] });
    // The members keep the status of an existing check if the request has none.
    const mayExist = check.service === '' && state.checksWithId(check.id).some(({ service }) => service !== '');
    const body = memberBodyOf(check, mayExist ? undefined : this.#resultOf(check, isLost)?.status);
    const request = putRequest('check/register', check.token, body);
    const scoped = scopedRequest(request, check.service === '' ? candidates : [check], users);
    const [response, token] = await this.#sendAs(scoped, check, options);
    if (response.status !== 200) return response;
    const service = decisionIn(response)?.Service ?? (check.service || chosenIn(response, candidates)?.service) ?? '';
    const placed = service === check.service ? check : { ...check, service };
    this.#permissions.allow(token, service);
    this.record({ services: [], checks: [placed] }, replacedIn(response, users), options, true);
    if (placed !== check && state.checks.get(keyOf(check)) === check) state.removeCheck(check);
    if (!isRepair && !check.isFromFile) keepToken(state, placed, token);
    return response;
  }

  async maintenance(
    { id, isEnabled, reason, token }: Omit<Maintenance, 'service'>,
    candidates: readonly Identified[],
    options: Pick<RegisterOptions, 'spareTokens'> = {},
  ): Promise<MemberResponse> {
    const path = id === '' ? 'maintenance' : `service/maintenance/${encodeURIComponent(id)}`;
    const query = new URLSearchParams({ enable: String(isEnabled), reason });
    const request = scopedRequest(putRequest(`${path}?${query.toString()}`, token), candidates);
    const [response] = await this.#sendAs(request, candidates[0] ?? nodeItself, options);
    return response;
  }

  /**
   * Records a registration.
   *
   * @param replaced The services that lose its ids.
   * @param isAcceptedByMembers If false, the next sync sends it to them.
   */
  record(
    added: Definitions,
    replaced: readonly string[],
    { isLost = false, replacesChecks = false }: RegisterOptions,
    isAcceptedByMembers: boolean,
  ): void {
    const state = this.#state;
    state.releaseIds(added, replaced);
    for (const service of added.services) {
      state.putService(service, isAcceptedByMembers);
      for (const former of replacesChecks ? state.checksOf(service) : []) {
        if (!added.checks.some(({ id }) => id === former.id)) state.removeCheck(former);
      }
    }
    for (const check of added.checks) state.putCheck(check, this.#resultOf(check, isLost), isAcceptedByMembers);
  }

  /** Resolves with the last response, and the token that its request used. */
  async #sendAs(
    request: MemberRequest,
    { service }: Identified,
    { spareTokens = [] }: RegisterOptions,
  ): Promise<readonly [MemberResponse, string | undefined]> {
    let [response, used] = [await this.#send(request), request.token];
    for (const token of spareTokens.filter((each) => each !== request.token)) {
      // A new check gets 404 if its token may not even read the service.
      if (![403, 404].includes(response.status)) break;
      // If the token may no longer change this service, a member could choose another service with the same id.
      await this.#permissions.fetch(token);
      if (!this.#permissions.allowed(token, 'register')(service)) continue;
      [response, used] = [await this.#send({ ...request, token }), token];
    }
    return [response, used];
  }

  #resultOf(check: LocalCheck, isLost: boolean): CheckResult | undefined {
    return isLost && check.isAccepted === true ? lost : this.#state.resultFor(check);
  }
}
