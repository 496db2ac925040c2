import type { Message } from './types.ts';

/** Limit on messages held until the hard state is durable. Further ones are dropped, which Raft tolerates. */
export const heldMessagesMax = 4096;

interface Held {
  readonly message: Message;
  readonly hardVersion: number;
}

/**
 * The queue of outgoing messages. Each is held until the hard state under which it was created is durable: a vote
 * response must not be sent before the vote is on disk, and no peer need learn of a term that a crash could undo (I8).
 * Versions increase along the queue, so a held message only blocks newer ones.
 */
export class Outbox {
  #queue: Held[] = [];

  /** Queues a message made under hard state `hardVersion`. Returns false, and drops it, when too many are kept back. */
  push(message: Message, hardVersion: number, durableHardVersion: number): boolean {
    // The queue only grows if the disk hangs; the next ready() takes all sendable messages.
    if (hardVersion > durableHardVersion && this.#queue.length >= heldMessagesMax) return false;
    this.#queue.push({ message, hardVersion });
    return true;
  }

  hasReleased(durableHardVersion: number): boolean {
    const first = this.#queue[0];
    return first !== undefined && first.hardVersion <= durableHardVersion;
  }

  /** Removes and returns the messages that may be sent now. */
  release(durableHardVersion: number): Message[] {
    let end = 0;
    while ((this.#queue[end]?.hardVersion ?? Number.POSITIVE_INFINITY) <= durableHardVersion) end += 1;
    const released = this.#queue.slice(0, end).map((held) => held.message);
    if (end > 0) this.#queue = this.#queue.slice(end);
    return released;
  }

  /** Drops the held messages after a term change, since they belong to the old term. */
  dropHeld(durableHardVersion: number): void {
    this.#queue = this.#queue.filter((held) => held.hardVersion <= durableHardVersion);
  }
}
