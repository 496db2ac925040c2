import type { LeaderTask, LeaderTaskContext } from '../../core/replica/leader-task.ts';
import { markDrained } from '../../core/replica/mark-drained.ts';
import { warmUpDueMs, warmUpStepMs } from '../../core/state-machine/apply/warm-up.ts';
import { type WarmUpMark, warmUpMarkOf } from '../../core/state-machine/codecs/view-codec.ts';
import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { policyTableName, warmUpMsOf } from '../../core/state-machine/tables/policy-table.ts';
import type { InstanceName } from '../../core/state-machine/types.ts';
import { serviceKey } from './drained-services.ts';
import type { InstanceReader } from './state-follower.ts';

interface WarmingService {
  readonly name: ServiceName;
  readonly marks: Map<string, WarmUpMark>;
  /** It then rests for a quarter of a step, so that the steps of its instances share revisions. */
  markedTick: number;
}

/** The instances that have a warm-up mark. Every member tracks them, so that a new leader knows them. */
export class WarmingInstances implements InstanceReader {
  readonly services = new Map<string, WarmingService>();

  put(name: InstanceName, view: Uint8Array): void {
    const mark = warmUpMarkOf(view);
    if (mark === undefined) return this.gone(name);
    const service = this.services.get(serviceKey(name)) ?? { name, marks: new Map(), markedTick: -Infinity };
    this.services.set(serviceKey(name), service);
    service.marks.set(name.id, mark);
  }

  /** Hot path: runs for every registration. */
  gone(name: InstanceName): void {
    const marks = this.services.size === 0 ? undefined : this.services.get(serviceKey(name))?.marks;
    if (marks?.delete(name.id) && marks.size === 0) this.services.delete(serviceKey(name));
  }

  rereads(): void {
    this.services.clear();
  }
}

const lookEveryMs = 250;

/** Has services marked again when a step of a warm-up is due. The state machine computes the steps. */
export class WarmUpKeeper implements LeaderTask {
  readonly #context: LeaderTaskContext;
  readonly #warming: WarmingInstances;
  #leads = false;
  /** Replicated time stands still until a new leader's first write. */
  #hasWritten = false;
  #isBusy = false;
  #nowTick = 0;
  #nextLookTick = 0;
  /** Replicated time advances only with writes. This is its last value, and when it got that. */
  #advanced = { toMs: 0, tick: 0 };

  constructor(context: LeaderTaskContext, warming: WarmingInstances) {
    this.#context = context;
    this.#warming = warming;
  }

  lead(): void {
    [this.#leads, this.#hasWritten] = [true, false];
    this.#advanced = { toMs: -1, tick: 0 };
  }

  follow(): void {
    this.#leads = false;
  }

  applied(): void {}

  tick(nowTick: number): void {
    const { state, tickMs } = this.#context;
    this.#nowTick = nowTick;
    if (!this.#leads || this.#warming.services.size === 0) return;
    const { replicatedTimeMs } = state().position;
    if (replicatedTimeMs !== this.#advanced.toMs) this.#advanced = { toMs: replicatedTimeMs, tick: nowTick };
    if (this.#isBusy || nowTick < this.#nextLookTick) return;
    this.#nextLookTick = nowTick + lookEveryMs / tickMs;
    const nowMs = replicatedTimeMs + (nowTick - this.#advanced.tick) * tickMs;
    const all = [...this.#warming.services.values()];
    const due = this.#hasWritten ? all.filter((each) => this.#isDue(each, nowMs)) : all.slice(0, 1);
    if (due.length === 0) return;
    this.#isBusy = true;
    this.#mark(due)
      .catch(this.#context.onError)
      .finally(() => (this.#isBusy = false));
  }

  #durationMs(name: ServiceName): number {
    return warmUpMsOf(this.#context.state().table(policyTableName), name);
  }

  #isDue({ markedTick, marks, name }: WarmingService, nowMs: number): boolean {
    const durationMs = this.#durationMs(name);
    if ((this.#nowTick - markedTick) * this.#context.tickMs < warmUpStepMs(durationMs) / 4) return false;
    for (const mark of marks.values()) if (warmUpDueMs(mark, durationMs) <= nowMs) return true;
    return false;
  }

  async #mark(due: readonly WarmingService[]): Promise<void> {
    const { propose } = this.#context;
    for (const service of due) {
      await markDrained((body) => propose(body, 'a step of the warm-up'), service.name);
      this.#hasWritten = true;
      service.markedTick = this.#nowTick;
    }
  }
}
