import { statusUp } from '../../domain/instance-status.ts';
import { RollcallError } from '../../domain/errors.ts';
import { fitsReserve } from '../../domain/limits/reserve.ts';
import { specOf, statusOf, weightIn } from '../state-machine/codecs/view-codec.ts';
import { commandWeightMax, weightOf } from './entry-weight.ts';
import { drainTableName } from '../state-machine/tables/drain-table.ts';
import { callerRuleOf, type PolicyCommand, policyTableName } from '../state-machine/tables/policy-table.ts';
import { runTableName } from '../state-machine/tables/run-table.ts';
import type { Registry } from '../state-machine/interfaces.ts';
import type { FullMember } from './serving/full-disk.ts';
import { type Command, type InstanceName, mayGrantLease, mayGrow } from '../state-machine/types.ts';

/** Limits of a cluster, since small data on disk may need much memory. */
export const growthLimits = {
  leasesMax: 10_000_000,
  /** Services with instances. Each takes 4 KB of memory. */
  servicesMax: 1_000_000,
} as const;

/** How much a spec may grow, for example by a reason, when its instance goes out of service. */
const statusReportBytesMax = 256;
/** The total length of the callers to which a rule may grow in a full cluster. */
const shortRuleLengthMax = 4_096;

/** The error for calls before the member serves. */
export function bootstrapping(waitingFor: string): RollcallError {
  const what = waitingFor === '' ? 'the member is starting' : `the member is starting; it waits for ${waitingFor}`;
  return new RollcallError('NOT_SERVING', what, { retryAfterMs: 500 });
}

/** The error for calls during shutdown. */
export function stopping(): RollcallError {
  return new RollcallError('NOT_SERVING', 'the member is stopping; ask another', { retryAfterMs: 100 });
}

/** The error for calls after the cluster has removed the member. */
export function removed(): RollcallError {
  return new RollcallError('NOT_SERVING', 'this member was removed from its cluster; ask another', {
    retryAfterMs: 50,
  });
}

/** The error for calls while the member recovers lost data. */
export function restoring(waitingFor: string): RollcallError {
  const message = `this member waits for ${waitingFor}; ask another member`;
  return new RollcallError('NOT_SERVING', message, { retryAfterMs: 500 });
}

/** The error for calls to a fenced member. */
export function fenced(): RollcallError {
  return new RollcallError('MEMBER_FENCED', 'the state of this member differs from the majority; use another member', {
    retryAfterMs: 1_000,
  });
}

/**
 * Throws if a leader must not propose the command. Otherwise returns its weight.
 *
 * @param bytesMax The largest size of the state.
 */
export function admit(command: Command, state: Registry, bytesMax: number): number {
  checkGrowthLimits(command, state, bytesMax);
  const weight = weightOf(state, command);
  if (weight <= commandWeightMax) return weight;
  // All members would be blocked while they apply the command.
  const message = 'the change moves too many bytes of values and their versions at once: split it into several';
  throw new RollcallError('INVALID_FIELD', message);
}

/**
 * Throws if the command would add to a state that is already full. Without these limits, all members would run out of
 * memory at the same entry. Only the leader checks them, since `apply` must have the same result on every member.
 */
export function checkGrowthLimits(command: Command, state: Registry, bytesMax: number): void {
  if (!mayGrow(command)) return;
  const { leases, services } = state.counts();
  const { leasesMax, servicesMax } = growthLimits;
  const ownLeases = (): number => (command.actor === 'anonymous' ? leases : state.leasesOf(command.actor));
  if (!fitsReserve(leasesMax, leases, ownLeases) && mayGrantLease(command)) {
    throw full(`there are ${leasesMax} leases, the maximum; revoke those that are not needed, or let them end`);
  }
  const fits = ({ namespace, service }: InstanceName): boolean =>
    state.isKnown(namespace, service) || fitsReserve(servicesMax, services, () => countServices(state, namespace));
  if (services >= servicesMax && !registered(command).every(fits)) {
    throw full(`there are ${servicesMax} services, the maximum; deregister the instances of some first`);
  }
  const { storedBytes } = state;
  if (storedBytes < bytesMax || !needsSpace(command, state)) return;
  throw full(
    `the registry holds ${storedBytes} bytes, and storage.stateBytesMax is ${bytesMax}; deregister instances ` +
      'or delete keys that are not needed, or raise the limit on every member',
  );
}

/** Whether a full registry, or a lack of memory or disk space, rejects the command. */
export function needsSpace(command: Command, state: Registry): boolean {
  const { body } = command;
  // Drains and routes are allowed: they are few, and steer traffic away from failures. A program must learn its rule.
  const isOfTraffic =
    body.kind === 'change-table' && [drainTableName, policyTableName, runTableName].includes(body.table);
  if (!isOfTraffic) return addsData(command, state);
  return body.table === policyTableName && enlargesLongRule(body.command, state);
}

/** A rule for callers is the one policy that can be large: 200 kB. */
function enlargesLongRule(encoded: Uint8Array, state: Registry): boolean {
  const table = state.table(policyTableName);
  const command = table.readCommand(encoded) as PolicyCommand;
  if (command.kind === 'forget-route' || command.policy.kind !== 'callers') return false;
  const lengthOf = (callers: readonly string[] = []): number => callers.join('').length;
  const length = lengthOf(command.policy.callers);
  return length > shortRuleLengthMax && length > lengthOf(callerRuleOf(table, command)?.callers);
}

/** Throws if the command needs memory on members that have used up their budgets. */
export function rejectOnFullMemory(command: Command, state: Registry, members: readonly string[]): void {
  if (!needsSpace(command, state)) return;
  throw full(
    `the memory budget is used up on member ${members.join(', ')}; deregister instances or delete keys, or raise ` +
      'limits.memoryBytes or the limit of the container. Reads, renewals and removals still work',
  );
}

/** Throws if the command needs memory that the pending writes may use up. */
export function rejectOnPendingGrowth(command: Command, state: Registry): void {
  if (!needsSpace(command, state)) return;
  const message = 'too many pending writes for the free memory; nothing was proposed, try again';
  throw new RollcallError('OVERLOADED', message, { retryAfterMs: 50 });
}

/** Throws if the command needs space on disks that are nearly full. */
export function rejectOnFullDisk(command: Command, state: Registry, members: readonly FullMember[]): void {
  if (!needsSpace(command, state)) return;
  const each = members.map(({ memberId, freeBytes }) => `${memberId} has ${Math.floor(freeBytes / 1024 / 1024)} MiB`);
  throw full(
    `too few members have free space on their disks: ${each.join(', ')}; free space there, or enlarge the disks. ` +
      'Until then, the cluster accepts only writes that need no space, such as deregistrations',
  );
}

function countServices(state: Registry, namespace: string): number {
  const [first] = state.namespaces(namespace, '', 1).namespaces;
  return first?.namespace === namespace ? first.services : 0;
}

function registered({ body }: Command): readonly InstanceName[] {
  if (body.kind === 'register' || body.kind === 'register-chosen') return [body.name];
  if (body.kind === 'batch-register') return body.items.map(({ name }) => name);
  if (body.kind === 'change-instances') return body.items.flatMap((item) => ('spec' in item ? item.name : []));
  return body.kind === 'write-session' ? body.operations.map(({ name }) => name) : [];
}

function full(message: string): RollcallError {
  return new RollcallError('OVERLOADED', message, { retryAfterMs: 5_000 });
}

/** The error for writes while no majority agrees on the state. */
export function split(): RollcallError {
  return new RollcallError('MEMBER_FENCED', 'no majority of members agrees on the state; writes are stopped', {
    retryAfterMs: 5_000,
  });
}

/**
 * Whether a full cluster must reject the command. Commands that free data, take an instance out of service or hand over
 * a lock are accepted, from any interface.
 */
function addsData(command: Command, state: Registry): boolean {
  if (!mayGrow(command)) return false;
  const { body } = command;
  if (body.kind === 'change-table') return !state.table(body.table).needsNoSpace(body.command);
  if (body.kind === 'write-session') return body.operations.some((each) => 'spec' in each && enlarges(each, state));
  if (body.kind === 'change-instances') {
    return body.items.some((item) => {
      return 'spec' in item && !(item.kind === 'put-checked' && item.isStatusOnly) && enlarges(item, state);
    });
  }
  // A registration with a time to live adds a lease.
  if ('lifetime' in body && body.lifetime.kind === 'ttl') return true;
  if (body.kind === 'batch-register') return body.items.some((item) => enlarges(item, state));
  return !('spec' in body) || enlarges(body, state);
}

/** Clients report a status by writing the whole spec. If that were rejected, a broken instance would keep its calls. */
function enlarges({ name, spec }: { name: InstanceName; spec: Uint8Array }, state: Registry): boolean {
  const view = state.view(name.namespace, name.service, name.id);
  if (view === undefined) return true;
  const stored = specOf(view);
  const status = statusOf(spec);
  const stopsServing = status !== statusUp && status !== statusOf(stored);
  const losesWeight = weightIn(spec) === 0 && weightIn(stored) !== 0;
  const allowedBytes = stopsServing || losesWeight ? statusReportBytesMax : 0;
  return spec.length - stored.length > allowedBytes;
}
