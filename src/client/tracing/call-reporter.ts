import type { Clock, Timer } from '../../base/clock.ts';
import { environmentValue } from '../../base/system-environment.ts';
import type { AnswerOf, RequestOf } from '../calls/answers.ts';
import { ClientError } from '../client-error.ts';
import { defaultNamespace } from '../convert.ts';
import { isNamespace, isService } from '../input-checks.ts';
import { clientLimits } from '../limits.ts';
import { detailedDigests, totalDigests } from './call-digests.ts';
import { CallMeter } from './call-meter.ts';

/**
 * Released from this module: programs may import it.
 * @internal
 */
export { CallMeter };

interface Name {
  readonly namespace?: string | undefined;
  readonly service: string;
}

/** @internal */
export interface CallReporterOptions {
  /** As `ClientOptions.serviceName`. */
  readonly serviceName: string | undefined;
  readonly clock: Clock;
  /** Sends without retries: the next report replaces a lost one. */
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
  /** Set while a report is due soon or is backing off, so that the first call to a service does not reschedule it. */
  #isTimerPinned = false;
  #isClosed = false;
  /** Reports have no versions until this time, because an older member has rejected them. */
  #totalsUntilMs = Number.NEGATIVE_INFINITY;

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

  /** By default, the program is named after the first service that it registers. */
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

  /** Returns the last report, if there are unreported calls. */
  close(): RequestOf<'reportCalls'> | undefined {
    this.#isClosed = true;
    this.#timer?.cancel();
    if (![...this.#meters.values()].some((meter) => meter.hasCalls)) return undefined;
    const { report, taken } = this.#take();
    const digests = this.#options.clock.monotonicMs() >= this.#totalsUntilMs ? detailedDigests : totalDigests;
    return { ...report, ...digests(taken) };
  }

  #hurry(): void {
    if (!this.#isTimerPinned) this.#reportAfter(clientLimits.firstCallReportMs, true);
  }

  #reportAfter(ms: number, isTimerPinned: boolean): void {
    this.#timer?.cancel();
    this.#isTimerPinned = isTimerPinned && this.#meters.size > 0;
    if (this.#isClosed || this.#meters.size === 0) return;
    this.#timer = this.#options.clock.setTimer(ms, () => void this.#report(), { unref: true });
  }

  async #report(): Promise<void> {
    const { callReportMsMax, callReportMsMin } = clientLimits;
    this.#isTimerPinned = false;
    try {
      const { nextMs } = await this.#send();
      if (!this.#isTimerPinned) this.#reportAfter(Math.min(Math.max(nextMs, callReportMsMin), callReportMsMax), false);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // An older member does not know the call. Other errors, such as an expired token, may end at any time.
      this.#reportAfter(error.isForeign ? callReportMsMax : callReportMsMin, true);
    }
  }

  /** Resets the counts, and starts the next interval. */
  #take() {
    const nowMs = this.#options.clock.monotonicMs();
    const intervalMs = Math.max(1, Math.round(nowMs - this.#sinceMs));
    this.#sinceMs = nowMs;
    const taken = [...this.#meters].map(([key, meter]) => {
      const [namespace = '', service = ''] = key.split('/');
      if (meter.users === 0) this.#meters.delete(key);
      meter.countOpenBodies(nowMs);
      return { name: { namespace, service }, versions: meter.take(), byKey: meter.byKey };
    });
    const report = { namespace: this.#name?.namespace ?? '', service: this.#name?.service ?? '', intervalMs };
    return { report, taken };
  }

  async #send(): Promise<AnswerOf<'reportCalls'>> {
    const { clock, send } = this.#options;
    const { callReportMsMax } = clientLimits;
    const { report, taken } = this.#take();
    if (clock.monotonicMs() >= this.#totalsUntilMs) {
      try {
        return await send({ ...report, ...detailedDigests(taken) });
      } catch (error) {
        if (!(error instanceof ClientError && error.code === 'INVALID_ARGUMENT')) throw error;
        this.#totalsUntilMs = clock.monotonicMs() + callReportMsMax;
      }
    }
    return send({ ...report, ...totalDigests(taken) });
  }
}

function nameOf(text: string): Name | undefined {
  const slash = text.indexOf('/');
  const [namespace, service] = [text.slice(0, Math.max(0, slash)), text.slice(slash + 1)];
  return service !== '' && isService(service) && isNamespace(namespace) ? { namespace, service } : undefined;
}
