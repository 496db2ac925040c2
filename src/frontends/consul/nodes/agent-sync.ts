import { createHash } from 'node:crypto';
import type { Replica } from '../../../core/replica/types.ts';
import { accessTableName, rolesIn } from '../../../core/state-machine/tables/access-table.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { failedCheckReason } from '../../../domain/released-texts.ts';
import { nodeService } from '../../../domain/instances/placed-id.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { retried } from '../../../registry/api/retried-writes.ts';
import type { Caller } from '../../../registry/api/types.ts';
import type { Access } from '../../../registry/auth/access.ts';
import type { HealthReport } from '../../../registry/health/types.ts';
import { must } from '../../../base/assert.ts';
import type { PermissionsResponse, SyncResponse } from '../agent-protocol.ts';
import { fieldsOf } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import { serfHealth } from '../registrations/check-state.ts';
import type { ConsulFields } from '../registrations/consul-fields.ts';
import { RegistrationDraft } from '../registrations/registration-draft.ts';
import { moveToNode, putAgentNode, putNode, reportStatus } from '../registrations/registration-edits.ts';
import type { RegistrationWriter } from '../registrations/registration-writer.ts';
import type { RegistrationsOptions } from '../registrations/registrations.ts';
import { checksIn } from '../registrations/stored-checks.ts';
import type { ConsulRequest } from '../request.ts';
import { applyOverdue, applyReport, digestOf, type NodeReport, parseReport, reportedId } from './agent-reports.ts';
import { defaultNodeMeta } from './agent-shapes.ts';
import { type AgentCaller, hasLiveAgent, isHeldBy, LeaseNotHeld, ownerOf } from './caller-nodes.ts';

type InstanceEdit = (draft: RegistrationDraft, name: InstanceName) => void;

/** Enough for every check of a node with its longest output. */
const bodyBytesMax = 9 * 1024 * 1024;

interface Rules {
  /** The cluster id and revision of these rules. */
  readonly source: string;
  readonly digest: number;
  readonly names: readonly string[];
}

/** Lists a caller's own permissions, which its agent applies while no member responds. */
export class CallerPermissions {
  readonly #access: Access;
  readonly #replica: Pick<Replica, 'clusterId' | 'state'>;
  #rules: Rules | undefined;

  constructor(access: Access, replica: Pick<Replica, 'clusterId' | 'state'>) {
    this.#access = access;
    this.#replica = replica;
  }

  /** Changes with the roles and tokens, the cluster, and this member's `auth.enforce` and `auth.administrators`. */
  get revision(): number {
    return this.#current().digest;
  }

  of(caller: Caller, namespace: string): PermissionsResponse {
    const access = this.#access;
    if (caller.problem !== undefined && access.enforcement === 'on') throw caller.problem;
    const prefix = `${namespace}/`;
    const patternsFor = (verb: 'read' | 'register'): readonly string[] => {
      if (access.enforcement !== 'on' || access.may(caller, verb, `${prefix}*`)) return ['*'];
      const names = this.#current().names.filter((name) => name.startsWith(prefix) && access.may(caller, verb, name));
      return names.map((name) => name.slice(prefix.length));
    };
    const { expiresMs: ExpiresMs } = caller;
    return { Revision: this.revision, Read: patternsFor('read'), Register: patternsFor('register'), ExpiresMs };
  }

  /** Cached, because all agents request their permissions at about the same time after a role changes. */
  #current(): Rules {
    const access = this.#access;
    const source = `${this.#replica.clusterId} ${access.revision}`;
    if (this.#rules?.source === source) return this.#rules;
    const table = this.#replica.state.table(accessTableName);
    const rules = [...rolesIn(table)].flatMap((role) => role.rules);
    const names = [...new Set(rules.filter(({ kind }) => kind === 'service').map(({ name }) => name))];
    const administrators = [...access.administrators].sort();
    const hash = createHash('sha256').update(JSON.stringify([source, access.enforcement, administrators]));
    return (this.#rules = { source, digest: hash.digest().readUIntBE(0, 6), names });
  }
}

/** Serves the periodic request by which an agent renews its lease and reports its node. */
export class AgentSync {
  readonly #options: RegistrationsOptions;
  readonly #writer: RegistrationWriter;
  readonly #permissions: CallerPermissions;

  constructor(options: RegistrationsOptions, writer: RegistrationWriter) {
    this.#options = options;
    this.#writer = writer;
    this.#permissions = new CallerPermissions(options.access, options.replica);
  }

  permissionsOf({ caller, namespace }: AgentCaller): PermissionsResponse {
    return this.#permissions.of(caller, namespace);
  }

  /** Throws unless the caller may act as an agent. */
  authorize({ agentKey, caller, namespace }: AgentCaller): void {
    this.#options.access.check('Register', caller, () => [`${namespace}/${nodeService}`]);
    if (agentKey === undefined) throw new BadRequest('This path is only for `rollcall agent`');
  }

  async sync(request: ConsulRequest, by: AgentCaller): Promise<SyncResponse> {
    const { clock, replica } = this.#options;
    await this.#writer.caughtUp(by.signal);
    this.authorize(by);
    const fields = await fieldsOf(request.request, bodyBytesMax);
    const record = this.#recordOf(by, by.node.name);
    checkAvailable(record, by);
    // DNS ignores the case of names.
    const namesake = this.#writer.registered.nodeNamed(by.namespace, by.node.name);
    if (namesake !== undefined && !isHeldBy(record, by)) checkAvailable(this.#recordOf(by, namesake.name), by);
    const isAlive = hasLiveAgent(record);
    const report = parseReport(fields, isAlive, levelAllows(replica.state.featureLevel, 'scoped-agent-ids'));
    const renew = (): Promise<void> => this.#renew(by, fields.pairs('Meta'));
    // A node whose lease had expired must not become callable with its old check results.
    if (isAlive) await renew();
    if (report.overdue.size > 0) {
      await this.#editNode(request, { reason: failedCheckReason, ...this.#asMember(by) }, by.node.name, (draft, name) =>
        applyOverdue(draft, name, report, clock.wallMs()),
      );
    }
    await this.#editNode(request, this.#asMember(by), by.node.name, (draft, name) =>
      applyReport(draft, name, report, clock.wallMs()),
    );
    if (fields.flag('IsLeaving')) {
      await this.#endLease(by);
    } else {
      if (!isAlive) await renew();
      await this.#removeFormerNodes(request, by);
      await this.#adopt(request, by);
    }
    return this.#response(request, by, report);
  }

  /**
   * Ends the lease. Remaining services stay and become critical with the node, since the agent could not restore them.
   */
  #endLease(by: AgentCaller): Promise<void> {
    const { namespace, node } = by;
    return this.#writer.write(this.#asMember(by), (draft) => {
      const name = this.#writer.registered.recordEntry(namespace, node.name)?.name;
      if (name === undefined || !isHeldBy(draft.recordOf(node.name), by)) return;
      if (this.#namesOn(by, node.name).length === 1) draft.remove(name);
      else reportStatus(draft, name, serfHealth.id, 'critical', 'The agent has left', this.#options.clock.wallMs());
    });
  }

  /**
   * Removes what the agent registered under a former name. Nodes at other addresses stay, even with the same secret.
   */
  async #removeFormerNodes(request: ConsulRequest, by: AgentCaller): Promise<void> {
    for (const { name: former } of this.#writer.registered.nodesAt(by.namespace, by.node.address)) {
      if (former === by.node.name || !isHeldBy(this.#recordOf(by, former), by)) continue;
      await this.#editNode(request, this.#asMember(by), former, (draft, name) => {
        if (draft.get(name)?.written.agentRuns) draft.remove(name);
      });
      // Remove the node record last: after a failure, the next sync needs it to find the remaining registrations.
      await this.#editNode(request, this.#asMember(by), former, (draft, name) => {
        if (name.service === nodeService) draft.remove(name);
      });
    }
  }

  async #renew(by: AgentCaller, meta: Readonly<Record<string, string>>): Promise<void> {
    const { clock, traffic } = this.#options;
    let report: HealthReport | undefined;
    await this.#writer.write(by, (draft) => {
      checkAvailable(draft.recordOf(by.node.name), by);
      report = putAgentNode(draft, { ...by.node, meta: { ...defaultNodeMeta, ...meta } }, ownerOf(by));
    });
    await retried(() => traffic.reportHealth(must(report, 'a report'), by.caller), clock);
  }

  /** Moves the registrations that programs on the agent's machine made directly to the agent's node. */
  async #adopt(request: ConsulRequest, by: AgentCaller): Promise<void> {
    const { namespace, node } = by;
    // An agent can advertise any address. Unless it calls from there, it needs the permission for each service.
    const context = by.address === node.address ? this.#asMember(by) : by;
    for (const { name: former } of this.#writer.registered.nodesAt(namespace, node.address)) {
      const record = this.#recordOf(by, former);
      const hasState = record !== undefined && (record.checks.length > 0 || record.nodeMaintenance !== undefined);
      // A member's node keeps its checks and maintenance, and so the services that depend on them.
      if (former === node.name || record?.owner !== undefined || (hasState && former !== node.address)) continue;
      const editRecords = (edit: InstanceEdit): Promise<void> =>
        this.#editNode(request, context, former, (draft, name) => {
          if (name.service === nodeService && former === node.address) edit(draft, name);
        });
      await editRecords((draft, name) => copyRecord(draft, name, by));
      await this.#editNode(request, context, former, (draft, name) => {
        const { agent, agentRuns, id = '' } = draft.get(name)?.written ?? {};
        const isFree = draft.withId(node.name, id).every((each) => each.record !== undefined);
        if (agent && !agentRuns && isFree && draft.mayChange(name)) moveToNode(draft, name, node);
      });
      if (this.#namesOn(by, former).length === 1) await editRecords((draft, name) => draft.remove(name));
    }
  }

  /** Edits the registrations of a node, in as many commands as their changes need; usually none. */
  async #editNode({ work }: ConsulRequest, by: AgentCaller, node: string, edit: InstanceEdit): Promise<void> {
    const pending: InstanceName[] = [];
    await work.forEach(this.#namesOn(by, node), (name) => {
      const trial = this.#draft(by);
      edit(trial, name);
      if (trial.changed().length > 0) pending.push(name);
    });
    while (pending.length > 0) {
      let count = 0;
      await this.#writer.write(by, (draft) => {
        checkAvailable(draft.recordOf(by.node.name), by);
        count = 0;
        for (const name of pending) {
          if (draft.get(name)?.written.node.name === node) edit(draft, name);
          count += 1;
          if (draft.isFull) break;
        }
      });
      pending.splice(0, count);
    }
  }

  async #response({ datacenter, work }: ConsulRequest, by: AgentCaller, report: NodeReport): Promise<SyncResponse> {
    const Services: SyncResponse['Services'][number][] = [];
    const Checks: string[] = [];
    const Maintenance: string[] = [];
    await work.forEach(this.#namesOn(by, by.node.name), (name) => {
      const instance = this.#draft(by).get(name);
      if (instance === undefined) return;
      const { agentRuns, checks, id, isNode, maintenance, nodeMaintenance } = instance.written;
      const idOf = (plain: string): string => reportedId(report, name.service, plain);
      const Drain = instance.condition?.drain ? (instance.condition.drain.reason ?? '') : undefined;
      if (agentRuns) Services.push({ ID: idOf(id), Digest: digestOf(instance, by.node.address), Drain });
      for (const check of checks) if (check.byAgent || check.type === 'alias') Checks.push(idOf(check.id));
      if (isNode && nodeMaintenance !== undefined) Maintenance.push('');
      if (agentRuns && maintenance !== undefined) Maintenance.push(idOf(id));
    });
    const cluster = { PermissionsRevision: this.#permissions.revision, Datacenter: datacenter };
    return { IsScoped: report.isScoped, Services, Checks, Maintenance, ...cluster };
  }

  /** The lease entitles an agent to report on its node: a check must be able to fail after its token has expired. */
  #asMember(by: AgentCaller): AgentCaller {
    return { ...by, caller: { actor: `member:${this.#options.replica.memberId}`, origin: by.caller.origin } };
  }

  #namesOn({ namespace }: AgentCaller, node: string): readonly InstanceName[] {
    return this.#writer.registered.onNode(namespace, node).map(({ name }) => name);
  }

  #recordOf({ namespace }: AgentCaller, node: string): ConsulFields | undefined {
    return this.#writer.registered.recordEntry(namespace, node)?.recordFields;
  }

  #draft({ caller, namespace }: AgentCaller): RegistrationDraft {
    const { access, replica } = this.#options;
    return new RegistrationDraft({
      access,
      caller,
      namespace,
      registered: this.#writer.registered,
      state: replica.state,
    });
  }
}

function checkAvailable(record: ConsulFields | undefined, by: AgentCaller): void {
  if (!hasLiveAgent(record) || isHeldBy(record, by)) return;
  throw new LeaseNotHeld(
    `Node name ${by.node.name} is reserved by the agent at ${record?.node.address}; choose another with --node, or ` +
      'stop that agent and wait 30 s',
  );
}

/** Adds the checks and the maintenance of another node's record to the caller's node. */
function copyRecord(draft: RegistrationDraft, name: InstanceName, by: AgentCaller): void {
  const former = draft.get(name);
  if (former === undefined) return;
  draft.edit(putNode(draft, by.node), ({ checks, written }) => ({
    checks: [
      ...checks,
      ...checksIn(former).filter((each) => checks.every((own) => own.written.id !== each.written.id)),
    ],
    written: { ...written, nodeMaintenance: written.nodeMaintenance ?? former.written.nodeMaintenance },
  }));
}
