import { serviceTarget } from '../../../registry/auth/permissions.ts';
import { retried } from '../../../registry/api/retried-writes.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { HealthReport } from '../../../registry/health/types.ts';
import { must } from '../../../base/assert.ts';
import type { WriteResponse } from '../agent-protocol.ts';
import { isWorthWriting } from '../nodes/agent-reports.ts';
import { type AgentCaller, isHeldBy, LeaseNotHeld } from '../nodes/caller-nodes.ts';
import {
  checkOneService,
  duplicatesOf,
  isScoped,
  registrationFor,
  registrationToChange,
  unknownId,
} from '../nodes/id-lookup.ts';
import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import type { Registered, RegisteredInstances } from './registered.ts';
import { mayChange, type RegistrationDraft } from './registration-draft.ts';
import {
  maintenanceOfNode,
  moveToNode,
  putChecks,
  putNode,
  putService,
  removeCheck,
  reportStatus,
} from './registration-edits.ts';
import type { RegistrationWriter, RegistrationWriterOptions } from './registration-writer.ts';
import type { Status } from './consul-fields.ts';
import type { TrafficApi } from '../../../registry/api/traffic/traffic-api.ts';

/** Undefined, unless the caller is an agent with scoped ids. */
type Decision = WriteResponse | undefined;

export interface RegistrationsOptions extends RegistrationWriterOptions {
  readonly traffic: Pick<TrafficApi, 'reportHealth'>;
}

/**
 * The registrations that programs make through `agent/`. Each is a persistent instance: these programs trust that a
 * registration stays until they remove it, and many never register again.
 */
export class Registrations {
  readonly #registered: RegisteredInstances;
  readonly #options: RegistrationsOptions;
  readonly #writer: RegistrationWriter;

  constructor(options: RegistrationsOptions, writer: RegistrationWriter) {
    this.#options = options;
    this.#writer = writer;
    this.#registered = writer.registered;
  }

  register(fields: Fields, replacesChecks: boolean, by: AgentCaller): Promise<Decision> {
    const { isDirect, namespace, node } = by;
    const agentRuns = by.agentKey !== undefined;
    const definition = { fields, namespace, node, isOfAgent: true, replacesChecks, agentRuns, isDirect };
    return this.#change(by, (draft) => {
      const name = putService(draft, { keepsOtherServices: isRepair(draft, by), ...definition });
      if (agentRuns)
        takeIds(
          draft,
          name,
          fields.parts('Checks').map((check) => check.text('CheckID')),
          by,
        );
      return name;
    });
  }

  deregister(id: string, by: AgentCaller): Promise<Decision> {
    return this.#change(by, (draft) => {
      const [name = registrationToChange(draft, { kind: 'service', id }, by), ...others] = duplicatesOf(draft, id, by);
      for (const each of [name, ...others]) draft.remove(each);
      return name;
    });
  }

  registerCheck(fields: Fields, by: AgentCaller): Promise<Decision> {
    const id = fields.text('ServiceID');
    return this.#change(by, (draft) => {
      const name = id === '' ? putNode(draft, by.node) : registrationToChange(draft, { kind: 'service', id }, by);
      if (!draft.mayChange(name) && !this.#isReadable(name, by)) throw unknownId('service', id);
      const agentRuns = by.agentKey !== undefined;
      // An agent reports only on its own node.
      if (agentRuns && draft.get(name)?.written.node.name !== by.node.name) moveToNode(draft, name, by.node);
      const { written } = must(putChecks(draft, name, [fields], agentRuns)[0], 'a check');
      if (agentRuns) takeIds(draft, name, [written.id], by);
      if (written.type === '') throw new BadRequest('Invalid check: TTL must be > 0 or Interval must be > 0');
      return name;
    });
  }

  deregisterCheck(id: string, by: AgentCaller): Promise<Decision> {
    return this.#change(by, (draft) => {
      const name = registrationToChange(draft, { kind: 'check', id }, by);
      removeCheck(draft, name, id);
      return name;
    });
  }

  /** Records the status that the owner reports for a check, and restarts its TTL. */
  async setStatus(checkId: string, status: Status, output: string, by: AgentCaller): Promise<Decision> {
    const { clock } = this.#options;
    let report: HealthReport | undefined;
    const decision = await this.#change(by, (draft) => {
      const name = registrationToChange(draft, { kind: 'check', id: checkId, isLenient: true }, by);
      const instance = draft.get(name);
      const check = instance?.written.checks.find(({ id }) => id === checkId);
      const keepsOutput =
        instance && check?.byAgent && !isWorthWriting(instance, check, { status, output }, clock.wallMs());
      report = reportStatus(draft, name, checkId, status, keepsOutput ? (check.output ?? '') : output, clock.wallMs());
      return name;
    });
    if (report !== undefined) await this.#restartTtl(report, by);
    return decision;
  }

  /** @param reason Undefined ends the maintenance. As in Consul, a second reason does not replace the first. */
  setMaintenance(id: string, reason: string | undefined, by: AgentCaller): Promise<Decision> {
    return this.#change(by, (draft) => {
      const name = registrationToChange(draft, { kind: 'service', id }, by);
      const maintenance = reason && (draft.get(name)?.written.maintenance ?? reason);
      draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, maintenance } }));
      return name;
    });
  }

  /** Sets the maintenance of the caller's node, for its current and future registrations. */
  async setNodeMaintenance(reason: string | undefined, by: AgentCaller): Promise<void> {
    let hasMore = true;
    const spread = (draft: RegistrationDraft): void => {
      const wanted = maintenanceOfNode(draft, by.node.name);
      const all = this.#registered.onNode(by.namespace, by.node.name);
      const others = all.filter(({ nodeMaintenance }) => nodeMaintenance !== wanted).map(({ name }) => name);
      this.#options.access.check('Register', by.caller, () => others.map(serviceTarget));
      for (const name of others) if (!draft.isFull) markNodeMaintenance(draft, name, wanted);
      hasMore = draft.isFull;
    };
    await this.#write(by, (draft) => {
      markNodeMaintenance(draft, putNode(draft, by.node), reason && (maintenanceOfNode(draft, by.node.name) ?? reason));
      spread(draft);
    });
    // A registration may have overtaken that command, and a large node needs several.
    do await this.#write(by, spread);
    while (hasMore);
  }

  /** The caller's own registrations come first, since another team may use the same ids. */
  async onNode(by: AgentCaller): Promise<readonly Registered[]> {
    await this.#registered.whole(by.signal);
    const all = this.#registered.onNode(by.namespace, by.node.name);
    return [...all.filter(({ name }) => this.#isOwn(name, by)), ...all.filter(({ name }) => !this.#isOwn(name, by))];
  }

  /** Finds the registration for a read by id. */
  async readable(id: string, by: AgentCaller): Promise<InstanceName> {
    const find = (): readonly Registered[] =>
      this.#registered.withId(by.namespace, id).filter(({ name }) => this.#isReadable(name, by));
    await this.#registered.whole(by.signal);
    // Another member may have registered it a moment ago.
    if (find().length === 0) await this.#writer.caughtUp(by.signal);
    return registrationFor({ kind: 'service', id, isLenient: true }, this.#meant(id, find(), by), by, this.#registered);
  }

  /** As `readable`, but only on the caller's node. */
  readableOnNode(id: string, by: AgentCaller): readonly InstanceName[] {
    const all = this.#registered.withIdOnNode(by.namespace, by.node.name, id);
    const readable = all.filter(({ name }) => this.#isReadable(name, by));
    return this.#meant(id, readable, by).map(({ name }) => name);
  }

  /** The caller's own registrations with this id, else the others. @throws BadRequest if that is ambiguous. */
  #meant(id: string, readable: readonly Registered[], by: AgentCaller): readonly Registered[] {
    // The record of a node has the node's name as its id, which a service may have too.
    const services = readable.filter(({ record }) => record === undefined);
    // Any machine can add the same id to this node through the catalog.
    const ofAgent = services.filter(({ isOfAgent, node }) => isOfAgent && node === by.node.name);
    const all = [by.agentKey === undefined ? [] : ofAgent, services].find(({ length }) => length > 0) ?? readable;
    const own = all.filter(({ name }) => this.#isOwn(name, by));
    // Another team's service must not take the place of one that has gone.
    const hadOwn = (each: Registered): boolean =>
      each.node === by.node.name &&
      this.#registered.formerUsersOf(each).some((service) => this.#isOwn({ ...each.name, service }, by));
    const meant = own.length > 0 || all.some(hadOwn) ? own : all;
    const onNode = meant.filter(({ node }) => node === by.node.name);
    checkOneService(this.#options.access, { kind: 'service', id }, onNode, 'Use agent/health/service/name/NAME');
    return meant;
  }

  /** @param edit Returns the registration that it has changed. */
  async #change(by: AgentCaller, edit: (draft: RegistrationDraft) => InstanceName): Promise<Decision> {
    let decision: Decision;
    await this.#write(by, (draft) => {
      const name = edit(draft);
      const Replaced = by.replaces?.filter((service) => draft.mayChange({ ...name, service })) ?? [];
      decision = isScoped(draft, by) ? { Service: name.service, Replaced } : undefined;
    });
    return decision;
  }

  #write(by: AgentCaller, edit: (draft: RegistrationDraft) => void): Promise<void> {
    return this.#writer.write(by, (draft) => {
      if (by.agentKey !== undefined && !isHeldBy(draft.recordOf(by.node.name), by)) {
        throw new LeaseNotHeld(`The agent does not hold the lease of node ${by.node.name}; see its log`);
      }
      edit(draft);
    });
  }

  async #restartTtl(report: HealthReport, { caller }: AgentCaller): Promise<void> {
    const { clock, traffic } = this.#options;
    try {
      await retried(() => traffic.reportHealth(report, caller), clock);
    } catch (error) {
      // A later request has removed the instance or its check.
      const isGone = error instanceof RollcallError && ['UNKNOWN_INSTANCE', 'INVALID_FIELD'].includes(error.reason);
      if (!isGone) throw error;
    }
  }

  #isOwn(name: InstanceName, { caller }: AgentCaller): boolean {
    return mayChange(this.#options.access, caller, name);
  }

  #isReadable(name: InstanceName, { caller }: AgentCaller): boolean {
    return this.#options.access.sees(caller, serviceTarget(name));
  }
}

function markNodeMaintenance(draft: RegistrationDraft, name: InstanceName, reason: string | undefined): void {
  draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, nodeMaintenance: reason } }));
}

function isRepair(draft: RegistrationDraft, by: AgentCaller): boolean {
  return isScoped(draft, by) && by.replaces === undefined;
}

/**
 * As in Consul, a registration takes over its ids from other registrations on the node. With scoped ids, those that the
 * caller may not change keep theirs. Without scoped ids, the agent cannot hold both, so the caller needs permission to
 * change them.
 */
function takeIds(draft: RegistrationDraft, name: InstanceName, checkIds: readonly string[], by: AgentCaller): void {
  const { namespace, registered } = draft.options;
  const { id, isNode, node } = must(draft.get(name), 'a registration').written;
  const taken = new Set(checkIds);
  const scoped = isScoped(draft, by);
  const isKept = (other: InstanceName): boolean =>
    other.service === name.service ? other.id === name.id : scoped && (isRepair(draft, by) || !draft.mayChange(other));
  for (const other of registered.onNode(namespace, node.name)) {
    if (isKept(other.name)) continue;
    if (!scoped && other.id === id && other.record === undefined && !isNode) draft.remove(other.name);
    for (const checkId of other.checkIds) if (taken.has(checkId)) removeCheck(draft, other.name, checkId);
  }
}
