import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../daemon/telemetry/logger.ts';
import type { CallReport } from './call-record.ts';

const gatherMs = 100;

/** Logs each call. Lines are batched briefly, because one write per call would cost more than formatting it. */
export class AccessLog {
  readonly #logger: Pick<Logger, 'info'>;
  readonly #clock: Clock;
  #waiting: CallReport[] = [];

  constructor(logger: Pick<Logger, 'info'>, clock: Clock) {
    this.#logger = logger;
    this.#clock = clock;
  }

  add(report: CallReport): void {
    if (this.#waiting.length === 0) this.#clock.setTimer(gatherMs, () => this.flush(), { unref: true });
    this.#waiting.push(report);
  }

  flush(): void {
    for (const report of this.#waiting) this.#logger.info(report, 'call');
    this.#waiting = [];
  }
}
