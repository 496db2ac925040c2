import { serviceTarget } from '../../../registry/api/allowed-commands.ts';
import { retried } from '../../../registry/api/retried-writes.ts';
import type { TrafficApi } from '../../../registry/api/traffic/traffic-types.ts';
import { RollcallError } from '../../../base/errors.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { HealthReport } from '../../../registry/health/types.ts';
import { must } from '../../../base/assert.ts';
import { isWorthWriting } from '../nodes/agent-reports.ts';
import { type AgentCaller, isHeldBy, LeaseNotHeld } from '../nodes/caller-nodes.ts';
import { registrationFor, unknownId } from '../nodes/id-lookup.ts';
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

  register(fields: Fields, replacesChecks: boolean, by: AgentCaller): Promise<void> {
    const { isDirect, namespace, node } = by;
    const agentRuns = by.agentKey !== undefined;
    return this.#write(by, (draft) => {
      const name = putService(draft, { fields, namespace, node, isOfAgent: true, replacesChecks, agentRuns, isDirect });
      if (agentRuns) takeIds(draft, name);
    });
  }

  deregister(id: string, by: AgentCaller): Promise<void> {
    return this.#write(by, (draft) => draft.remove(this.#withId(draft, id, by)));
  }

  registerCheck(fields: Fields, by: AgentCaller): Promise<void> {
    const id = fields.text('ServiceID');
    return this.#write(by, (draft) => {
      const name = id === '' ? putNode(draft, by.node) : this.#withId(draft, id, by);
      if (!draft.mayChange(name) && !this.#isReadable(name, by)) throw unknownId('service', id);
      const agentRuns = by.agentKey !== undefined;
      // An agent reports only on its own node.
      if (agentRuns && draft.get(name)?.written.node.name !== by.node.name) moveToNode(draft, name, by.node);
      const [check] = putChecks(draft, name, [fields], agentRuns);
      if (agentRuns) takeIds(draft, name);
      if (check?.written.type === '') throw new BadRequest('Invalid check: TTL must be > 0 or Interval must be > 0');
    });
  }

  deregisterCheck(id: string, by: AgentCaller): Promise<void> {
    return this.#write(by, (draft) => removeCheck(draft, this.#withCheck(draft, id, by), id));
  }

  /** Records the status that the owner reports for a check, and restarts its TTL. */
  async setStatus(checkId: string, status: Status, output: string, by: AgentCaller): Promise<void> {
    const { clock } = this.#options;
    let report: HealthReport | undefined;
    await this.#write(by, (draft) => {
      const name = this.#withCheck(draft, checkId, by, true);
      const instance = draft.get(name);
      const check = instance?.written.checks.find(({ id }) => id === checkId);
      const keepsOutput =
        instance && check?.byAgent && !isWorthWriting(instance, check, { status, output }, clock.wallMs());
      report = reportStatus(draft, name, checkId, status, keepsOutput ? (check.output ?? '') : output, clock.wallMs());
    });
    if (report !== undefined) await this.#restartTtl(report, by);
  }

  /** @param reason Undefined ends the maintenance. As in Consul, a second reason does not replace the first. */
  setMaintenance(id: string, reason: string | undefined, by: AgentCaller): Promise<void> {
    return this.#write(by, (draft) => {
      const name = this.#withId(draft, id, by);
      const maintenance = reason && (draft.get(name)?.written.maintenance ?? reason);
      draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, maintenance } }));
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
    const all = find();
    const own = all.filter(({ name }) => this.#isOwn(name, by));
    return registrationFor({ kind: 'service', id, isLenient: true }, own.length > 0 ? own : all, by, this.#registered);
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

  #withId(draft: RegistrationDraft, id: string, by: AgentCaller): InstanceName {
    const matches = draft.preferChangeable(this.#registered.withId(by.namespace, id));
    return registrationFor({ kind: 'service', id }, matches, by, this.#registered);
  }

  #withCheck(draft: RegistrationDraft, id: string, by: AgentCaller, isLenient = false): InstanceName {
    const matches = draft.preferChangeable(this.#registered.withCheck(by.namespace, id));
    return registrationFor({ kind: 'check', id, isLenient }, matches, by, this.#registered);
  }
}

function markNodeMaintenance(draft: RegistrationDraft, name: InstanceName, reason: string | undefined): void {
  draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, nodeMaintenance: reason } }));
}

/** An agent knows a registration only by its id. Taking an id thus removes its former user, which needs permission. */
function takeIds(draft: RegistrationDraft, name: InstanceName): void {
  const { namespace, registered } = draft.options;
  const { checks, id, isNode, node } = must(draft.get(name), 'a registration').written;
  const checkIds = new Set(checks.map((check) => check.id));
  for (const other of registered.onNode(namespace, node.name)) {
    if (other.name.service === name.service && other.name.id === name.id) continue;
    if (other.id === id && other.record === undefined && !isNode) draft.remove(other.name);
    for (const checkId of other.checkIds) if (checkIds.has(checkId)) removeCheck(draft, other.name, checkId);
  }
}
