import { must } from '../../base/assert.ts';
import { RollcallError } from '../../domain/errors.ts';
import { placedId } from '../../domain/instances/placed-id.ts';
import { Fields } from '../../frontends/consul/body.ts';
import { defaultNodeMeta, maintenanceReason } from '../../frontends/consul/nodes/agent-shapes.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';
import { consulFieldsOf, type StoredNode } from '../../frontends/consul/registrations/consul-fields.ts';
import { specOf } from '../../frontends/consul/registrations/registration.ts';
import { validatedSpec } from '../../frontends/consul/registrations/service-fields.ts';
import { checkNodeCapacity, type Registration } from '../../frontends/consul/registrations/stored-checks.ts';
import { entryOf, type ServiceEntry, worstOf } from '../../frontends/consul/shapes.ts';
import type { CheckResult } from '../checks/check-result.ts';
import type { KnownPermissions } from '../members/known-permissions.ts';
import {
  type Body,
  type CheckDefinition,
  type Definitions,
  type Identified,
  keyOf,
  type LocalService,
  memberBodyOf,
} from './definitions.ts';
import { type LocalState, nodeItself } from './local-state.ts';
import { servicesMeant } from './shared-ids.ts';

const notRun: CheckResult = { status: 'critical', output: 'The check has not run since the agent started' };

/** Converts the agent's definitions with the members' code, so that formats and limits are the same without them. */
export class LocalEntries {
  readonly #state: LocalState;
  readonly #permissions: KnownPermissions;
  readonly #node: () => StoredNode;

  constructor(state: LocalState, permissions: KnownPermissions, node: () => StoredNode) {
    this.#state = state;
    this.#permissions = permissions;
    this.#node = node;
  }

  /** The node's own checks, which every service entry also includes. */
  ofNode(): ServiceEntry {
    const { spec, written } = this.#current(nodeItself, {});
    return entryOf({ spec }, false, this.#site, written);
  }

  /** Leaves out a definition from a file that the members would reject. */
  of(services: readonly LocalService[]): readonly ServiceEntry[] {
    const record = this.#current(nodeItself, {}).written;
    return services.flatMap((service) => {
      try {
        const { spec, written } = this.#current(service, service.body);
        const condition = service.drain === undefined ? null : { drain: { reason: service.drain } };
        return entryOf({ spec, condition }, false, this.#site, written, record);
      } catch (error) {
        if (error instanceof BadRequest) return [];
        throw error;
      }
    });
  }

  /** @throws BadRequest if the members would reject these definitions of one service, or of the node. */
  validate({ checks, services: [service] }: Definitions, replacesChecks: boolean): void {
    const owner = service ?? { service: checks[0]?.service ?? '', id: checks[0]?.serviceId ?? '' };
    const kept = this.#state
      .checksOf(owner)
      .filter(({ id }) => !replacesChecks && checks.every((each) => each.id !== id));
    const body = (service ?? this.#state.services.get(keyOf(owner)))?.body ?? { name: owner.service, id: owner.id };
    const { spec, written } = this.#registration(
      owner,
      body,
      [...kept, ...checks].map((each) => memberBodyOf(each, undefined)),
    );
    if (owner.id === '') checkNodeCapacity(written);
    try {
      validatedSpec(spec);
    } catch (error) {
      throw error instanceof RollcallError ? new BadRequest(error.message) : error;
    }
  }

  get #site(): Parameters<typeof entryOf>[2] {
    return { datacenter: this.#state.cluster.datacenter, at: () => 0 };
  }

  #current(owner: Identified, body: Body): Registration {
    const checks = this.#state.checksOf(owner).map((check) => {
      const { output, status } = this.#resultOf(check, new Set());
      return { ...memberBodyOf(check, status), output };
    });
    const { spec, written } = this.#registration(owner, body, checks);
    const maintenance = owner.id === '' ? undefined : this.#reasonOf(owner, 'service');
    return { spec, written: { ...written, maintenance, nodeMaintenance: this.#reasonOf(nodeItself, 'node') } };
  }

  #registration({ id, service }: Identified, body: Body, checks: readonly Body[]): Registration {
    const { meta, ...place } = this.#node();
    const node = id === '' ? { ...place, meta: { ...defaultNodeMeta, ...meta } } : place;
    const fields = new Fields({ ...(id === '' ? { name: service, id: node.name } : body), checks }, '');
    const name = { namespace: 'default', service, id: placedId(id || node.name, node.address) };
    const spec = specOf(
      { fields, namespace: name.namespace, node, isOfAgent: true, replacesChecks: true, agentRuns: true },
      { name, former: undefined, isSeparate: true, nodeMaintenance: undefined, authorize: (check) => check },
    );
    return { spec, written: must(consulFieldsOf({ spec }), 'the fields of a registration') };
  }

  /** @param visited The alias checks that lead here, which may form a cycle. */
  #resultOf(check: CheckDefinition, visited: Set<CheckDefinition>): CheckResult {
    const state = this.#state;
    const running = state.running(check);
    if (running === undefined || running.plan.probing !== undefined || running.plan.ttlMs > 0)
      return running?.result ?? notRun;
    const alias = new Fields(check.body, '').text('AliasService');
    if (alias === '' || visited.has(check)) return { status: 'passing', output: '' };
    visited.add(check);
    const candidates = state.servicesWithId(alias);
    const targets = check.token === undefined ? candidates : servicesMeant(candidates, check.token, this.#permissions);
    const isOut = (target: LocalService): boolean => (target.drain ?? this.#reasonOf(target, 'service')) !== undefined;
    if (targets.length === 0 || targets.some(isOut)) return { status: 'critical', output: '' };
    const results = targets.flatMap((target) => state.checksOf(target)).map((each) => this.#resultOf(each, visited));
    return { status: worstOf(results.map(({ status }) => ({ Status: status }))), output: '' };
  }

  #reasonOf(owner: Identified, subject: 'node' | 'service'): string | undefined {
    const maintenance = this.#state.maintenance.get(keyOf(owner));
    return maintenance?.isEnabled === true ? maintenanceReason(maintenance.reason, subject) : undefined;
  }
}
