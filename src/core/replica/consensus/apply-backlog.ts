import type { Entry, Message } from '../../raft/types.ts';

/**
 * Limits the committed entries that wait in memory to be applied. A follower that catches up receives them much faster
 * than it applies them. Above the limit, it drops appends that are already committed without it. To Raft, those are
 * lost messages, which the leader sends again after a heartbeat.
 */
export class ApplyBacklog {
  readonly #bytesMax: number;
  readonly #stalledTicks: number;
  readonly #batches: { readonly lastIndex: number; readonly bytes: number }[] = [];
  #bytes = 0;
  #ticksWithoutProgress = 0;

  /** @param stalledTicks Without progress for this long, nothing is dropped: a repair may be waiting for the log. */
  constructor(bytesMax: number, stalledTicks: number) {
    this.#bytesMax = bytesMax;
    this.#stalledTicks = stalledTicks;
  }

  add(committed: readonly Entry[]): void {
    const last = committed.at(-1);
    if (last === undefined) return;
    const bytes = committed.reduce((sum, { data }) => sum + data.length, 0);
    this.#batches.push({ lastIndex: last.index, bytes });
    this.#bytes += bytes;
  }

  applied(index: number): void {
    this.#ticksWithoutProgress = 0;
    while ((this.#batches[0]?.lastIndex ?? Infinity) <= index) this.#bytes -= this.#batches.shift()?.bytes ?? 0;
  }

  tick(): void {
    if (this.#batches.length > 0) this.#ticksWithoutProgress++;
  }

  shouldDrop(message: Message): boolean {
    if (this.#bytes <= this.#bytesMax || this.#ticksWithoutProgress >= this.#stalledTicks) return false;
    return message.kind === 'append' && (message.entries.at(-1)?.index ?? Infinity) <= message.commit;
  }
}
