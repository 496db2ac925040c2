import { serviceTarget } from '../../../registry/api/allowed-commands.ts';
import { retried } from '../../../registry/api/retried-writes.ts';
import type { TrafficApi } from '../../../registry/api/traffic/traffic-types.ts';
import { RollcallError } from '../../../base/errors.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import type { HealthReport } from '../../../registry/health/types.ts';
import { NotFound } from '../request.ts';
import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import type { Registered, RegisteredInstances } from './registered.ts';
import { mayChange, type RegistrationDraft } from './registration-draft.ts';
import { maintenanceOfNode, putChecks, putNode, putService, removeCheck, reportStatus } from './registration-edits.ts';
import type { RegistrationWriter, RegistrationWriterOptions, WriteContext } from './registration-writer.ts';
import type { Status, StoredNode } from './consul-fields.ts';

export interface RegistrationsOptions extends RegistrationWriterOptions {
  readonly traffic: Pick<TrafficApi, 'reportHealth'>;
}

/** A caller of `agent/`. */
export interface AgentCaller extends WriteContext {
  readonly node: StoredNode;
  /** The address that it calls from. */
  readonly address: string;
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
    const definition = { fields, namespace: by.namespace, node: by.node, isOfAgent: true, replacesChecks };
    return this.#writer.write(by, (draft) => putService(draft, definition));
  }

  deregister(id: string, by: AgentCaller): Promise<void> {
    return this.#writer.write(by, (draft) => draft.remove(this.#withId(draft, id, by)));
  }

  registerCheck(fields: Fields, by: AgentCaller): Promise<void> {
    const id = fields.text('ServiceID');
    return this.#writer.write(by, (draft) => {
      const name = id === '' ? putNode(draft, by.node) : this.#withId(draft, id, by);
      if (!draft.mayChange(name) && !this.#isReadable(name, by)) throw unknown('service', id);
      const [check] = putChecks(draft, name, [fields]);
      if (check?.written.type === '') throw new BadRequest('Invalid check: TTL must be > 0 or Interval must be > 0');
    });
  }

  deregisterCheck(id: string, by: AgentCaller): Promise<void> {
    return this.#writer.write(by, (draft) => removeCheck(draft, this.#withCheck(draft, id, by), id));
  }

  /** Records the status that the owner reports for a check, and restarts its TTL. */
  async setStatus(checkId: string, status: Status, output: string, by: AgentCaller): Promise<void> {
    const { clock } = this.#options;
    let report: HealthReport | undefined;
    await this.#writer.write(by, (draft) => {
      report = reportStatus(draft, this.#withCheck(draft, checkId, by), checkId, status, output, clock.wallMs());
    });
    if (report !== undefined) await this.#restartTtl(report, by);
  }

  /** @param reason Undefined ends the maintenance. */
  setMaintenance(id: string, reason: string | undefined, by: AgentCaller): Promise<void> {
    return this.#writer.write(by, (draft) => {
      const name = this.#withId(draft, id, by);
      draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, maintenance: reason } }));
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
    await this.#writer.write(by, (draft) => {
      markNodeMaintenance(draft, putNode(draft, by.node), reason);
      spread(draft);
    });
    // A registration may have overtaken that command, and a large node needs several.
    do await this.#writer.write(by, spread);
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
    return meant(own.length > 0 ? own : all, 'service', id, by);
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
    return meant(draft.preferChangeable(this.#registered.withId(by.namespace, id)), 'service', id, by);
  }

  #withCheck(draft: RegistrationDraft, id: string, by: AgentCaller): InstanceName {
    return meant(draft.preferChangeable(this.#registered.withCheck(by.namespace, id)), 'check', id, by);
  }
}

function markNodeMaintenance(draft: RegistrationDraft, name: InstanceName, reason: string | undefined): void {
  draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, nodeMaintenance: reason } }));
}

/** The match on the caller's machine, or else the only match. */
function meant(matches: readonly Registered[], kind: 'service' | 'check', id: string, by: AgentCaller): InstanceName {
  // The record of a node has the node's name as its id, which a service may have too.
  const services = matches.filter(({ record }) => kind === 'check' || record === undefined);
  const all = services.length > 0 ? services : matches;
  const own = all.filter(({ address, node }) => node === by.node.name || address === by.address);
  const [found, other] = own.length > 0 ? own : all;
  if (found === undefined) throw unknown(kind, id);
  if (other === undefined) return found.name;
  throw new BadRequest(
    `Several machines have registered ${kind} ID ${JSON.stringify(id)}, and the caller's address does not identify ` +
      'one of them: nothing was changed. Give each a unique id',
  );
}

function unknown(kind: 'service' | 'check', id: string): NotFound {
  return new NotFound(`Unknown ${kind} ID ${JSON.stringify(id)}: nothing is registered with it`);
}
