import type { InstanceName } from '../../core/state-machine/types.ts';

/** The result of a member's last check of an instance. */
export interface CheckReport {
  /** The instance id. */
  readonly id: string;
  /** Since the last check, in whole milliseconds. */
  readonly ageMs: number;
  /** A rollcall.v1.CheckFailure; 0: healthy. */
  readonly failure: number;
  /** Why the member does not check the address; '': it does. */
  readonly refused: string;
  /** The status code that failed an HTTP check. Absent or 0: none. */
  readonly httpStatus?: number;
}

/** Access to this member's check results. */
export interface ChecksReport {
  /** Results for those of the given instances that this member checks. */
  checksOf(namespace: string, service: string, ids: readonly string[]): readonly CheckReport[];
}

/** A service's report for an instance with a TTL check. */
export interface HealthReport {
  readonly name: InstanceName;
  readonly failing: boolean;
  /** 0: any. */
  readonly incarnation: number;
}

/** Forwards reports to the leader, which keeps their deadlines. */
export interface HealthReports {
  /**
   * Resolves with the time within which the next report must come. Rejects with RollcallError: the instance is unknown,
   * has no such check or is another incarnation, or there is no leader.
   */
  report(report: HealthReport): Promise<{ readonly ttlMs: number }>;
}
