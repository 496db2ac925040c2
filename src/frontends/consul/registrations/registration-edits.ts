import { nodeService, placedId } from '../../../domain/instances/placed-id.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { checkName } from '../../../registry/health/separate-checks.ts';
import type { HealthReport } from '../../../registry/health/types.ts';
import { ServerError } from '../request.ts';
import { BadRequest } from '../parameters.ts';
import { serfHealth } from './check-state.ts';
import { checkNodeCapacity, continuedCheck, outputLengthMax } from './stored-checks.ts';
import { authorizedCheck } from './aliases.ts';
import { Fields } from '../body.ts';
import { type DefinedCheck, definedCheck } from './check-definition.ts';
import type { Edit, RegistrationDraft } from './registration-draft.ts';
import { type Definition, serviceIn, specOf } from './registration.ts';
import type { Status, StoredNode } from './consul-fields.ts';

// The edits that `agent/` and `catalog/` have in common.

/** An output that changes with every heartbeat is written only this often. */
const outputEveryMs = 60_000;
/** The lease of an agent on its node. */
const agentCheck = {
  CheckID: serfHealth.id,
  Name: serfHealth.name,
  TTL: '30s',
  Status: 'passing',
  Output: 'Agent alive and reachable',
};

/** Registers a service. It replaces the caller's other registrations with its id on the node. */
export function putService(draft: RegistrationDraft, definition: Definition): InstanceName {
  const { node } = definition;
  const name = instanceNameOf(draft, definition);
  const replaced = replacedBy(draft, definition, name);
  // A service that is renamed through the catalog keeps its checks.
  const [renamed] = definition.isOfAgent ? [] : replaced;
  const former = draft.get(name) ?? (renamed && draft.get(renamed));
  const nodeMaintenance = maintenanceOfNode(draft, node.name);
  const authorize = (check: DefinedCheck): DefinedCheck => authorizedCheck(draft, node.name, check);
  draft.put(name, specOf(definition, { name, former, isSeparate: draft.isSeparate, nodeMaintenance, authorize }));
  for (const other of replaced) draft.remove(other);
  // No command can require that an id is unused, so a concurrent registration may have taken it too. The later one
  // wins.
  draft.followUps.push((after) => {
    const incarnationOf = ({ namespace, service, id }: InstanceName): number =>
      after.options.state.incarnationOf(namespace, service, id) ?? 0;
    for (const other of replacedBy(after, definition, name)) {
      if (incarnationOf(other) < incarnationOf(name) && after.get(name) !== undefined) after.remove(other);
    }
  });
  return name;
}

function replacedBy(draft: RegistrationDraft, definition: Definition, name: InstanceName): InstanceName[] {
  const sameId = draft
    .withId(definition.node.name, serviceIn(definition, draft.isSeparate).id)
    .map((each) => each.name);
  return sameId.filter((other) => {
    const isSelf = other.service === name.service && other.id === name.id;
    // A service may have the name of its node as its id.
    const isSameKind = (other.service === nodeService) === (name.service === nodeService);
    const isKept = definition.keepsOtherServices === true && other.service !== name.service;
    return !isSelf && isSameKind && !isKept && draft.mayChange(other);
  });
}

/** A Consul id is unique only on its node, so the native id adds the instance's address or the node's name. */
function instanceNameOf(draft: RegistrationDraft, definition: Definition): InstanceName {
  const { isOfAgent, namespace, node } = definition;
  const { address, agentRuns, id, name } = serviceIn(definition, draft.isSeparate);
  const service = name.toLowerCase();
  const atNode = { namespace, service, id: placedId(id, node.name) };
  if (service === nodeService && !isOfAgent) return atNode;
  const known = draft.withId(node.name, id).find((each) => each.name.service === service);
  if (!isOfAgent) return known?.name ?? atNode;
  if (agentRuns && known?.address === address) return known.name;
  const atAddress = { namespace, service, id: placedId(id, address) };
  // Several agents may register one address, such as a virtual IP address.
  const other = agentRuns ? draft.get(atAddress)?.written : undefined;
  return other?.agentRuns && other.node.name !== node.name ? atNode : atAddress;
}

/** Registers the record of the node itself. If it has an agent, only that changes its address and metadata. */
export function putNode(draft: RegistrationDraft, node: StoredNode): InstanceName {
  const record = draft.recordOf(node.name);
  return putRecord(draft, record?.owner === undefined ? node : record.node);
}

/** Registers the node of an agent. Each use of the returned report renews the agent's lease. Needs feature level 9. */
export function putAgentNode(draft: RegistrationDraft, node: StoredNode, owner: string): HealthReport {
  if (!draft.isSeparate) throw new ServerError('Agents need feature level 9: upgrade all members first');
  const name = putRecord(draft, node);
  putChecks(draft, name, [new Fields(agentCheck, '')]);
  draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, owner } }));
  return ttlReport(draft, name, serfHealth.id);
}

/** Moves a service to another node. Members keep running its checks. */
export function moveToNode(draft: RegistrationDraft, name: InstanceName, node: StoredNode): void {
  const moved = {
    node: { name: node.name, address: node.address },
    nodeMaintenance: maintenanceOfNode(draft, node.name),
  };
  draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, ...moved } }));
}

function putRecord(draft: RegistrationDraft, node: StoredNode): InstanceName {
  const fields = new Fields({ Name: nodeService, ID: node.name }, '');
  const { namespace } = draft.options;
  return putService(draft, { fields, namespace, node, isOfAgent: false, replacesChecks: false });
}

/** The reason for the node's maintenance, or undefined if it is in service. */
export function maintenanceOfNode(draft: RegistrationDraft, node: string): string | undefined {
  return draft.recordOf(node)?.nodeMaintenance;
}

/** Adds checks to an instance, or replaces those with the same ids. Returns the new checks. */
export function putChecks(
  draft: RegistrationDraft,
  name: InstanceName,
  definitions: readonly Fields[],
  agentRuns: boolean = false,
): readonly DefinedCheck[] {
  const [endpoint] = draft.get(name)?.spec.endpoints ?? [];
  const added = new Map<string, DefinedCheck>();
  draft.edit(name, ({ checks, written }) => {
    const at = { address: endpoint?.address ?? '', port: endpoint?.port ?? 0 };
    const { isSeparate } = draft;
    const service = { id: written.id, name: written.name ?? name.service, node: written.node.name, ...at };
    const all = new Map(checks.map((check) => [check.written.id, check]));
    for (const fields of definitions) {
      const defined = definedCheck(fields, { ...service, isSeparate, agentRuns: agentRuns && isSeparate }, '');
      const check = authorizedCheck(draft, written.node.name, defined);
      const { byAgent, id, status } = check.written;
      // External monitors report a status by registering the check again.
      all.set(id, status === undefined || byAgent ? continuedCheck(check, all.get(id)?.written) : check);
      added.set(id, check);
    }
    return { written, checks: [...all.values()] };
  });
  // Whoever adds checks to the node of an agent must leave space for its lease.
  const record = draft.get(name)?.written;
  const isLease = added.size === 1 && added.has(serfHealth.id);
  if (record?.owner !== undefined && !isLease) checkNodeCapacity(record);
  return [...added.values()];
}

export function removeCheck(draft: RegistrationDraft, name: InstanceName, id: string): void {
  draft.edit(name, ({ checks, written }) => ({ written, checks: checks.filter((each) => each.written.id !== id) }));
}

/** Records the status that an owner or agent reports. Returns the report that restarts the TTL, if members keep one. */
export function reportStatus(
  draft: RegistrationDraft,
  name: InstanceName,
  checkId: string,
  status: Status,
  output: string,
  nowMs: number,
): HealthReport | undefined {
  const ageMs = nowMs - Number(draft.get(name)?.meta?.modifyTimeMs ?? 0);
  let report: HealthReport | undefined;
  const edit: Edit = ({ checks, written: all }) => {
    const { native, written: check } = checks.find(({ written }) => written.id === checkId) ?? {};
    if (check?.status === undefined) throw new BadRequest(`The members run the check ${JSON.stringify(checkId)}`);
    report = native && ttlReport(draft, name, checkId);
    const { byAgent, failure, output: former = '' } = check;
    // An agent limits its own reports, and does not repeat them.
    const isThrottled = former !== '' && ageMs < outputEveryMs && !byAgent && failure === undefined;
    const keepsOutput = former === output.slice(0, outputLengthMax) || isThrottled;
    const pending = status === 'critical' ? check.pending : undefined;
    const written = check.status === status && keepsOutput ? check : { ...check, status, output, pending };
    return { written: all, checks: checks.map((each) => (each.written === check ? { ...each, written } : each)) };
  };
  draft.edit(name, edit, 'report');
  return report;
}

function ttlReport({ isSeparate }: RegistrationDraft, name: InstanceName, checkId: string): HealthReport {
  return { name: isSeparate ? checkName(name, checkId) : name, failing: false, incarnation: 0 };
}
