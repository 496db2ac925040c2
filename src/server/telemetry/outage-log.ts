import type { HealthReport } from '../../frontends/http/health-report.ts';
import type { ReplicaStatus } from '../../core/replica/types.ts';
import type { LogLine } from './replica-log.ts';

export interface OutageLogOptions {
  /** Shorter outages are elections, which operators can ignore. */
  readonly afterMs: number;
  readonly log: (line: LogLine) => void;
}

/** Logs once that a running member has not served for a while, with the reason, and once that it serves again. */
export class OutageLog {
  readonly #options: OutageLogOptions;
  #sinceMs: number | undefined;
  #isReported = false;

  constructor(options: OutageLogOptions) {
    this.#options = options;
  }

  /** Call this often. @param nowMs By the monotonic clock. */
  see({ reason, message }: HealthReport, { peers }: ReplicaStatus, nowMs: number): void {
    // All other reasons have their own log lines.
    if (reason !== 'no-leader' && reason !== 'apply-lag') {
      if (this.#isReported && this.#sinceMs !== undefined && reason === undefined) {
        const ms = Math.round(nowMs - this.#sinceMs);
        this.#options.log({ level: 'info', message: 'serves again', fields: { ms } });
      }
      this.#sinceMs = undefined;
      this.#isReported = false;
      return;
    }
    this.#sinceMs ??= nowMs;
    if (this.#isReported || nowMs - this.#sinceMs < this.#options.afterMs) return;
    this.#isReported = true;
    const away = peers.filter(({ connected }) => !connected).map(({ memberId }) => memberId);
    const fields = { reason, unreachable: away.join(' '), ms: Math.round(nowMs - this.#sinceMs) };
    this.#options.log({ level: 'warn', message: `does not serve: ${message}`, fields });
  }
}
