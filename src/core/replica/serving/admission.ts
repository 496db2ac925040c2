import type { Registry } from '../../state-machine/interfaces.ts';
import type { Command } from '../../state-machine/types.ts';
import { payloadBytesOf, weightOf } from '../entry-weight.ts';
import { admit, rejectOnFullDisk, rejectOnFullMemory, rejectOnPendingGrowth } from '../rejections.ts';
import type { FullDisk } from './full-disk.ts';
import type { MemoryGuard } from './memory-guard.ts';
import type { WriteCalls } from './write-calls.ts';

export interface AdmissionOptions {
  readonly calls: WriteCalls;
  readonly fullDisk: FullDisk;
  readonly memory: MemoryGuard;
  readonly state: () => Registry;
  readonly stateBytesMax: number;
}

/** Decides whether the member and its cluster have capacity for a command. */
export class Admission {
  readonly #options: AdmissionOptions;

  constructor(options: AdmissionOptions) {
    this.#options = options;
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
    if (proposes && fullDisk.refusal !== undefined) rejectOnFullDisk(command, state, fullDisk.refusal);
    if (proposes && memory.limitedBy !== undefined) rejectOnFullMemory(command, state, memory.limitedBy);
    if (calls.pendingBytes > memory.pendingBytesMax) rejectOnPendingGrowth(command, state);
    return proposes ? admit(command, state, stateBytesMax) : weightOf(state, command);
  }
}
