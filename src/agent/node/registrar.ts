import type { CheckResult } from '../checks/check-result.ts';
import type { MemberRequest, MemberResponse } from '../members/transport.ts';
import type { ServiceDefinition } from './definitions.ts';
import type { LocalCheck, LocalState, Maintenance } from './local-state.ts';

export interface RegisterOptions {
  /** Remove the service's other checks. */
  readonly replacesChecks?: boolean;
  /** The members have lost the registration. */
  readonly isLost?: boolean;
}

const lost: CheckResult = { status: 'critical', output: 'Registered again; the check has not passed since' };

export function putRequest(path: string, token: string | undefined, body: object = {}): MemberRequest {
  return { method: 'PUT', path: `agent/${path}`, token, body: Buffer.from(JSON.stringify(body)) };
}

/** Sends a change to the members with the token of its owner, and records it once they have accepted it. */
export class Registrar {
  readonly #state: LocalState;
  readonly #send: (request: MemberRequest) => Promise<MemberResponse>;

  constructor(state: LocalState, send: (request: MemberRequest) => Promise<MemberResponse>) {
    this.#state = state;
    this.#send = send;
  }

  async service(
    service: ServiceDefinition,
    checks: readonly LocalCheck[],
    { isLost = false, replacesChecks = false }: RegisterOptions,
  ): Promise<MemberResponse> {
    const state = this.#state;
    const body = { ...service.body, checks: checks.map((check) => this.#bodyOf(check, isLost)) };
    const path = `service/register?replace-existing-checks=${replacesChecks}`;
    const response = await this.#send(putRequest(path, service.token, body));
    if (response.status !== 200) return response;
    state.services.set(service.id, { ...service, digest: '' });
    for (const { id } of replacesChecks ? state.checksOf(service.id) : []) {
      if (!checks.some((check) => check.id === id)) state.removeCheck(id);
    }
    for (const check of checks) state.acceptCheck(check, this.#resultOf(check, isLost));
    return response;
  }

  async check(check: LocalCheck, { isLost = false }: RegisterOptions): Promise<MemberResponse> {
    const response = await this.#send(putRequest('check/register', check.token, this.#bodyOf(check, isLost)));
    if (response.status === 200) this.#state.acceptCheck(check, this.#resultOf(check, isLost));
    return response;
  }

  async maintenance(maintenance: Maintenance): Promise<MemberResponse> {
    const { id, isEnabled, reason, token } = maintenance;
    const path = id === '' ? 'maintenance' : `service/maintenance/${encodeURIComponent(id)}`;
    const query = new URLSearchParams({ enable: String(isEnabled), reason });
    const response = await this.#send(putRequest(`${path}?${query.toString()}`, token));
    const isOwn = id === '' || this.#state.services.has(id);
    if (response.status === 200 && isOwn) this.#state.maintenance.set(id, maintenance);
    return response;
  }

  #resultOf(check: LocalCheck, isLost: boolean): CheckResult | undefined {
    return isLost && check.isAccepted === true ? lost : this.#state.resultFor(check);
  }

  #bodyOf(check: LocalCheck, isLost: boolean): object {
    return { ...check.body, status: this.#resultOf(check, isLost)?.status };
  }
}
