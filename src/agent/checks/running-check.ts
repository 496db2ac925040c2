import { type Clock, type Timer, timerMsMax } from '../../base/clock.ts';
import { messageOf } from '../log.ts';
import type { CheckPlan, Probing } from './check-plan.ts';
import { type CheckResult, truncated } from './check-result.ts';

const heldExpiryMs = 100;

/** The status and timer of one check. */
export class RunningCheck {
  readonly plan: CheckPlan;
  readonly #clock: Clock;
  readonly #onChange: (result: CheckResult) => void;
  #result: CheckResult | undefined;
  #criticalSinceMs = Infinity;
  #successes = 0;
  #failures = 0;
  #timer: Timer | undefined;
  #run: AbortController | undefined;
  #holds = 0;

  /** @param onChange Called for each new status, and for the first output. */
  constructor(plan: CheckPlan, clock: Clock, onChange: (result: CheckResult) => void) {
    this.plan = plan;
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /** Undefined until the check has its first result. */
  get result(): CheckResult | undefined {
    return this.#result;
  }

  /** Whether it has been critical for its `DeregisterCriticalServiceAfter`. */
  get isOverdue(): boolean {
    const { deregisterAfterMs } = this.plan;
    return deregisterAfterMs > 0 && this.#clock.monotonicMs() - this.#criticalSinceMs >= deregisterAfterMs;
  }

  /** Sets the result, and restarts the probes or the TTL. */
  start(result: CheckResult | undefined, ttlMs: number = this.plan.ttlMs): void {
    const { probing } = this.plan;
    if (probing === undefined && this.plan.ttlMs === 0) return;
    this.stop();
    if (result !== undefined) this.#set(result);
    if (probing === undefined) this.#expireAfter(ttlMs);
    else void this.#probe(probing);
  }

  /** Postpones the expiry of the TTL until the returned function is called. */
  hold(): () => void {
    this.#holds += 1;
    return () => void (this.#holds -= 1);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#run?.abort();
  }

  #expireAfter(ms: number): void {
    this.#timer = this.#clock.setTimer(Math.min(ms, timerMsMax), () => {
      if (ms > timerMsMax) return this.#expireAfter(ms - timerMsMax);
      if (this.#holds > 0) return this.#expireAfter(heldExpiryMs);
      const last = this.#result?.output ?? '';
      const suffix = last === '' ? '' : ` (last output before timeout follows): ${last}`;
      this.#set({ status: 'critical', output: `TTL expired${suffix}` });
    });
  }

  async #probe(probing: Probing): Promise<void> {
    const run = (this.#run = new AbortController());
    const result = await Promise.race([
      probing.probe(run.signal).catch((error: unknown) => ({ status: 'critical', output: messageOf(error) }) as const),
      new Promise<CheckResult>((resolve) => {
        this.#timer = this.#clock.setTimer(probing.timeoutMs, () => resolve(probing.timedOut));
      }),
    ]);
    if (run.signal.aborted) return;
    this.stop();
    this.#timer = this.#clock.setTimer(probing.intervalMs, () => void this.#probe(probing));
    const hasFailed = result.status === 'critical';
    this.#failures = hasFailed ? this.#failures + 1 : 0;
    this.#successes = hasFailed ? 0 : this.#successes + 1;
    const { critical, passing, warning } = probing.thresholds;
    if (hasFailed ? this.#failures >= critical : this.#successes >= passing) this.#set(result);
    else if (hasFailed && this.#failures >= warning && this.#result?.status === 'passing') {
      this.#set({ ...result, status: 'warning' });
    }
  }

  #set(result: CheckResult): void {
    const former = this.#result;
    this.#result = truncated(result);
    const isCritical = result.status === 'critical';
    this.#criticalSinceMs = isCritical ? Math.min(this.#criticalSinceMs, this.#clock.monotonicMs()) : Infinity;
    if (former?.status !== result.status || (former.output === '' && result.output !== ''))
      this.#onChange(this.#result);
  }
}
