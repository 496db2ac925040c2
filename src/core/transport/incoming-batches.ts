import type { Clock, Timer } from '../../base/clock.ts';
import { WireError } from '../../base/encoding/wire-reader.ts';
import type { TransportLimits } from './transport-limits.ts';
import { BatchIdentities, decodeBatchItems, type PeerIdentity } from './peer-codec.ts';
import type { StreamStage, Admission } from './peer-gate.ts';
import type { IncomingEvents, IncomingMessages } from './peer-wire.ts';
import { type DropReason, PeerRejection, type PeerRejectionReason } from './peer-rejection.ts';
import type { Forwarded } from './types.ts';
import type { MemberId, Message } from '../raft/types.ts';

/** An incoming stream's interface to the transport. */
export interface IncomingOwner {
  check(identity: PeerIdentity, stage: StreamStage): Admission;
  /** The first batch was accepted. Returns this member's own encoded identity. */
  onOpened(stream: IncomingBatches, identity: PeerIdentity): Uint8Array;
  onHeard(identity: PeerIdentity): void;
  onBatch(from: MemberId, messages: readonly Message[], forwarded: readonly Forwarded[]): void;
  onCounted(reason: PeerRejectionReason | DropReason): void;
  onRejected(rejection: PeerRejection, identity: PeerIdentity | undefined): void;
  onClosed(stream: IncomingBatches): void;
  /** Called after `onClosed` if the peer has ended an accepted stream, or the stream broke. */
  onBroken(stream: IncomingBatches, sender: PeerIdentity): void;
}

/** A stream of batches from a peer. Checks each batch before it passes it on. */
export class IncomingBatches implements IncomingEvents {
  readonly #stream: IncomingMessages;
  readonly #owner: IncomingOwner;
  readonly #identities = new BatchIdentities();
  #firstBatchTimer: Timer | undefined;
  /** The sender of the first accepted batch. */
  #opened: PeerIdentity | undefined;
  #closed = false;

  constructor(stream: IncomingMessages, owner: IncomingOwner, clock: Clock, limits: TransportLimits) {
    this.#stream = stream;
    this.#owner = owner;
    this.#firstBatchTimer = clock.setTimer(limits.firstBatchMsMax, () => {
      this.reject(new PeerRejection('no-first-batch', `nothing within ${limits.firstBatchMsMax} ms`));
    });
  }

  onBatch(bytes: Uint8Array): void {
    if (this.#closed) return;
    try {
      this.#take(bytes);
    } catch (error) {
      if (error instanceof WireError) this.reject(new PeerRejection('malformed', error.message));
      else throw error;
    }
  }

  onEnded(): void {
    if (this.#closed) return;
    this.#close();
    if (this.#opened !== undefined) this.#owner.onBroken(this, this.#opened);
  }

  /** Closes the stream without telling anyone. */
  abandon(): void {
    this.#close();
  }

  /** The sender; undefined before the first batch. */
  get sender(): PeerIdentity | undefined {
    return this.#opened;
  }

  /** Ends the stream with a reason. */
  reject(rejection: PeerRejection): void {
    if (this.#closed) return;
    this.#owner.onCounted(rejection.reason);
    this.#close();
    this.#stream.reject(rejection);
  }

  #take(bytes: Uint8Array): void {
    const identity = this.#identities.of(bytes);
    const admission = this.#owner.check(identity, this.#opened === undefined ? 'open' : 'later');
    switch (admission.kind) {
      case 'reject':
        this.reject(admission.rejection);
        this.#owner.onRejected(admission.rejection, identity);
        return;
      case 'drop':
        this.#owner.onCounted(admission.reason);
        break;
      case 'accept':
        break;
    }
    if (this.#opened === undefined) {
      this.#firstBatchTimer?.cancel();
      this.#opened = identity;
      this.#stream.accept(this.#owner.onOpened(this, identity));
    } else if (!isSameSender(this.#opened, identity) && admission.kind === 'accept') {
      this.reject(new PeerRejection('changed-identity', 'the sender or its boot changed within a stream'));
      return;
    }
    if (admission.kind === 'drop') return;
    this.#owner.onHeard(identity);
    const { messages, forwarded } = decodeBatchItems(bytes, identity);
    if (messages.length + forwarded.length > 0) this.#owner.onBatch(identity.memberId, messages, forwarded);
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#firstBatchTimer?.cancel();
    this.#firstBatchTimer = undefined;
    this.#owner.onClosed(this);
  }
}

function isSameSender(a: PeerIdentity, b: PeerIdentity): boolean {
  if (a === b) return true;
  const sameDirectory = a.memberId === b.memberId && a.directoryId === b.directoryId;
  return sameDirectory && a.boot === b.boot && a.startId === b.startId;
}
