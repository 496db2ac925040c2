import type { AccessChange, AccessRefusal } from '../registry/auth/access.ts';
import type { Clock } from '../base/clock.ts';
import { AuditLog } from './telemetry/audit-log.ts';
import { RateGate } from './telemetry/rate-gate.ts';
import type { LogLine } from './replica-log.ts';

export interface AuditOptions {
  /** '': no audit log. */
  readonly file: string;
  readonly maxBytes: number;
  readonly clock: Clock;
  readonly tell: (line: LogLine) => void;
}

const refusalsEveryMs = 10_000;

/** Writes down who has changed what, and who lacked the right to. The log of the member tells of refusals too. */
export class Audit {
  readonly #log: AuditLog | undefined;
  readonly #clock: Clock;
  readonly #gate: RateGate;
  readonly #tell: (line: LogLine) => void;

  constructor({ clock, file, maxBytes, tell }: AuditOptions) {
    const onFailed = (error: Error): void =>
      tell({ level: 'error', message: `the audit log cannot be written: ${error.message}`, fields: { file } });
    this.#log = file === '' ? undefined : new AuditLog({ file, maxBytes, clock, onFailed });
    this.#clock = clock;
    this.#gate = new RateGate(clock, refusalsEveryMs);
    this.#tell = tell;
  }

  /** Once the data directory is there, which may hold the file. */
  open(): void {
    this.#log?.open();
  }

  changed({ actor, method, origin, reason, revision, target }: AccessChange): void {
    this.#log?.write({ actor, origin, method, outcome: 'OK', target, revision, reason });
  }

  refused({ actor, error, isEnforced, method, origin, target }: AccessRefusal): void {
    const outcome = isEnforced ? error.code : `${error.code} (trial)`;
    this.#log?.write({ actor, origin, method, outcome, target, message: error.message });
    const held = this.#gate.pass(isEnforced ? 'enforced' : 'trial');
    if (held === undefined) return;
    const message = isEnforced ? 'refused a call' : 'would refuse a call if rights were enforced';
    this.#tell({ level: 'warn', message, fields: { actor, origin, method, target, problem: error.message, held } });
  }

  /** Waits for the disk, but not longer than this. */
  async close(graceMs: number): Promise<void> {
    if (this.#log === undefined) return;
    await Promise.race([
      this.#log.close(),
      new Promise<void>((resolve) => this.#clock.setTimer(graceMs, resolve, { unref: true })),
    ]);
  }
}
