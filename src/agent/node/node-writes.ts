import { leaseNotHeld } from '../../frontends/consul/agent-protocol.ts';
import { Fields } from '../../frontends/consul/body.ts';
import { parseJson } from '../../frontends/consul/json-text.ts';
import { BadRequest, type Parameters } from '../../frontends/consul/parameters.ts';
import { ServerError } from '../../frontends/consul/request.ts';
import { isScript } from '../checks/check-plan.ts';
import { type CheckResult, statusOf, truncated } from '../checks/check-result.ts';
import { type MemberPool, Unavailable } from '../members/member-pool.ts';
import type { MemberRequest, MemberResponse } from '../members/transport.ts';
import { type Definitions, parseCheck, parseService } from './definitions.ts';
import type { LocalCheck } from './local-state.ts';
import type { NodeSync } from './node-sync.ts';

export const ok: MemberResponse = { status: 200, headers: {}, body: Buffer.alloc(0) };

const statusByAction: ReadonlyMap<string, CheckResult['status']> = new Map([
  ['check/pass', 'passing'],
  ['check/warn', 'warning'],
  ['check/fail', 'critical'],
]);

/** Serves the requests that change the node's registrations. The members decide on permissions. */
export class NodeWrites {
  readonly #node: NodeSync;
  readonly #members: MemberPool;
  /** The token that may update a check without the members, if not that of its registration; null for none. */
  readonly #updaters = new WeakMap<LocalCheck, string | null>();

  constructor(node: NodeSync, members: MemberPool) {
    this.#node = node;
    this.#members = members;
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
      return this.#node.change(() => this.#node.registrar.maintenance(change));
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
    const { checks, services } = definitions;
    if (checks.some(({ body }) => isScript(new Fields(body, '')))) {
      throw new ServerError('Scripts are disabled on this agent from remote calls; define the check in a file');
    }
    const { registrar, state } = this.#node;
    return this.#node.change(() => {
      state.checkLimits(definitions);
      const [[service], [check]] = [services, checks];
      if (service !== undefined) return registrar.service(service, checks, { replacesChecks });
      return check === undefined ? ok : registrar.check(check, {});
    });
  }

  #deregister(kind: 'services' | 'checks', id: string, request: MemberRequest): Promise<MemberResponse> {
    const { state } = this.#node;
    return this.#node.change(async () => {
      const local = state[kind].get(id);
      const isOwner = local !== undefined && local.token === request.token;
      // A program that stops during an outage cannot retry. The next sync completes its request.
      const response = await (isOwner ? orAccepted(this.#node.send(request)) : this.#node.send(request));
      if (response.status !== 200) return response;
      if (kind === 'services') state.removeService(id);
      else state.removeCheck(id);
      return response;
    });
  }

  async #update(id: string, result: CheckResult, request: MemberRequest): Promise<MemberResponse> {
    const node = this.#node;
    const [check, running] = [node.state.checks.get(id), node.state.running(id)];
    // The members keep the TTL of an adopted registration.
    if (check === undefined || running === undefined) return this.#members.send(request);
    if (running.plan.ttlMs === 0) throw new ServerError(`CheckID ${JSON.stringify(id)} does not have associated TTL`);
    const isChange = running.result?.status !== result.status;
    const isOwner = request.token === (this.#updaters.has(check) ? this.#updaters.get(check) : check.token);
    // The TTL must not expire while the members elect a leader.
    if (isOwner) node.state.update(id, truncated(result));
    if (isOwner && this.#members.isDown) return ok;
    const response = await (isOwner
      ? orAccepted(this.#members.send(request, { retryMs: 0 }))
      : this.#members.send(request));
    if (isOwner && response.status === 403) this.#updaters.set(check, null);
    if (response.status !== 200) return response;
    this.#updaters.set(check, request.token ?? null);
    if (!isOwner) node.state.update(id, truncated(result));
    // A sync that was in progress may have written the former status again.
    if (isChange && response !== ok) await node.sync();
    return response;
  }
}

/** Treats it as success if the members are unavailable or have lost the registration. */
async function orAccepted(pending: Promise<MemberResponse>): Promise<MemberResponse> {
  try {
    const response = await pending;
    return response.status === 404 || response.status === leaseNotHeld ? ok : response;
  } catch (error) {
    if (error instanceof Unavailable) return ok;
    throw error;
  }
}
