import type { AccessChange, AccessDenial, SecretRead } from '../../registry/auth/access.ts';
import type { Clock } from '../../base/clock.ts';
import { AuditLog } from '../telemetry/audit-log.ts';
import { LogThrottle } from '../telemetry/log-throttle.ts';
import type { LogLine } from '../telemetry/replica-log.ts';

export interface AuditOptions {
  /** '': no audit log. */
  readonly file: string;
  readonly maxBytes: number;
  readonly clock: Clock;
  readonly log: (line: LogLine) => void;
}

const denialsEveryMs = 10_000;

/** Records changes, reads of secrets and permission denials in the audit log. Denials also go to the member's log. */
export class Audit {
  readonly #log: AuditLog | undefined;
  readonly #clock: Clock;
  readonly #gate: LogThrottle;
  readonly #writeLog: (line: LogLine) => void;

  constructor({ clock, file, maxBytes, log }: AuditOptions) {
    const onFailed = (error: Error): void =>
      log({ level: 'error', message: `the audit log cannot be written: ${error.message}`, fields: { file } });
    this.#log = file === '' ? undefined : new AuditLog({ file, maxBytes, clock, onFailed });
    this.#clock = clock;
    this.#gate = new LogThrottle(clock, denialsEveryMs);
    this.#writeLog = log;
  }

  get failure(): string {
    return this.#log?.failure ?? '';
  }

  /** Call once the data directory exists, since it may contain the file. */
  open(): void {
    this.#log?.open();
  }

  changed(change: AccessChange): void {
    this.#log?.write({ outcome: 'OK', ...change });
  }

  /** Undefined without an audit log, so that reads do not look for secrets. */
  get onSecretRead(): ((read: SecretRead) => void) | undefined {
    const log = this.#log;
    return log && ((read) => log.write({ outcome: 'OK', ...read }));
  }

  rejected({ actor, error, isEnforced, method, origin, target }: AccessDenial): void {
    const outcome = isEnforced ? error.code : `${error.code} (trial)`;
    this.#log?.write({ actor, origin, method, outcome, target, message: error.message });
    if (method === 'ProbeToken') return;
    const held = this.#gate.pass(outcome);
    if (held === undefined) return;
    const message = isEnforced ? 'rejected a call' : 'would reject a call if permissions were enforced';
    this.#writeLog({ level: 'warn', message, fields: { actor, origin, method, target, problem: error.message, held } });
  }

  /** Flushes the log, waiting at most `graceMs`. */
  async close(graceMs: number): Promise<void> {
    if (this.#log === undefined) return;
    await Promise.race([
      this.#log.close(),
      new Promise<void>((resolve) => this.#clock.setTimer(graceMs, resolve, { unref: true })),
    ]);
  }
}
