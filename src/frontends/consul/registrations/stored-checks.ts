import { isDeepStrictEqual } from 'node:util';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { rollcall } from '../../../gen/rollcall.js';
import { withSortedMetadata } from '../../../registry/api/registry/parse-spec.ts';
import { BadRequest } from '../parameters.ts';
import { type DefinedCheck, removeAfterMsDefault } from './check-definition.ts';
import { checkStatus, instanceStatus, serfHealth } from './check-state.ts';
import { type ConsulFields, consulFieldsOf, type StoredCheck } from './consul-fields.ts';

// Reads and writes the checks of a registration in its spec.

export type Spec = rollcall.v1.InstanceSpec.$Properties;

/** An instance that a client of Consul has registered. */
export interface Registration {
  readonly spec: Spec;
  readonly written: ConsulFields;
}

/** The editable parts of a registration. */
export interface Editable {
  readonly written: Omit<ConsulFields, 'checks'>;
  readonly checks: readonly DefinedCheck[];
}

const { CheckKind, InstanceStatus } = rollcall.v1;
/** Consul's default. */
export const outputLengthMax = 4_096;
/** Kept free in the record of a node, for its lease, address and maintenance. */
const leaseBytes = 512;

/** Pairs each stored check with its native check. */
export function checksIn({ spec, written: { checks } }: Registration): readonly DefinedCheck[] {
  const natives = [spec.check ?? [], spec.moreChecks ?? []].flat();
  return checks.map((written) => ({ written, native: isRunByMembers(written) ? natives.shift() : undefined }));
}

function isRunByMembers({ byAgent, status, type }: StoredCheck): boolean {
  return status === undefined || (type === 'ttl' && !byAgent);
}

/** Without an agent or another check, a host check replaces Consul's `serfHealth`, which detects a dead machine. */
export function needsHostCheck({ checks, written: { agent, agentRuns } }: Editable): boolean {
  return agent === true && !agentRuns && checks.every(({ native }) => native === undefined);
}

/** Returns the spec with these checks, and with the status that follows from them. */
export function withChecks(spec: Spec, edited: Editable): Spec {
  const { checks, written } = edited;
  const host = needsHostCheck(edited)
    ? { kind: CheckKind.CHECK_KIND_HOST, removeAfterMs: removeAfterMsDefault }
    : undefined;
  const [check = host, ...moreChecks] = checks.flatMap(({ native }) => native ?? []);
  const { check: _, moreChecks: __, ...others } = spec;
  const warns = written.nodeStatus === 'warning' || checks.some((each) => checkStatus(each.written) === 'warning');
  const fields: ConsulFields = {
    ...written,
    checks: checks.map((each) => each.written),
    hostFailure: host && written.hostFailure,
    warning: warns ? written.separate : undefined,
  };
  const status = instanceStatus(fields);
  const isAwaited = !written.separate && status === InstanceStatus.INSTANCE_STATUS_UP && mayAwaitPass(spec, checks);
  return {
    ...others,
    status: isAwaited ? InstanceStatus.INSTANCE_STATUS_STARTING : status,
    ...(check === undefined ? {} : { check, moreChecks }),
    consul: fieldsText(fields, spec.consul ?? ''),
  };
}

/** Where checks share one state, only the status UP proves that they have passed. */
export function mayAwaitPass({ status }: Spec, checks: readonly DefinedCheck[]): boolean {
  return status !== InstanceStatus.INSTANCE_STATUS_UP && checks.some(({ native }) => native?.awaitsPass === true);
}

/** Like `withChecks`, for a change that the owner did not request. It keeps a status that an operator has set. */
export function withResults({ spec, written }: Registration, edited: Editable): Spec {
  const { status } = spec;
  const isOverridden = status && status !== InstanceStatus.INSTANCE_STATUS_UP && status !== instanceStatus(written);
  return { ...withChecks(spec, edited), ...(isOverridden && written.separate ? { status } : {}) };
}

/** In a full cluster, an output may grow to this length. */
const shortOutputLength = 100;

/** Truncates each output to its previous length, but not below `shortOutputLength`. Undefined if none is too long. */
export function withCutOutputs(spec: Spec, before: ConsulFields): Spec | undefined {
  const fields = consulFieldsOf({ spec });
  const lengths = new Map(before.checks.map(({ id, output = '' }) => [id, output.length]));
  const checks = fields?.checks.map((check) => {
    const length = Math.max(lengths.get(check.id) ?? 0, shortOutputLength);
    return (check.output?.length ?? 0) > length ? { ...check, output: check.output?.slice(0, length) } : check;
  });
  if (checks === undefined || checks.every((check, i) => check === fields?.checks[i])) return undefined;
  return { ...spec, consul: JSON.stringify({ ...fields, checks }) };
}

/** Encodes without validation, since no limit may keep a result from being recorded. */
export function encodedSpec(spec: Spec): Uint8Array {
  const bytes = rollcall.v1.InstanceSpec.encode(spec).finish();
  return withSortedMetadata(bytes, new Map(Object.entries(spec.metadata ?? {})));
}

/** Carries over the state of a check that is defined again, since programs register again while they run. */
export function continuedCheck(check: DefinedCheck, before: StoredCheck | undefined): DefinedCheck {
  const { hasStatus, native, written } = check;
  if (before === undefined) return check;
  const { failure, output, pending, status } = before;
  if (written.byAgent) {
    const state = hasStatus ? written : { ...written, status: checkStatus(before), output };
    return { native, written: { ...state, pending: state.status === 'critical' ? pending : undefined } };
  }
  if (written.status === undefined) {
    return status === undefined ? { native, written: { ...written, failure, pending } } : check;
  }
  if (status === undefined) return check;
  return { native, written: { ...written, status, output: output ?? written.output, failure: native && failure } };
}

/** Each renewal of an agent's lease stores the node's record again, so that must fit whatever its checks report. */
export function checkNodeCapacity(record: ConsulFields): void {
  const checks = record.checks.map((check) => ({ ...check, status: 'critical', output: undefined }));
  const bytesMax = apiLimits.consulBytesMax - leaseBytes;
  if (Buffer.byteLength(JSON.stringify({ ...record, checks, nodeMaintenance: undefined })) <= bytesMax) return;
  const others = checks.filter(({ id }) => id !== serfHealth.id).length - 1;
  throw new BadRequest(
    `Invalid check: the checks and the metadata of a node have ${apiLimits.consulBytesMax / 1_024} KiB together, which ` +
      `its other ${others} checks use up; deregister some, shorten Name and Notes, or set a ServiceID`,
  );
}

/** Shortens the outputs until the text fits. Keeps the former text if only the order of its fields would change. */
function fieldsText(fields: ConsulFields, former: string): string {
  for (let length = outputLengthMax; ; length >>= 1) {
    const checks = fields.checks.map((check) => ({
      ...check,
      output: length === 0 ? undefined : check.output?.slice(0, length),
    }));
    const text = JSON.stringify({ ...fields, checks });
    if (length > 0 && Buffer.byteLength(text) > apiLimits.consulBytesMax) continue;
    return text !== former && text.length === former.length && isSameJson(text, former) ? former : text;
  }
}

function isSameJson(a: string, b: string): boolean {
  try {
    return isDeepStrictEqual(JSON.parse(a), JSON.parse(b));
  } catch {
    // Native clients can store any text.
    return false;
  }
}

const checkStateFields = new Set<keyof StoredCheck>(['failure', 'output', 'pending']);
const stateFields = new Set<keyof ConsulFields>([
  'hostFailure',
  'maintenance',
  'nodeDigest',
  'nodeMaintenance',
  'nodeStatus',
  'warning',
]);

/** The spec as if all checks passed without an output, and without maintenance. */
export function withoutState(spec: Spec, written: ConsulFields): Spec {
  const without = (names: ReadonlySet<string>, fields: object): object =>
    Object.fromEntries(Object.entries(fields).filter(([name]) => !names.has(name)));
  const checks = written.checks.map((check) => ({
    ...without(checkStateFields, check),
    status: check.status && 'passing',
  }));
  return { ...spec, status: null, consul: JSON.stringify({ ...without(stateFields, written), checks }) };
}
