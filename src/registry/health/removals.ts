import { RollcallError } from '../../base/errors.ts';
import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import type { CheckedInstance, CheckedInstances } from './checked-instances.ts';

export interface RemovalsOptions extends Pick<LeaderTaskContext, 'propose' | 'tickMs'> {
  readonly instances: CheckedInstances;
}

const lookEveryMs = 5_000;
/** With at least this many instances, a failing majority is treated as a network outage. */
const instancesMin = 10;
/** Per scan: a cluster in trouble has other work. */
const removedMax = 100;

/** Removes persistent instances whose check has failed for their `removeAfterMs`. */
export class Removals implements LeaderTask {
  readonly #options: RemovalsOptions;
  /** The tick at which this leader first saw each instance failing. */
  readonly #failing = new Map<CheckedInstance, number>();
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
    for (const instance of this.#failing.keys()) this.#failing.set(instance, this.#nowTick);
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
    for (const [instance, sinceTick] of this.#failing) {
      if (due.length === removedMax) break;
      if ((nowTick - sinceTick) * tickMs >= (instance.removeAfterMs ?? Number.POSITIVE_INFINITY)) due.push(instance);
    }
    if (due.length === 0 || this.#isOutage()) return;
    this.#isBusy = true;
    void this.#remove(due).finally(() => {
      this.#isBusy = false;
    });
  }

  #note(instance: CheckedInstance): void {
    if (instance.removeAfterMs === undefined) this.#failing.delete(instance);
    else if (!this.#failing.has(instance)) this.#failing.set(instance, this.#nowTick);
  }

  /** A network partition looks as if every instance behind it had failed. */
  #isOutage(): boolean {
    const { instances } = this.#options;
    let failing = 0;
    for (const { failure } of instances.all()) if (failure > 0) failing += 1;
    return instances.size >= instancesMin && failing * 2 > instances.size;
  }

  async #remove(due: readonly CheckedInstance[]): Promise<void> {
    try {
      for (const { incarnation, name } of due) {
        await this.#options.propose({ kind: 'deregister', name, incarnation }, 'its check has failed for too long');
      }
    } catch (error) {
      // Another member leads now.
      if (!(error instanceof RollcallError)) throw error;
    }
  }
}
