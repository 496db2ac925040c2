import { createHash } from 'node:crypto';
import { checkFailures, failureText } from '../../../domain/instances/check-failures.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { isRemark, remarks } from '../../../registry/health/probe.ts';
import type { ConsulFields, Instance, Status, StoredCheck } from './consul-fields.ts';

// Derives the state of a check, an instance and a node from the stored fields.

const { CheckFailure, InstanceStatus } = rollcall.v1;
const ttlFailures: ReadonlySet<number> = new Set([
  CheckFailure.CHECK_FAILURE_SILENT,
  CheckFailure.CHECK_FAILURE_REPORTED,
]);
const remarkTexts: ReadonlyMap<number, string> = new Map([
  [remarks.tooManyRequests, '429 Too Many Requests'],
  [remarks.addressNotAllowed, 'Not checked: members may not connect to this address; use `rollcall agent`'],
  [remarks.redirectNotFollowed, 'Members do not follow the redirect to another host; use `rollcall agent`'],
]);

/** The check that shows whether a node is alive. */
export const serfHealth = { id: 'serfHealth', name: 'Serf Health Status' } as const;

export function checkStatus({ failure = 0, pending, status }: StoredCheck): Status {
  if (failure === remarks.tooManyRequests) return 'warning';
  if (failure > 0 && !isRemark(failure)) return 'critical';
  return status ?? (pending ? 'critical' : 'passing');
}

export function checkOutput({ failure, limitation = '', output = '', pending, status, type }: StoredCheck): string {
  let text = pending && status === undefined ? 'the check has not passed yet' : output;
  if (failure !== undefined) text = remarkTexts.get(failure) ?? failureText(checkFailures[failure - 1]);
  if (type === 'ttl' && checkFailures[(failure ?? 0) - 1] === 'silent') {
    text = output === '' ? 'TTL expired' : `TTL expired (last output before timeout follows): ${output}`;
  }
  return [text, limitation].filter((part) => part !== '').join('\n');
}

export function hasSeparateChecks({ meta }: Instance, { separate }: ConsulFields): boolean {
  // Members cannot write results into a leased instance without taking it from its owner.
  return separate === true && Number(meta?.leaseId ?? 0) === 0;
}

/**
 * Returns the fields with a state for each check. If the checks share the instance's condition, it is copied to each
 * check that may have caused it.
 */
export function withCheckStates(
  instance: Instance,
  fields: ConsulFields,
  isPending: boolean = instance.spec?.status === InstanceStatus.INSTANCE_STATUS_STARTING,
): ConsulFields {
  if (hasSeparateChecks(instance, fields)) return fields;
  const failure = instance.condition?.failure || undefined;
  const [ofTtl, ofProbe] = ttlFailures.has(failure ?? 0) ? [failure, undefined] : [undefined, failure];
  const checks = fields.checks.map((check): StoredCheck => {
    if (check.status === undefined) return { ...check, failure: ofProbe, pending: isPending || undefined };
    return check.type === 'ttl' ? { ...check, failure: ofTtl } : check;
  });
  const hasProbes = checks.some(({ status }) => status === undefined);
  return { ...fields, checks, separate: true, hostFailure: hasProbes ? undefined : ofProbe };
}

/** The failure in the instance's condition; 0: none. */
export function instanceFailure({ checks, hostFailure = 0 }: ConsulFields): number {
  const all = checks.map((check) =>
    isFailedAgentProbe(check) ? CheckFailure.CHECK_FAILURE_REPORTED : (check.failure ?? 0),
  );
  return [...all, hostFailure].find((failure) => failure > 0 && failure <= checkFailures.length) ?? 0;
}

/** An instance with a failing probe stays UP, so that a fail-open policy can offer it. */
export function instanceStatus(fields: ConsulFields): rollcall.v1.InstanceStatus {
  const { checks, maintenance, nodeMaintenance, nodeStatus } = fields;
  if ((maintenance ?? nodeMaintenance) !== undefined) return InstanceStatus.INSTANCE_STATUS_DRAINING;
  const isDown = checks.some((check) => check.status === 'critical' && !isFailedAgentProbe(check));
  if (isDown || nodeStatus === 'critical' || nodeStatus === 'lost') return InstanceStatus.INSTANCE_STATUS_DOWN;
  return checks.some(({ pending }) => pending)
    ? InstanceStatus.INSTANCE_STATUS_STARTING
    : InstanceStatus.INSTANCE_STATUS_UP;
}

function isFailedAgentProbe({ byAgent, pending, status, type }: StoredCheck): boolean {
  return byAgent === true && type !== 'ttl' && status === 'critical' && !pending;
}

/** What the services of a node copy from its record. */
export function nodeStateOf({ checks, node, owner }: ConsulFields): Pick<ConsulFields, 'nodeStatus' | 'nodeDigest'> {
  const statuses = new Map(checks.map((check) => [check.id, checkStatus(check)]));
  const worst = (['critical', 'warning'] as const).find((status) => [...statuses.values()].includes(status));
  const nodeStatus = owner !== undefined && statuses.get(serfHealth.id) === 'critical' ? 'lost' : worst;
  const text = JSON.stringify([node, nodeStatus, [...statuses].map(String).sort()]);
  return { nodeStatus, nodeDigest: createHash('sha256').update(text).digest('base64url').slice(0, 12) };
}
