import type { Clock, Timer } from '../../base/clock.ts';
import { assert } from '../../base/assert.ts';
import type { Random } from '../../base/random.ts';
import type { MemberId } from '../raft/types.ts';
import type { TransportLimits } from './transport-limits.ts';
import { PeerOutbox } from './peer-outbox.ts';
import type { OutgoingMessages, PeerWire } from './peer-wire.ts';
import type { Encoded } from './raft-message-codec.ts';
import type { PeerRejection } from './peer-rejection.ts';

/** A link's interface to its owner. The link never calls the owner from within its own methods. */
export interface LinkOwner {
  /** A batch that has only this member's current identity. */
  batchHead(): Uint8Array;
  /** Checks the identity of the peer that has answered. */
  onResponse(identity: Uint8Array): PeerRejection | undefined;
  onConnected(): void;
  /** The open stream has ended; `onUnreachable` follows. */
  onStreamEnded(): void;
  /** Called before `onUnreachable` if the rejection names its sender. */
  onRejected(reason: string, rejecter: Uint8Array): void;
  onUnreachable(reason: string): void;
}

export interface LinkOptions {
  readonly to: MemberId;
  readonly address: string;
  readonly wire: PeerWire;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: TransportLimits;
  readonly owner: LinkOwner;
}

type State = 'idle' | 'dialing' | 'connected' | 'waiting' | 'turning' | 'closed';

/** Limit on writes in flight. While one is written, the others wait in the connection and keep it busy. */
const writesMax = 4;

/**
 * The outgoing connection to one peer. It dials, sends on one stream, and dials again when that breaks. It never sends
 * anything twice: when the stream breaks, all unsent and unconfirmed batches are lost, and the owner is notified.
 *
 * idle -> dialing -> connected -> waiting (backoff) -> dialing ...; from any state but idle: turning (to another
 * address, for one turn of the event loop) -> dialing; from any state: closed.
 */
export class PeerLink {
  readonly #options: LinkOptions;
  readonly #outbox: PeerOutbox;
  #address: string;
  /** The address that the peer itself has named. Failed attempts alternate between the two. '': none. */
  #otherAddress = '';
  /** The address of the last accepted stream, unless `redial` was called since. */
  #reachedAt: string | undefined;
  #state: State = 'idle';
  #stream: OutgoingMessages | undefined;
  /** The connect timeout while dialing, the backoff while waiting, the turn while turning. */
  #timer: Timer | undefined;
  #flushTimer: Timer | undefined;
  #writes = 0;
  /** Failed attempts since the last stream that lasted. */
  #failures = 0;
  #dialedMs = 0;
  /** Only while dialing: `wake` has shortened the timeout. */
  #isWoken = false;
  #connectedMs = 0;
  /** The last reported reason; '' once connected. The same reason is not reported again. */
  #reportedReason = '';
  /** True from the first batch that the queue had no room for, until the queue is empty. */
  #overflowing = false;
  #droppedBatches = 0;
  /** Only while turning: why the open stream was ended, if the owner does not know yet. */
  #unreportedLoss = '';
  #onDrained: (() => void) | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#address = options.address;
    this.#outbox = new PeerOutbox(options.limits.queueBytesMax, options.limits.queueItemsMax);
  }

  get connected(): boolean {
    return this.#state === 'connected';
  }

  get queuedBytes(): number {
    return this.#outbox.queuedBytes;
  }

  /** Batches that `send` has rejected. */
  get droppedBatches(): number {
    return this.#droppedBatches;
  }

  /** The address of the last accepted stream, or the one being dialed. */
  get address(): string {
    return this.#reachedAt ?? this.#address;
  }

  /** The peer names this address. The link also tries it after a failed attempt, since either address may be wrong. */
  alsoAt(address: string): void {
    if (address !== this.#address) this.#otherAddress = address;
  }

  start(): void {
    assert(this.#state === 'idle', 'link started twice');
    this.#dial();
  }

  /**
   * The peer is running, so a waiting link dials now. The backoff is not reset: two members that accept and lose each
   * other's streams would otherwise dial without a pause. A running attempt gets a short time to finish, since it may
   * wait for an old address or for lost packets. Then the link dials again.
   */
  wake(): void {
    const { clock, limits } = this.#options;
    if (this.#state === 'waiting') {
      this.#dial();
      return;
    }
    if (this.#state !== 'dialing' || this.#isWoken) return;
    const leftMs = this.#dialedMs + limits.connectMsMax - clock.monotonicMs();
    if (leftMs <= limits.wokenDialMsMax) return;
    this.#isWoken = true;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(limits.wokenDialMsMax, () => {
      this.#stream?.cancel();
      this.#dial();
    });
  }

  /**
   * Ends the current stream and dials the peer at `address`. Written batches are still delivered. If the stream was
   * open, the owner learns the reason in the next turn.
   */
  redial(address: string, why: string): void {
    assert(this.#state !== 'idle', 'link turned before it was started');
    if (this.#state === 'closed') return;
    this.#address = address;
    this.#reachedAt = undefined;
    // After two calls in one turn, the owner still has to learn of the first loss.
    const unreported = this.connected ? why : this.#unreportedLoss;
    this.#endStream();
    this.#reset('turning');
    this.#unreportedLoss = unreported;
    this.#failures = 0;
    this.#reportedReason = '';
    this.#timer = this.#options.clock.nextTurn(() => this.#turned());
  }

  /** Queues all items or none. Returns false if the link is not connected or full, or an item is too large. */
  send(items: readonly Encoded[]): boolean {
    if (this.#state !== 'connected' || items.some((item) => this.#isOversized(item))) return this.drop();
    if (!this.#outbox.push(items)) {
      this.#overflowed();
      return this.drop();
    }
    this.#flushTimer ??= this.#options.clock.nextTurn(() => this.#flush());
    return true;
  }

  /** Counts a rejected batch. */
  drop(): false {
    this.#droppedBatches += 1;
    return false;
  }

  /** Calls back when the queue is empty, perhaps at once, and at the latest after `close`. */
  whenDrained(callback: () => void): void {
    if (this.#outbox.queuedBytes === 0 || this.#state !== 'connected') callback();
    else this.#onDrained = callback;
  }

  /** Closes the link permanently. Written batches are still delivered. No event follows. */
  close(): void {
    if (this.#state === 'closed') return;
    this.#endStream();
    this.#reset('closed');
  }

  #isOversized({ bytes }: Encoded): boolean {
    const { limits, owner } = this.#options;
    return bytes > limits.messageBytesMax / 2 && owner.batchHead().length + bytes > limits.messageBytesMax;
  }

  #endStream(): void {
    if (this.#state === 'connected') this.#stream?.end();
    else this.#stream?.cancel();
  }

  #turned(): void {
    const why = this.#unreportedLoss;
    this.#unreportedLoss = '';
    if (why !== '') this.#options.owner.onUnreachable(why);
    // The owner may have closed the link, or redialed.
    if (this.#state === 'turning') this.#dial();
  }

  #dial(): void {
    const { wire, clock, limits, owner, to } = this.#options;
    this.#timer?.cancel();
    this.#state = 'dialing';
    this.#dialedMs = clock.monotonicMs();
    this.#isWoken = false;
    // Events of an abandoned attempt say nothing about the current one.
    const current = (): boolean => this.#stream === stream && this.#state !== 'closed';
    const stream = wire.openMessages(
      this.#address,
      {
        onAccepted: (identity) => {
          if (current() && this.#state === 'dialing') this.#accepted(identity);
        },
        onEnded: (reason, rejecter) => {
          if (current()) this.#failed(reason, rejecter);
        },
      },
      to,
    );
    this.#stream = stream;
    this.#timer = clock.setTimer(limits.connectMsMax, () => {
      if (current()) this.#failed(`not accepted within ${limits.connectMsMax} ms`);
    });
    stream.write(owner.batchHead(), () => {});
  }

  #accepted(identity: Uint8Array): void {
    const rejection = this.#options.owner.onResponse(identity);
    if (rejection !== undefined) {
      this.#failed(rejection.message);
      return;
    }
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#state = 'connected';
    this.#reachedAt = this.#address;
    this.#connectedMs = this.#options.clock.monotonicMs();
    this.#reportedReason = '';
    this.#options.owner.onConnected();
  }

  #failed(reason: string, rejecter?: Uint8Array): void {
    const { clock, limits, owner } = this.#options;
    const wasOpen = this.#state === 'connected';
    // A peer may end each stream right after it has accepted it. Dialing must then wait.
    const lasted = wasOpen && clock.monotonicMs() - this.#connectedMs >= limits.backoffMsMax;
    this.#failures = lasted ? 0 : this.#failures + 1;
    this.#stream?.cancel();
    this.#reset('waiting');
    if (!wasOpen && this.#otherAddress !== '') {
      [this.#address, this.#otherAddress] = [this.#otherAddress, this.#address];
    }
    this.#timer = clock.setTimer(this.#backoffMs(), () => this.#dial());
    const isNews = reason !== this.#reportedReason;
    this.#reportedReason = reason;
    // The owner may close the link in any of these calls. Then no event may follow.
    if (wasOpen) owner.onStreamEnded();
    if (rejecter !== undefined && !this.#isClosed) owner.onRejected(reason, rejecter);
    if (isNews && !this.#isClosed) owner.onUnreachable(reason);
  }

  get #isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** Half of the backoff is random, so that members that lost each other do not dial at the same moment. */
  #backoffMs(): number {
    const { random, limits } = this.#options;
    // Either only the connection was reset, or the process of the peer has died. The next attempt shows which.
    if (this.#failures === 0) return random.below('peer-backoff', Math.ceil(limits.backoffMsMin / 4) + 1);
    const doublings = Math.min(this.#failures - 1, 20);
    const wholeMs = Math.min(limits.backoffMsMin * 2 ** doublings, limits.backoffMsMax);
    return wholeMs / 2 + random.below('peer-backoff', Math.ceil(wholeMs / 2) + 1);
  }

  #reset(state: 'waiting' | 'turning' | 'closed'): void {
    this.#state = state;
    this.#unreportedLoss = '';
    this.#stream = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#flushTimer?.cancel();
    this.#flushTimer = undefined;
    this.#outbox.clear();
    this.#writes = 0;
    this.#overflowing = false;
    this.#drained();
  }

  #flush(): void {
    this.#flushTimer = undefined;
    const stream = this.#stream;
    if (stream === undefined || this.#state !== 'connected') return;
    const { owner, limits } = this.#options;
    while (
      this.#outbox.itemCount > 0 &&
      this.#writes < writesMax &&
      this.#outbox.unwrittenBytes < limits.unwrittenBytesMax
    ) {
      const { batch, bytes } = this.#outbox.take(owner.batchHead(), limits.batchBytesMax);
      this.#writes += 1;
      stream.write(batch, () => {
        if (this.#stream === stream) this.#written(bytes);
      });
    }
  }

  #written(bytes: number): void {
    this.#writes -= 1;
    this.#outbox.written(bytes);
    if (this.#outbox.queuedBytes === 0) {
      this.#overflowing = false;
      this.#drained();
    } else {
      // Flush at the end of the turn, so that the batch includes the turn's other messages.
      this.#flushTimer ??= this.#options.clock.nextTurn(() => this.#flush());
    }
  }

  #drained(): void {
    const callback = this.#onDrained;
    this.#onDrained = undefined;
    callback?.();
  }

  #overflowed(): void {
    if (this.#overflowing) return;
    this.#overflowing = true;
    const stream = this.#stream;
    // Not now: the owner is calling `send`.
    this.#options.clock.nextTurn(() => {
      if (this.#stream !== stream || this.#state !== 'connected') return;
      this.#options.owner.onUnreachable(`queue-full: ${this.#options.limits.queueBytesMax} bytes are queued`);
    });
  }
}
