import { pendingFailure } from '../../domain/instances/check-failures.ts';
import { isRemark } from './probe.ts';

/** The leader's decision, based on the members' local statuses. */
export interface Conclusion {
  /** To be written to the state: a failure, or 0 for a recovery. Undefined: nothing has changed. */
  readonly status?: number;
  /** The member that must check at once, since the other one finds the instance failing. */
  readonly doubted?: 'first' | 'second';
}

/** The local statuses from an instance's two assigned members, where they differ from the replicated state. */
export interface LocalStatuses {
  /** A rollcall.v1.CheckFailure; 0: healthy. */
  readonly first: number | undefined;
  readonly second: number | undefined;
  /** The number of members that run checks. */
  readonly members: number;
}

/**
 * An instance is failing if two members agree, or if the only checking member says so. It recovers as soon as one
 * member finds it healthy: if the other cannot reach it, the network between them is at fault.
 *
 * @param recorded The failure in the state; 0: healthy.
 */
export function conclude(recorded: number, { first, members, second }: LocalStatuses): Conclusion {
  if (recorded > 0) {
    // If no member runs checks, a recovery would never be detected.
    if (first === 0 || second === 0 || members === 0) return { status: 0 };
    if (recorded !== pendingFailure) return {};
  }
  const [firstFails, secondFails] = [(first ?? 0) > 0, (second ?? 0) > 0];
  if (firstFails && (secondFails || members === 1)) return { status: first ?? 0 };
  if (firstFails) return { doubted: 'second' };
  return secondFails ? { doubted: 'first' } : {};
}

/** Like `conclude`, for a separate check, which also records remarks and a changed reason for its failure. */
export function concludeSeparate(recorded: number, statuses: LocalStatuses): Conclusion {
  const { first = 0, members, second = 0 } = statuses;
  const remark = [first, second].find(isRemark);
  // Like a pass, a remark of one member ends a failure.
  if (remark !== undefined && recorded > 0 && !isRemark(recorded)) return { status: remark };
  if (first > 0 && (second > 0 || members === 1)) return { status: remark ?? first };
  return conclude(recorded, statuses);
}
