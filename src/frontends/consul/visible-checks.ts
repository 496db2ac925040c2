import { rollcall } from '../../gen/rollcall.js';
import { checkOutput, checkStatus, serfHealth, withCheckStates } from './registrations/check-state.ts';
import type { ConsulFields, Instance, Status, StoredCheck } from './registrations/consul-fields.ts';

/** A check with its current status and output. */
export interface VisibleCheck extends StoredCheck {
  readonly status: Status;
  readonly isOfNode: boolean;
}

/**
 * The checks that Consul's clients see for an instance: those of its node, its own, and its maintenance.
 *
 * @param fields Undefined for a native instance.
 * @param record The record of its node.
 */
export function visibleChecks(
  instance: Instance,
  fields: ConsulFields | undefined,
  record: ConsulFields | undefined,
): readonly VisibleCheck[] {
  const own = fields && withCheckStates(instance, fields);
  const drain = instance.condition?.drain;
  const reason = own?.maintenance ?? (drain ? drain.reason || 'an operator has taken it out' : undefined);
  const visible = (checks: readonly StoredCheck[], isOfNode: boolean): VisibleCheck[] =>
    checks.map((check) => {
      const status = checkStatus(check);
      const shown = { ...check, status, output: checkOutput(check), isOfNode };
      if (!isOfNode || check.id !== serfHealth.id || check.type !== 'ttl') return shown;
      return { ...shown, type: '', ...(status === 'critical' && { output: 'Agent not live or unreachable' }) };
    });
  return [
    ...visible(own === undefined || own.isNode ? [] : nodeChecks(own, record), true),
    ...visible(own?.checks ?? [nativeCheck(instance)], own?.isNode === true),
    ...visible(maintenance('_node_maintenance', 'Node', own?.nodeMaintenance), true),
    ...visible(maintenance(`_service_maintenance:${own?.id ?? instance.spec?.id}`, 'Service', reason), false),
  ];
}

function nodeChecks(
  { agent, hostFailure, nodeStatus }: ConsulFields,
  record: ConsulFields | undefined,
): readonly StoredCheck[] {
  if (record === undefined && nodeStatus === 'lost') return [{ ...serfHealth, type: 'ttl', status: 'critical' }];
  const copied =
    nodeStatus === undefined || nodeStatus === 'lost'
      ? []
      : [{ id: '_node', name: 'Node checks', type: '', status: nodeStatus }];
  const checks: readonly StoredCheck[] = record?.checks ?? copied;
  const others = checks.filter(({ id }) => id !== serfHealth.id);
  if (!agent || (others.length < checks.length && hostFailure === undefined)) return checks;
  return [{ ...serfHealth, type: '', failure: hostFailure, output: 'the machine is alive' }, ...others];
}

function nativeCheck({ condition, spec }: Instance): StoredCheck {
  const check = { id: `service:${spec?.id}`, name: `Service '${spec?.service}' check`, type: '' };
  const isUp = !spec?.status || spec.status === rollcall.v1.InstanceStatus.INSTANCE_STATUS_UP;
  if (isUp) return { ...check, failure: condition?.failure || undefined };
  return { ...check, status: 'critical', output: 'the instance says that it cannot be called' };
}

function maintenance(id: string, kind: 'Node' | 'Service', notes: string | undefined): readonly StoredCheck[] {
  if (notes === undefined) return [];
  return [{ id, name: `${kind} Maintenance Mode`, type: 'maintenance', status: 'critical', notes }];
}
