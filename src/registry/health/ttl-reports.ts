import { rollcall } from '../../gen/rollcall.js';
import type { CheckedInstance } from './checked-instances.ts';

const { CheckFailure } = rollcall.v1;
/** The service says so. */
export const reportedFailure = CheckFailure.CHECK_FAILURE_REPORTED;
const silentFailure = CheckFailure.CHECK_FAILURE_SILENT;

/** The last report of a service, or its beginning. */
interface Report {
  readonly failing: boolean;
  /** The next one must come by then. */
  readonly deadline: number;
}

/**
 * What the services with a check of the kind TTL have reported last, and until when they must report again. The leader
 * counts in ticks, like for leases: a silent service may be found late, and never early.
 */
export class TtlReports {
  readonly #tickMs: number;
  readonly #reports = new Map<CheckedInstance, Report>();

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /** It has reported, or is new. Does nothing for an instance without such a check. */
  hear(instance: CheckedInstance, failing: boolean, nowTick: number): void {
    const silenceMs = instance.check?.silenceMs;
    if (silenceMs === undefined) return;
    this.#reports.set(instance, { failing, deadline: nowTick + Math.ceil(silenceMs / this.#tickMs) + 1 });
  }

  forget(instance: CheckedInstance): void {
    this.#reports.delete(instance);
  }

  /** Those that have reported a failure, or nothing in time, and do not count as failing. */
  *failing(nowTick: number): Generator<readonly [instance: CheckedInstance, failure: number], void, undefined> {
    for (const [instance, { deadline, failing }] of this.#reports) {
      if (instance.failure > 0) continue;
      if (failing) yield [instance, reportedFailure];
      else if (deadline <= nowTick) yield [instance, silentFailure];
    }
  }
}

/** Whether only a report can end the recorded failure, so that no check of a member matters. */
export function isForService({ check, failure }: CheckedInstance): boolean {
  if (check?.silenceMs === undefined) return false;
  return check.probes === undefined || failure === reportedFailure || failure === silentFailure;
}
