import type { Clock } from '../../../base/clock.ts';
import { RollcallError } from '../../../domain/errors.ts';
import type { Registry } from '../../state-machine/interfaces.ts';
import { type Command, stateMachineLimits } from '../../state-machine/types.ts';
import { payloadBytesOf, weightOf } from '../entry-weight.ts';
import { admit, needsSpace, rejectOnFullDisk, rejectOnFullMemory, rejectOnPendingGrowth } from '../rejections.ts';
import type { FullDisk } from './full-disk.ts';
import { FullReserve } from './full-reserve.ts';
import type { MemoryGuard } from './memory-guard.ts';
import type { WriteCalls } from './write-calls.ts';

const { requestIdsMax, requestIdTtlMs } = stateMachineLimits;
/** Limit on callers whose request ids are counted. Further callers are treated as light users. */
const countedCallersMax = 10_000;

export interface AdmissionOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly calls: Pick<WriteCalls, 'pendingBytes'>;
  readonly fullDisk: Pick<FullDisk, 'rejection'>;
  readonly memory: Pick<MemoryGuard, 'limitedBy' | 'pendingBytesMax' | 'received'>;
  readonly state: () => Registry;
  readonly stateBytesMax: number;
}

/** Decides whether the member and its cluster have capacity for a command. */
export class Admission {
  readonly #options: AdmissionOptions;
  readonly #reserve: FullReserve;
  /** By caller: the request ids that it has sent since `#countedFromMs`, while their table was more than half full. */
  readonly #requestCounts = new Map<string, number>();
  #countedFromMs = 0;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#reserve = new FullReserve(options.clock);
  }

  /**
   * Returns the weight of the command, or throws RollcallError.
   *
   * @param proposes False if the member forwards the command, so that the leader decides for the cluster.
   */
  admit(command: Command, proposes: boolean): number {
    const { calls, fullDisk, memory, stateBytesMax } = this.#options;
    const state = this.#options.state();
    memory.received(payloadBytesOf(command));
    const isFull = proposes && (memory.limitedBy !== undefined || state.storedBytes >= stateBytesMax);
    if (!isFull) this.#reserve.close();
    const usesReserve = isFull && needsSpace(command, state) && this.#reserve.fits(command, state);
    if (proposes && fullDisk.rejection !== undefined) rejectOnFullDisk(command, state, fullDisk.rejection);
    if (isFull && memory.limitedBy !== undefined && !usesReserve) rejectOnFullMemory(command, state, memory.limitedBy);
    if (calls.pendingBytes > memory.pendingBytesMax) rejectOnPendingGrowth(command, state);
    if (!proposes) return weightOf(state, command);
    const weight = admit(command, state, usesReserve ? Infinity : stateBytesMax);
    if (command.requestId !== '') this.#shareRequestIds(command, state);
    if (usesReserve) this.#reserve.charge(command, state);
    return weight;
  }

  /** Keeps the last tenth of the remembered request ids for callers that have sent less than a hundredth. */
  #shareRequestIds({ actor, origin }: Command, state: Registry): void {
    const { rememberedRequests } = state;
    if (rememberedRequests < requestIdsMax / 2) return;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#countedFromMs >= requestIdTtlMs) {
      this.#requestCounts.clear();
      this.#countedFromMs = nowMs;
    }
    const caller = actor === 'anonymous' ? origin.replace(/:\d+$/, '') : actor;
    const count = this.#requestCounts.get(caller) ?? 0;
    if (rememberedRequests >= 0.9 * requestIdsMax && count >= requestIdsMax / 100) {
      const message = 'the cluster remembers too many request ids, and many are from this caller; write less often';
      throw new RollcallError('OVERLOADED', message, { retryAfterMs: 1_000 });
    }
    if (count > 0 || this.#requestCounts.size < countedCallersMax) this.#requestCounts.set(caller, count + 1);
  }
}
