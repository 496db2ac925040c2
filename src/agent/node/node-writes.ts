import { must } from '../../base/assert.ts';
import { leaseNotHeld } from '../../frontends/consul/agent-protocol.ts';
import { Fields } from '../../frontends/consul/body.ts';
import { parseJson } from '../../frontends/consul/json-text.ts';
import { BadRequest, type Parameters } from '../../frontends/consul/parameters.ts';
import { NotFound, ServerError } from '../../frontends/consul/request.ts';
import { isScript } from '../checks/check-plan.ts';
import { type CheckResult, statusOf, truncated } from '../checks/check-result.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import { type MemberPool, type SendOptions, Unavailable } from '../members/member-pool.ts';
import { type MemberRequest, type MemberResponse, ok } from '../members/transport.ts';
import {
  type Definitions,
  type Identified,
  keyOf,
  type LocalCheck,
  type LocalService,
  type Maintenance,
  parseCheck,
  parseService,
  planFor,
} from './definitions.ts';
import type { LocalEntries } from './local-entries.ts';
import { nodeItself } from './local-state.ts';
import type { NodeSync } from './node-sync.ts';
import { chosenIn, scopedRequest } from './registrar.ts';
import { checkUnambiguous } from './shared-ids.ts';
import { keepToken } from './spare-tokens.ts';

/** The members' decision, or undefined if the agent is to apply the request without one. */
type Outcome = MemberResponse | undefined;

const statusByAction: ReadonlyMap<string, CheckResult['status']> = new Map([
  ['check/pass', 'passing'],
  ['check/warn', 'warning'],
  ['check/fail', 'critical'],
]);

/**
 * Serves the requests that change the node's registrations. The members check permissions and resolve ids. While they
 * are unavailable, the agent uses cached permissions, and the next sync replays the changes.
 */
export class NodeWrites {
  readonly #node: NodeSync;
  readonly #members: MemberPool;
  readonly #permissions: KnownPermissions;
  readonly #entries: LocalEntries;
  /** The number of the last update that was applied to a check. Responses may overtake each other. */
  readonly #lastUpdates = new WeakMap<LocalCheck, number>();
  #updates = 0;

  constructor(node: NodeSync, members: MemberPool, permissions: KnownPermissions, entries: LocalEntries) {
    this.#node = node;
    this.#members = members;
    this.#permissions = permissions;
    this.#entries = entries;
  }

  /** @param path Decoded, after `agent/`. Returns undefined if it is not such a request. */
  handle(path: string, request: MemberRequest, parameters: Parameters): Promise<MemberResponse> | undefined {
    const json = (): unknown => parseJson(request.body ?? Buffer.alloc(0));
    const source = { token: request.token, isFromFile: false };
    if (path === 'service/register') {
      return this.#register(parseService(json(), source), parameters.flag('replace-existing-checks'));
    }
    if (path === 'check/register') return this.#register({ services: [], checks: [parseCheck(json(), source)] }, false);
    const [, action = '', id = ''] = /^(\w+\/\w+)\/(.+)$/s.exec(path) ?? [];
    if (path === 'maintenance' || action === 'service/maintenance') {
      if (!parameters.has('enable')) throw new BadRequest('Missing value for enable');
      const change = {
        id,
        isEnabled: parameters.flag('enable'),
        reason: parameters.text('reason'),
        token: request.token,
      };
      return this.#node.change(() => this.#maintain(change));
    }
    if (action === 'service/deregister') return this.#deregister('services', id, request);
    if (action === 'check/deregister') return this.#deregister('checks', id, request);
    if (action === 'check/update') {
      const fields = new Fields(json(), '');
      return this.#update(id, { status: statusOf(fields.text('Status')), output: fields.text('Output') }, request);
    }
    const status = statusByAction.get(action);
    return status && this.#update(id, { status, output: parameters.text('note') }, request);
  }

  #register(definitions: Definitions, replacesChecks: boolean): Promise<MemberResponse> {
    for (const check of definitions.checks) {
      if (isScript(new Fields(check.body, ''))) {
        throw new ServerError('Scripts are disabled on this agent from remote calls; define the check in a file');
      }
      const { invalid } = planFor(check);
      if (invalid !== undefined) throw new BadRequest(invalid.message);
    }
    return this.#node.change(() => this.#add(definitions, replacesChecks));
  }

  async #add({ checks: given, services }: Definitions, replacesChecks: boolean): Promise<MemberResponse> {
    const { registrar, state } = this.#node;
    const [service] = services;
    const { token } = service ?? must(given[0], 'a check');
    const isAllowed = this.#permissions.allowed(token, 'register');
    const candidates = this.#ranked(state.servicesWithId(given[0]?.serviceId ?? ''), token);
    if (service === undefined) await checkUnambiguous(candidates, token, this.#permissions);
    const expected = candidates.find((each) => isAllowed(each.service))?.service ?? '';
    const added = { services, checks: given.map((check) => ({ ...check, service: check.service || expected })) };
    const name = (service ?? must(added.checks[0], 'a check')).service;
    state.checkLimits(added, this.#permissions.isRestricted(token) ? isAllowed : undefined);
    const users = state.usersOfIds(added);
    const mayAccept = (): boolean => this.#mayChange(token, [name, ...(state.cluster.isScoped ? [] : users)]);
    const response = await this.#decided(token, mayAccept, () =>
      service === undefined
        ? registrar.check(must(added.checks[0], 'a check'), candidates, {})
        : registrar.service(service, given, { replacesChecks }),
    );
    if (response !== undefined) return forProgram(response);
    this.#entries.validate(added, replacesChecks);
    const replaced = users.filter(this.#permissions.allowed(token, 'register'));
    state.pending.track(token, () => registrar.record(added, replaced, { replacesChecks }, false));
    return ok;
  }

  async #maintain(change: Omit<Maintenance, 'service'>): Promise<MemberResponse> {
    const { registrar, state } = this.#node;
    const { id, token } = change;
    const record = (owner: Identified): void => {
      const former = state.maintenance.get(keyOf(owner));
      // As at a member, a second reason does not replace the first.
      const reason = former?.isEnabled === true && change.isEnabled ? former.reason : change.reason;
      state.putMaintenance({ ...change, reason, service: owner.service });
    };
    if (id !== '')
      return this.#byId(state.servicesWithId(id), token, (ranked) => registrar.maintenance(change, ranked), record);
    const names = [nodeItself, ...state.services.values()].map(({ service }) => service);
    const response = await this.#decided(
      token,
      () => this.#mayChange(token, names),
      () => registrar.maintenance(change, []),
    );
    if (response === undefined) state.pending.track(token, () => record(nodeItself));
    else if (response.status === 200) record(nodeItself);
    return response ?? ok;
  }

  #deregister(kind: 'services' | 'checks', id: string, request: MemberRequest): Promise<MemberResponse> {
    const { state } = this.#node;
    const send = (ranked: readonly Identified[]): Promise<MemberResponse> =>
      this.#node.send(scopedRequest(request, ranked));
    return this.#node.change(() =>
      kind === 'services'
        ? this.#byId(state.servicesWithId(id), request.token, send, (service) => state.removeService(service))
        : this.#byId(state.checksWithId(id), request.token, send, (check) => state.removeCheck(check)),
    );
  }

  async #update(id: string, result: CheckResult, request: MemberRequest): Promise<MemberResponse> {
    const node = this.#node;
    const { token } = request;
    const all = node.state.checksWithId(id);
    const hasTtl = (check: LocalCheck): boolean => (node.state.running(check)?.plan.ttlMs ?? 0) > 0;
    const candidates = all.filter(hasTtl);
    const own = this.#ownIn(all, token);
    const isForeign = all.length === 0 || (own === undefined && this.#permissions.isRestricted(token));
    // The members keep the TTL of an adopted registration.
    if (candidates.length === 0 && isForeign) return forProgram(await this.#sendUpdate(request, [], {}));
    if (candidates.length === 0 || (own !== undefined && !hasTtl(own))) {
      throw new ServerError(`CheckID ${JSON.stringify(id)} does not have associated TTL`);
    }
    const number = (this.#updates += 1);
    let isChange = false;
    const apply = (check: LocalCheck): void => {
      keepToken(node.state, check, token);
      if (number < (this.#lastUpdates.get(check) ?? 0)) return;
      this.#lastUpdates.set(check, number);
      isChange = node.state.running(check)?.result?.status !== result.status;
      node.state.update(check, truncated(result));
    };
    const send = (ranked: readonly LocalCheck[]): Promise<MemberResponse> =>
      this.#sendUpdate(request, ranked, own === undefined ? {} : { retryMs: 0 });
    // The TTL must not expire while the members elect a leader.
    const release = own && node.state.running(own)?.hold();
    const response = await this.#byId(candidates, token, send, apply).finally(release);
    // A sync that was in progress may have written the former status again.
    if (isChange && response !== ok) await node.sync();
    return response;
  }

  /**
   * Sends the update of a TTL check. If the members have lost the node or the check, it restores them first.
   *
   * @throws NotFound if they reject the registration, so that the program registers again.
   */
  async #sendUpdate(
    request: MemberRequest,
    ranked: readonly LocalCheck[],
    options: SendOptions,
  ): Promise<MemberResponse> {
    const [node, { token }] = [this.#node, request];
    const send = (): Promise<MemberResponse> => this.#members.send(scopedRequest(request, ranked), options);
    let response = await send();
    if (response.status === leaseNotHeld) {
      if (node.leaseProblem === undefined) await node.sync();
      if (node.leaseProblem !== undefined) return { ...response, body: Buffer.from(node.leaseProblem) };
      response = await send();
    }
    if (response.status !== 404 || ranked.length === 0) return response;
    // The token or its role may be only seconds old.
    await this.#permissions.fetch(token);
    const own = this.#ownIn(ranked, token);
    if (own === undefined) return response;
    keepToken(node.state, own, token);
    const former = node.rejectionOf(own);
    // If another token cannot help, a sync for each heartbeat would only add load.
    if (former === undefined || (former.status === 403 && former.definition?.isFromFile === false)) await node.sync();
    const rejection = node.rejectionOf(own);
    if (rejection === undefined) return send();
    const nextStep = rejection.definition?.isFromFile === true ? "Correct the agent's file" : 'Register it again';
    throw new NotFound(`Unknown check ID ${JSON.stringify(own.id)}: ${rejection.message}. ${nextStep}`);
  }

  /** Lets the members choose among the registrations with one id, and applies the request to the same one here. */
  async #byId<T extends LocalService | LocalCheck>(
    candidates: readonly T[],
    token: string | undefined,
    send: (ranked: readonly T[]) => Promise<MemberResponse>,
    apply: (chosen: T) => void,
  ): Promise<MemberResponse> {
    const { state } = this.#node;
    await checkUnambiguous(candidates, token, this.#permissions);
    const own = (): T | undefined => this.#ownIn(candidates, token);
    const response = await this.#decided(
      token,
      () => own() !== undefined,
      () => send(this.#ranked(candidates, token)),
    );
    // The members have not received the registration yet, or have lost it.
    const isMissing = response?.status === 404 || response?.status === leaseNotHeld;
    const accepted = response === undefined || isMissing ? own() : undefined;
    if (accepted !== undefined) state.pending.track(token, () => apply(accepted));
    if (response === undefined || accepted !== undefined) return ok;
    const chosen = response.status === 200 ? chosenIn(response, candidates) : undefined;
    if (chosen !== undefined) {
      this.#permissions.allow(token, chosen.service);
      apply(chosen);
    }
    return forProgram(response);
  }

  /** @param mayAccept Whether the token's known permissions cover the request. */
  async #decided(
    token: string | undefined,
    mayAccept: () => boolean,
    send: () => Promise<MemberResponse>,
  ): Promise<Outcome> {
    if (this.#members.isDown && mayAccept()) return undefined;
    try {
      const response = await send();
      // What the agent knows about the token is out of date.
      if (response.status === 403 && mayAccept()) this.#permissions.forget(token);
      return response;
    } catch (error) {
      if (error instanceof Unavailable && mayAccept()) return undefined;
      throw error;
    }
  }

  #mayChange(token: string | undefined, services: readonly string[]): boolean {
    const isAllowed = this.#permissions.allowed(token, 'register');
    return services.every((service) => service !== '' && isAllowed(service));
  }

  /** The first candidate that the token is known to be allowed to change. */
  #ownIn<T extends LocalService | LocalCheck>(candidates: readonly T[], token: string | undefined): T | undefined {
    const isAllowed = this.#permissions.allowed(token, 'register');
    // Without scoped ids, the service of a check for an adopted registration stays unknown.
    return this.#ranked(candidates, token).find((each) =>
      each.service === '' ? each.token === token : isAllowed(each.service),
    );
  }

  /** If a token may change several registrations, the one that it created ranks first. */
  #ranked<T extends LocalService | LocalCheck>(candidates: readonly T[], token: string | undefined): readonly T[] {
    return candidates.toSorted((a, b) => Number(b.token === token) - Number(a.token === token));
  }
}

/** Consul's responses to these writes have no body. */
function forProgram(response: MemberResponse): MemberResponse {
  return response.status === 200 ? { ...ok, headers: { ...response.headers, 'content-type': undefined } } : response;
}
