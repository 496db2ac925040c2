import { clientLimits } from '../../client/limits.ts';

/** Longer than an election or a failover takes, so that neither causes a warning. */
const oldMs = clientLimits.watchAgeMsMax + clientLimits.progressIntervalMs;

/**
 * Reports once that the output of a watch may be outdated, and once that it is current again. An unreachable registry
 * and a member without a leader cause no error. Times are monotonic, ms.
 */
export class FreshnessMonitor {
  readonly #notify: (text: string) => void;
  /** The output includes all writes acknowledged up to this time. */
  #confirmedMs = Number.POSITIVE_INFINITY;
  #reported = false;

  constructor(tell: (text: string) => void) {
    this.#notify = tell;
  }

  /** A batch of this age arrived, with or without changes. */
  confirmed(ageMs: number, revision: number, nowMs: number): void {
    // The age is unknown if the member has had no leader contact since it started.
    this.#confirmedMs = ageMs === Number.MAX_SAFE_INTEGER ? Number.NEGATIVE_INFINITY : nowMs - ageMs;
    this.look(nowMs);
    if (!this.#reported || this.#isOld(nowMs)) return;
    this.#reported = false;
    this.#notify(`the output is current again, at revision ${revision}`);
  }

  /** Call this regularly: silence causes no event. */
  look(nowMs: number): void {
    if (this.#reported || !this.#isOld(nowMs)) return;
    this.#reported = true;
    if (this.#confirmedMs === Number.NEGATIVE_INFINITY) {
      this.#notify('the output may be outdated: the member has heard no leader since it started');
      return;
    }
    const since = new Date(Date.now() - (nowMs - this.#confirmedMs)).toISOString().replace(/\.\d+/, '');
    this.#notify(`the output may be outdated: the registry has not confirmed it since ${since}`);
  }

  #isOld(nowMs: number): boolean {
    return nowMs - this.#confirmedMs > oldMs;
  }
}
