import { rollcall } from '../../../gen/rollcall.js';
import type { RemovedInstance } from '../../../registry/api/restore/address-holders.ts';
import type { RestorePlan, RestorerOptions } from '../../../registry/api/restore/restorer.ts';
import { nodeStateOf, withCheckStates } from './check-state.ts';
import { consulFieldsOf, type StoredCheck } from './consul-fields.ts';
import { registeredIn } from './registered.ts';
import { checksIn, encodedSpec, withResults } from './stored-checks.ts';

/** How to restore a removed Consul registration. Resolves with undefined for any other instance. */
export async function consulRestorePlan(
  { clock, replica }: Pick<RestorerOptions, 'clock' | 'replica'>,
  { name, view }: RemovedInstance,
): Promise<RestorePlan | undefined> {
  const instance = rollcall.v1.InstanceView.decode(view);
  const fields = consulFieldsOf(instance);
  if (fields === undefined) return undefined;
  // An agent's registration is not restored, since its next sync would remove it again.
  if (fields.agentRuns || fields.owner !== undefined) return 'managed';
  const registered = registeredIn(replica, clock);
  await registered.whole(new AbortController().signal);
  const sameId = registered.withIdOnNode(name.namespace, fields.node.name, fields.id);
  if (!fields.isNode && sameId.some((each) => each.record === undefined)) return 'registered';
  const former = { spec: instance.spec ?? {}, written: withCheckStates(instance, fields) };
  const record = registered.recordEntry(name.namespace, fields.node.name)?.recordFields;
  const node = record && { nodeMaintenance: record.nodeMaintenance, ...nodeStateOf(record) };
  const spec = withResults(former, {
    written: { ...former.written, ...node, hostFailure: undefined },
    checks: checksIn(former).map(({ native, written }) => ({ native, written: resetCheck(written) })),
  });
  const consulKey = JSON.stringify([name.namespace, fields.node.name, fields.id, fields.isNode]);
  return { spec: encodedSpec(spec), failure: 0, consulKey };
}

/** A check that nobody runs keeps its status, since it could never pass again. */
function resetCheck(check: StoredCheck): StoredCheck {
  if (check.status === undefined) return { ...check, failure: undefined, pending: true };
  const isRun = check.type === 'ttl' || check.alias !== undefined;
  return isRun ? { ...check, failure: undefined, status: 'critical', output: undefined } : check;
}
