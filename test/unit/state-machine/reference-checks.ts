import type { BatchItem, CommandResult, Lifetime, InstanceCheckResult } from '../../../src/core/state-machine/types.ts';
import { type ReferenceInstance, viewOf } from './reference-encodings.ts';
import type { ReferenceRegistry } from './reference-registry.ts';

/** Returns the rejection if a registration's preconditions fail. */
export function rejectedBy(
  dumb: ReferenceRegistry,
  { name, ifAbsent, ifIncarnation }: BatchItem,
  path: string,
  at: number,
): CommandResult | undefined {
  const there = dumb.find(name)?.incarnation ?? 0;
  if (there > 0 && ifAbsent) {
    return dumb.refused('ALREADY_REGISTERED', `${path}if_absent`, 'instance-there', there, at);
  }
  if (ifIncarnation === 0 || there === ifIncarnation) return undefined;
  const field = `${path}if_incarnation`;
  if (there === 0) return dumb.refused('UNKNOWN_INSTANCE', field, 'instance-absent', 0, at);
  return dumb.refused('SUPERSEDED', field, 'instance-there', there, at);
}

/** Returns the rejection if a registration's lease is unusable. */
export function leaseRejected(dumb: ReferenceRegistry, lifetime: Lifetime): CommandResult | undefined {
  if (lifetime.kind !== 'lease') return undefined;
  const isSession = dumb.session(lifetime.leaseId) !== undefined;
  if (dumb.lease(lifetime.leaseId)?.end === '' && !isSession) return undefined;
  return dumb.refused('UNKNOWN_LEASE', 'lease_id', isSession ? 'lease-of-session' : 'lease-absent');
}

/** Returns as many of these as fit in one revision, but at least one. */
export function fittingOf(
  { limits, featureLevel }: ReferenceRegistry,
  members: readonly ReferenceInstance[],
): ReferenceInstance[] {
  const sizes = members.map((member) => viewOf(member).length);
  return members.slice(0, limits.eventsPerRevisionMax).filter((_, i) => {
    const sum = sizes.slice(0, i + 1).reduce((before, size) => before + size, 0);
    return featureLevel < 8 || i === 0 || sum <= limits.revisionBytesMax;
  });
}

/** The instances that the check results change, updated except for their revision. */
export function judged(
  dumb: ReferenceRegistry,
  verdicts: readonly InstanceCheckResult[],
  wallMs: number,
): ReferenceInstance[] {
  return verdicts.flatMap(({ name, incarnation, specRevision, failure }) => {
    const old = dumb.find(name);
    if (old?.incarnation !== incarnation || specRevisionOf(old) !== specRevision) return [];
    if ((old.failure === 0) === (failure === 0)) return [];
    const failingSinceMs = failure === 0 ? 0 : wallMs;
    return [{ ...old, failure, failingSinceMs, specRevision, modifyTimeMs: wallMs }];
  });
}

export function specRevisionOf({
  specRevision,
  modifyRevision,
}: Pick<ReferenceInstance, 'specRevision' | 'modifyRevision'>): number {
  return specRevision === 0 ? modifyRevision : specRevision;
}
