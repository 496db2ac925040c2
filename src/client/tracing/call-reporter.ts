import type { Clock, Timer } from '../../base/clock.ts';
import { environmentValue } from '../../base/system-environment.ts';
import type { AnswerOf, RequestOf } from '../calls/answers.ts';
import { ClientError } from '../client-error.ts';
import { defaultNamespace } from '../convert.ts';
import { isNamespace, isService } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';

interface Name {
  readonly namespace?: string | undefined;
  readonly service: string;
}

/**
 * Counts the calls to one service since the last report.
 * @internal
 */
export class CallMeter {
  /** Open resolvers. */
  users = 0;
  #digest = { calls: 0, errors: 0, totalMs: 0, slowestMs: 0 };

  add(durationMs: number, isError: boolean): void {
    const digest = this.#digest;
    digest.calls += 1;
    if (isError) digest.errors += 1;
    digest.totalMs += durationMs;
    if (durationMs > digest.slowestMs) digest.slowestMs = durationMs;
  }

  take(): { calls: number; errors: number; totalUs: number; slowestUs: number } {
    const { calls, errors, slowestMs, totalMs } = this.#digest;
    this.#digest = { calls: 0, errors: 0, totalMs: 0, slowestMs: 0 };
    return { calls, errors, totalUs: Math.round(totalMs * 1_000), slowestUs: Math.round(slowestMs * 1_000) };
  }
}

/** @internal */
export interface CallReporterOptions {
  /** As `ClientOptions.serviceName`. */
  readonly serviceName: string | undefined;
  readonly clock: Clock;
  /** One attempt: the next report replaces a lost one. */
  readonly send: (report: RequestOf<'reportCalls'>) => Promise<AnswerOf<'reportCalls'>>;
}

/**
 * Reports this program's calls and their outcomes to a member, for the service map.
 * @internal
 */
export class CallReporter {
  readonly #options: CallReporterOptions;
  /** By `namespace/service`. */
  readonly #meters = new Map<string, CallMeter>();
  #name: Name | undefined;
  #sinceMs = 0;
  #timer: Timer | undefined;
  /** A new service must not move the timer: the report is due soon, or the last one has failed. */
  #isFixed = false;
  #isClosed = false;

  /** @throws ClientError INVALID_FIELD for a wrong name. */
  constructor(options: CallReporterOptions) {
    this.#options = options;
    const { serviceName } = options;
    // `rollcall watch` also sets ROLLCALL_SERVICE, but to the watched service.
    const ofRun = environmentValue('ROLLCALL_ID') && environmentValue('ROLLCALL_SERVICE');
    this.#name = nameOf(serviceName ?? `${environmentValue('ROLLCALL_NAMESPACE') ?? ''}/${ofRun ?? ''}`);
    if (serviceName === undefined || this.#name !== undefined) return;
    throw ClientError.invalidField('serviceName', 'must be SERVICE or NAMESPACE/SERVICE, in lowercase');
  }

  /** The first service that the program registers names it. */
  registered(name: Name | undefined): void {
    if (this.#name !== undefined || name === undefined) return;
    this.#name = { namespace: name.namespace, service: name.service };
    this.#hurry();
  }

  /** Returns a service's meter. Decrement its `users` when the service is no longer watched. */
  meterOf({ namespace, service }: Name): CallMeter {
    const key = `${namespace || defaultNamespace}/${service}`;
    const meter = this.#meters.get(key) ?? new CallMeter();
    meter.users += 1;
    if (this.#meters.has(key)) return meter;
    if (this.#meters.size === 0) this.#sinceMs = this.#options.clock.monotonicMs();
    this.#meters.set(key, meter);
    this.#hurry();
    return meter;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #hurry(): void {
    if (!this.#isFixed) this.#reportAfter(clientLimits.firstCallReportMs, true);
  }

  #reportAfter(ms: number, isFixed: boolean): void {
    this.#timer?.cancel();
    this.#isFixed = isFixed && this.#meters.size > 0;
    if (this.#isClosed || this.#meters.size === 0) return;
    this.#timer = this.#options.clock.setTimer(ms, () => void this.#report(), { unref: true });
  }

  async #report(): Promise<void> {
    const { clock, send } = this.#options;
    const { callReportMsMax, callReportMsMin, watchesMax } = clientLimits;
    const nowMs = clock.monotonicMs();
    const intervalMs = Math.max(1, Math.round(nowMs - this.#sinceMs));
    this.#sinceMs = nowMs;
    this.#isFixed = false;
    const digests = [...this.#meters].map(([key, meter]) => {
      const [namespace = '', service = ''] = key.split('/');
      if (meter.users === 0) this.#meters.delete(key);
      return { namespace, service, ...meter.take() };
    });
    const { namespace = '', service = '' } = this.#name ?? {};
    try {
      const { nextMs } = await send({ namespace, service, intervalMs, digests: digests.slice(-watchesMax) });
      if (!this.#isFixed) this.#reportAfter(Math.min(Math.max(nextMs, callReportMsMin), callReportMsMax), false);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // An older member does not know the call.
      this.#reportAfter(error.retryable ? callReportMsMin : callReportMsMax, true);
    }
  }
}

function nameOf(text: string): Name | undefined {
  const slash = text.indexOf('/');
  const [namespace, service] = [text.slice(0, Math.max(0, slash)), text.slice(slash + 1)];
  return service !== '' && isService(service) && isNamespace(namespace) ? { namespace, service } : undefined;
}
