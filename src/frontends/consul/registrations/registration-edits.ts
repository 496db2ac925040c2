import { nodeService } from '../../../base/instances/placed-id.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { authorizedCheck } from './aliases.ts';
import { Fields } from '../body.ts';
import { type DefinedCheck, definedCheck } from './check-definition.ts';
import type { RegistrationDraft } from './registration-draft.ts';
import { type Definition, nodeRecordName, specOf } from './registration.ts';
import type { StoredNode } from './consul-fields.ts';

// The edits that `agent/` and `catalog/` have in common.

/** Registers a service. It replaces the caller's other registrations with its id on the node. */
export function putService(draft: RegistrationDraft, definition: Definition): InstanceName {
  const { namespace, node } = definition;
  const { id, service } = specOf(definition, undefined);
  const name = { namespace, service: service ?? '', id: id ?? '' };
  const former = draft.get(name);
  const nodeMaintenance = maintenanceOfNode(draft, node.name);
  const authorize = (check: DefinedCheck): DefinedCheck => authorizedCheck(draft, node.name, check);
  draft.put(name, specOf({ ...definition, nodeMaintenance }, former, authorize));
  for (const { name: other } of draft.withId(node.name, draft.get(name)?.written.id ?? '')) {
    const isSelf = other.service === name.service && other.id === name.id;
    // A service may have the name of its node as its id.
    const isSameKind = (other.service === nodeService) === (name.service === nodeService);
    if (!isSelf && isSameKind && draft.mayChange(other)) draft.remove(other);
  }
  return name;
}

/** Registers the record of the node itself. */
export function putNode(draft: RegistrationDraft, node: StoredNode): InstanceName {
  const fields = new Fields({ Name: nodeService, ID: node.name }, '');
  const { namespace } = draft.options;
  return putService(draft, { fields, namespace, node, isOfAgent: false, replacesChecks: false });
}

/** The reason for the node's maintenance, or undefined if it is in service. */
export function maintenanceOfNode(draft: RegistrationDraft, node: string): string | undefined {
  const name = nodeRecordName(draft.options.namespace, node);
  return name && draft.get(name)?.written.nodeMaintenance;
}

/** Adds checks to an instance, or replaces those with the same ids. Returns the new checks. */
export function putChecks(
  draft: RegistrationDraft,
  name: InstanceName,
  definitions: readonly Fields[],
): readonly DefinedCheck[] {
  const [endpoint] = draft.get(name)?.spec.endpoints ?? [];
  const added = new Map<string, DefinedCheck>();
  draft.edit(name, ({ checks, written }) => {
    const at = { address: endpoint?.address ?? '', port: endpoint?.port ?? 0 };
    for (const fields of definitions) {
      const check = definedCheck(fields, { id: written.id, name: written.name ?? name.service, ...at }, '');
      added.set(check.written.id, authorizedCheck(draft, written.node.name, check));
    }
    return { written, checks: [...checks.filter((each) => !added.has(each.written.id)), ...added.values()] };
  });
  return [...added.values()];
}

export function removeCheck(draft: RegistrationDraft, name: InstanceName, id: string): void {
  draft.edit(name, ({ checks, written }) => ({ written, checks: checks.filter((each) => each.written.id !== id) }));
}
