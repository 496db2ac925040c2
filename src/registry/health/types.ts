import type { InstanceName } from '../../core/state-machine/types.ts';

/** What a member found when it last checked an instance. */
export interface CheckReport {
  /** Of the instance. */
  readonly id: string;
  /** Since the last check, in whole milliseconds. */
  readonly ageMs: number;
  /** As rollcall.v1.CheckFailure numbers it; 0: it works. */
  readonly failure: number;
  /** Why the member does not check the address; '': it does. */
  readonly refused: string;
}

/** What this member checks. */
export interface ChecksReport {
  /** Of those instances of a service that this member checks. */
  checksOf(namespace: string, service: string, ids: readonly string[]): readonly CheckReport[];
}

/** What a service says of one of its instances with a check of the kind TTL. */
export interface HealthReport {
  readonly name: InstanceName;
  readonly failing: boolean;
  /** 0: any. */
  readonly incarnation: number;
}

/** Takes reports to the leader, which keeps their deadlines. */
export interface HealthReports {
  /**
   * Resolves with the time within which the next report must come. Rejects with RollcallError: the instance is unknown,
   * has no such check or is another incarnation, or there is no leader.
   */
  report(report: HealthReport): Promise<{ readonly ttlMs: number }>;
}
