import { failedCheckReason } from '../../domain/released-texts.ts';
import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import { rollcall } from '../../gen/rollcall.js';
import { type CheckedInstance, type CheckedInstances, instanceKey } from './checked-instances.ts';
import { isFailing } from './local-status.ts';

export interface RemovalsOptions extends Pick<LeaderTaskContext, 'onError' | 'propose' | 'tickMs'> {
  readonly instances: CheckedInstances;
}

const lookEveryMs = 5_000;
/** With at least this many instances, a failing majority is treated as a network outage. */
const instancesMin = 10;
/** Per scan: a cluster in trouble has other work. */
const removedMax = 100;
/** How long an unreachable service postpones a removal. */
const postponedMsMax = 72 * 3_600_000;

interface Failing {
  /** When this leader first saw the failure. */
  readonly sinceTick: number;
  /** The timer restarts while the service is unreachable, since its instances will not recover all at once. */
  timerTick: number;
}

/** Removes persistent instances whose check has failed for their `removeAfterMs`. */
export class Removals implements LeaderTask {
  readonly #options: RemovalsOptions;
  readonly #failing = new Map<CheckedInstance, Failing>();
  #leads = false;
  #isBusy = false;
  #nowTick = 0;
  #nextLookTick = 0;

  constructor(options: RemovalsOptions) {
    this.#options = options;
    const look = (instance: CheckedInstance): void => this.#note(instance);
    const removed = (instance: CheckedInstance): void => void this.#failing.delete(instance);
    options.instances.listen({ added: look, changed: look, removed });
  }

  lead(): void {
    this.#leads = true;
    for (const instance of this.#failing.keys()) this.#startTimer(instance);
  }

  follow(): void {
    this.#leads = false;
  }

  applied(): void {
    // Changes arrive through the instance listener.
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    const { tickMs } = this.#options;
    if (!this.#leads || this.#isBusy || nowTick < this.#nextLookTick) return;
    this.#nextLookTick = nowTick + Math.ceil(lookEveryMs / tickMs);
    const due: CheckedInstance[] = [];
    const unreachable = this.#unreachableServices();
    for (const [instance, failing] of this.#failing) {
      const isOverdue = (nowTick - failing.sinceTick) * tickMs >= postponedMsMax;
      if (unreachable.has(serviceKey(instance))) failing.timerTick = nowTick;
      const failedMs = (nowTick - (isOverdue ? failing.sinceTick : failing.timerTick)) * tickMs;
      if (due.length < removedMax && failedMs >= (instance.removeAfterMs ?? Number.POSITIVE_INFINITY))
        due.push(instance);
    }
    if (due.length === 0 || this.#isOutage()) return;
    this.#isBusy = true;
    this.#remove(due)
      .catch(this.#options.onError)
      .finally(() => {
        this.#isBusy = false;
      });
  }

  #note(instance: CheckedInstance): void {
    if (instance.removeAfterMs === undefined) this.#failing.delete(instance);
    else if (!this.#failing.has(instance)) this.#startTimer(instance);
  }

  #startTimer(instance: CheckedInstance): void {
    this.#failing.set(instance, { sinceTick: this.#nowTick, timerTick: this.#nowTick });
  }

  /** The services in which the checks of over half of the instances time out. */
  #unreachableServices(): ReadonlySet<string> {
    const suspects = [...this.#failing.keys()].filter(timesOut);
    if (suspects.length === 0) return new Set();
    const services = new Map(suspects.map((each) => [serviceKey(each), [] as CheckedInstance[]]));
    for (const each of this.#options.instances.all()) services.get(serviceKey(each))?.push(each);
    const unreachable = [...services].filter(([, all]) => instanceCount(all.filter(timesOut)) * 2 > instanceCount(all));
    return new Set(unreachable.map(([key]) => key));
  }

  /** A network partition looks as if every instance behind it had failed. */
  #isOutage(): boolean {
    const all = [...this.#options.instances.all()];
    const count = instanceCount(all);
    return count >= instancesMin && instanceCount(all.filter(({ failure }) => isFailing(failure))) * 2 > count;
  }

  async #remove(due: readonly CheckedInstance[]): Promise<void> {
    for (const instance of due) {
      // It may have recovered, or been removed for another of its checks.
      if (!this.#failing.has(instance)) continue;
      const { incarnation, name } = instance;
      await this.#options.propose({ kind: 'deregister', name, incarnation }, failedCheckReason);
    }
  }
}

function timesOut({ failure }: CheckedInstance): boolean {
  const timeout: number = rollcall.v1.CheckFailure.CHECK_FAILURE_TIMEOUT;
  return failure === timeout;
}

function serviceKey({ name }: CheckedInstance): string {
  return `${name.namespace}/${name.service}`;
}

/** Counts an instance with several separate checks once. */
function instanceCount(all: readonly CheckedInstance[]): number {
  return new Set(all.map(({ checkId, key, name }) => (checkId === undefined ? key : instanceKey(name)))).size;
}
