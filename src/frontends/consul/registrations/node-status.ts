import type { InstanceName } from '../../../core/state-machine/types.ts';
import { instanceFailure, nodeStateOf } from './check-state.ts';
import { consulFieldsOf } from './consul-fields.ts';
import type { RegistrationDraft } from './registration-draft.ts';

// Each service holds a copy of its node's status, so that node checks count on interfaces that have no concept of
// nodes.

/** Updates the services that the draft affects, as far as the caller may. `StatusUpdater` does the rest. */
export function updateAffectedServices(draft: RegistrationDraft): void {
  if (!draft.isSeparate) return;
  const { namespace, registered } = draft.options;
  for (const { name, node, nodeDigest, record } of draft.changed()) {
    if (record === undefined) updateNodeStatus(draft, name);
    // The removal of a large node would rewrite the services that its next command removes.
    else if (draft.get(name) !== undefined) {
      for (const each of registered.onNode(namespace, node)) {
        if (each.nodeDigest !== nodeDigest && !draft.isFull && draft.mayChange(each.name))
          updateNodeStatus(draft, each.name);
      }
    }
  }
}

/** Copies the status of its node to a service. Also restores a condition that a native registration has reset. */
export function updateNodeStatus(draft: RegistrationDraft, name: InstanceName): void {
  const instance = draft.get(name);
  // A write would take a leased instance from its owner.
  if (instance === undefined || instance.written.node.name === '' || Number(instance.meta?.leaseId ?? 0) !== 0) return;
  const { agentRuns, isNode, node, nodeDigest, nodeStatus } = instance.written;
  const record = isNode ? undefined : draft.recordOf(node.name);
  const state = record ? nodeStateOf(record) : { nodeStatus: agentRuns && ('lost' as const), nodeDigest: undefined };
  // An upgrade leaves stored registrations unchanged while their node is healthy.
  if (state.nodeStatus === undefined && consulFieldsOf(instance)?.separate !== true) return;
  const failure: number = instance.condition?.failure ?? 0;
  if (
    state.nodeDigest === nodeDigest &&
    state.nodeStatus === nodeStatus &&
    failure === instanceFailure(instance.written)
  )
    return;
  draft.edit(name, ({ checks, written }) => ({ checks, written: { ...written, ...state } }), 'derived');
}
