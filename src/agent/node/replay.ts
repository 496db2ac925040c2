import { leaseNotHeld } from '../../frontends/consul/agent-protocol.ts';
import type { AgentLog } from '../log.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import type { MemberPool } from '../members/member-pool.ts';
import { type MemberResponse, ok } from '../members/transport.ts';
import { keyOf } from './definitions.ts';
import type { LocalState } from './local-state.ts';
import type { PendingChange } from './pending-changes.ts';
import { decisionIn, putRequest, Registrar, scopedRequest } from './registrar.ts';

const subjects = {
  service: 'service',
  check: 'check',
  maintenance: 'the maintenance of',
  result: 'the status of check',
};

/**
 * Sends the changes that the agent has accepted without the members, each with its own token, and undoes those that
 * they deny. This must precede a report, which would commit them with the agent's permissions.
 */
export class Replay {
  readonly #state: LocalState;
  readonly #members: MemberPool;
  readonly #permissions: KnownPermissions;
  readonly #log: AgentLog;
  /** Unlike the node's registrar, it sends no report of its own. */
  readonly #registrar: Registrar;

  constructor(state: LocalState, members: MemberPool, permissions: KnownPermissions, log: AgentLog) {
    this.#state = state;
    this.#members = members;
    this.#permissions = permissions;
    this.#log = log;
    this.#registrar = new Registrar(state, permissions, (request) => members.send(request));
  }

  /**
   * A change that the members cannot decide yet stays pending, so that it never holds up the lease. Resolves with those
   * that got 429, since the members may not have checked their permissions.
   */
  async run(): Promise<readonly PendingChange[]> {
    const state = this.#state;
    const delayed: PendingChange[] = [];
    for (const change of state.pending.all().toSorted((a, b) => this.#rankOf(a) - this.#rankOf(b))) {
      while (state.pending.get(change.kind, change) === change) {
        const token = change.steps.at(-1)?.token;
        const response = await this.#send(change, token);
        // The members have lost the node, so the report has nothing to change.
        if (response.status === leaseNotHeld) return [];
        if (response.status === 429) delayed.push(change);
        const isDenied = isDenial(response, change) || (await this.#isHidden(response, change, token));
        // A heartbeat may have overtaken the response.
        if (state.pending.get(change.kind, change) !== change || change.steps.at(-1)?.token !== token) break;
        if (isDenied) this.#undo(change, response);
        else if ([200, 404].includes(response.status)) this.#complete(change);
        else break;
      }
    }
    return delayed;
  }

  /** Removals go first to free their ids. The node's state applies before any service becomes callable. */
  #rankOf(change: PendingChange): number {
    if (change.kind === 'service') return this.#state.services.has(keyOf(change)) ? 3 : 0;
    if (change.kind === 'check') return this.#state.checks.has(keyOf(change)) ? 4 : 1;
    return change.kind === 'maintenance' && change.id === '' ? 2 : 5;
  }

  async #send(change: PendingChange, token: string | undefined): Promise<MemberResponse> {
    const [state, registrar, key] = [this.#state, this.#registrar, keyOf(change)];
    const byId = (action: string, body?: object): Promise<MemberResponse> =>
      this.#members.send(
        scopedRequest(putRequest(`${action}/${encodeURIComponent(change.id)}`, token, body), [change]),
      );
    if (change.kind === 'service') {
      const service = state.services.get(key);
      if (service === undefined) return byId('service/deregister');
      const checks = state.checksOf(service).filter((each) => each.isAccepted === true || each.token === token);
      return registrar.service(service, checks, { isRepair: true });
    }
    if (change.kind === 'check') {
      const check = state.checks.get(key);
      if (check === undefined) return byId('check/deregister');
      return registrar.check(check, state.servicesWithId(check.serviceId), { isRepair: true });
    }
    if (change.kind === 'result') {
      const result = state.running(change)?.result;
      return result === undefined ? ok : byId('check/update', { Status: result.status, Output: result.output });
    }
    const maintenance = change.id === '' || state.services.has(key) ? state.maintenance.get(key) : undefined;
    return maintenance === undefined ? ok : registrar.maintenance({ ...maintenance, token }, [change]);
  }

  /** A new check gets 404 if its service is missing, and also if the token may not even read that. */
  async #isHidden({ status }: MemberResponse, change: PendingChange, token: string | undefined): Promise<boolean> {
    if (status !== 404 || change.kind !== 'check' || change.service === '') return false;
    if (!this.#state.checks.has(keyOf(change))) return false;
    this.#permissions.forget(token);
    await this.#permissions.load(token);
    return !this.#permissions.allowed(token, 'register')(change.service);
  }

  #complete(change: PendingChange): void {
    const { pending, services } = this.#state;
    pending.drop(change.kind, change);
    if (change.kind !== 'service' || services.has(keyOf(change))) return;
    // Removing the service also removed its checks.
    for (const each of pending.all()) {
      if (each.kind !== 'check' || each.service !== change.service || this.#state.checks.has(keyOf(each))) continue;
      if (each.steps[0]?.before?.serviceId === change.id) pending.drop('check', each);
    }
  }

  #undo(change: PendingChange, { body, status }: MemberResponse): void {
    const subject = `${subjects[change.kind]} ${change.id === '' ? 'the node' : JSON.stringify(change.id)}`;
    const reason = status === 403 ? body.toString() : 'the token may no longer change that service';
    this.#log.warn(`undid a change of ${subject} that was accepted without the members: ${reason}`);
    this.#state.undo(change);
  }
}

/** A member chooses another registration with the id only if the token may not change the one that was meant. */
function isDenial(response: MemberResponse, { service }: PendingChange): boolean {
  if (response.status !== 200) return response.status === 403;
  return service !== '' && (decisionIn(response)?.Service ?? service) !== service;
}
