import { rollcall } from '../../gen/rollcall.js';
import type { CheckedInstance } from './checked-instances.ts';

const { CheckFailure } = rollcall.v1;
/** The service itself reported the failure. */
export const reportedFailure = CheckFailure.CHECK_FAILURE_REPORTED;
const silentFailure = CheckFailure.CHECK_FAILURE_SILENT;

/** An instance's last report, or its initial state. */
interface Report {
  readonly failing: boolean;
  /** The tick by which the next report is due. */
  readonly deadline: number;
}

/**
 * The last report and next deadline of each instance with a TTL check. The leader counts in ticks, as for leases, so a
 * TTL may expire late but never early.
 */
export class TtlReports {
  readonly #tickMs: number;
  readonly #reports = new Map<CheckedInstance, Report>();

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /** Restarts the TTL of an instance that reported or is new. A no-op without a TTL check. */
  hear(instance: CheckedInstance, failing: boolean, nowTick: number): void {
    const silenceMs = instance.check?.silenceMs;
    if (silenceMs === undefined) return;
    this.#reports.set(instance, { failing, deadline: nowTick + Math.ceil(silenceMs / this.#tickMs) + 1 });
  }

  forget(instance: CheckedInstance): void {
    this.#reports.delete(instance);
  }

  /** Instances that reported a failure or missed their deadline, but are not yet recorded as failing. */
  *failing(nowTick: number): Generator<readonly [instance: CheckedInstance, failure: number], void, undefined> {
    for (const [instance, { deadline, failing }] of this.#reports) {
      // A new definition can clear the failure of a separate check, which then gets a full TTL.
      if (instance.failure > 0 && instance.checkId !== undefined) this.hear(instance, false, nowTick);
      if (instance.failure > 0) continue;
      if (failing) yield [instance, reportedFailure];
      else if (deadline <= nowTick) yield [instance, silentFailure];
    }
  }
}

/** Whether only a report can end the recorded failure, so that no check of a member matters. */
export function awaitsTtlReport({ check, failure }: CheckedInstance): boolean {
  if (check?.silenceMs === undefined) return false;
  return check.probes === undefined || failure === reportedFailure || failure === silentFailure;
}
