import type { MemberId } from '../raft/types.ts';
import type { PeerRejection } from './peer-rejection.ts';
import type { ProbeResult } from './types.ts';

/**
 * Carries bytes between members: gRPC, or the memory of a test. It does not know their meaning. It never calls back
 * from within one of its methods.
 */
export interface PeerWire {
  /** Resolves with the port. */
  listen(acceptor: WireAcceptor): Promise<number>;
  /**
   * Dials and opens the stream of batches.
   *
   * @param to The member that must answer, if members have certificates.
   */
  openMessages(address: string, events: OutgoingEvents, to: MemberId): OutgoingMessages;
  /** Dials on a connection of its own, so that a snapshot never delays a heartbeat. */
  openSnapshot(address: string, to: MemberId): OutgoingSnapshot;
  /** Tests the address with a new connection, which is then closed. Never rejects; 'silent' once closed. */
  probe(address: string, withinMs: number): Promise<ProbeResult>;
  /** Rejects with an Error that names the problem. */
  requestBootstrapState(address: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /**
   * Closes the listener and all connections. Running calls have `graceMs` to end. Resolves when everything is closed.
   */
  close(graceMs: number): Promise<void>;
}

export interface OutgoingEvents {
  /** The other side has accepted the stream. `identity` is its encoded PeerIdentity. */
  onAccepted(identity: Uint8Array): void;
  /**
   * The stream has ended, on either side. No event follows.
   *
   * @param rejecter The encoded PeerIdentity of the rejecting member, if the rejection names it.
   */
  onEnded(reason: string, rejecter?: Uint8Array): void;
}

export interface OutgoingMessages {
  /**
   * Sends one batch. Calls `written` once the batch has left the buffers of this process. While the peer does not read,
   * `written` is not called, and the caller must limit what it sends.
   */
  write(batch: Uint8Array, written: () => void): void;
  /** No more writes follow. Earlier ones are still delivered. */
  end(): void;
  /** Drops the stream at once. No event follows. */
  cancel(): void;
}

export interface OutgoingSnapshot {
  /** Resolves when the next chunk may be written. Rejects if the stream has ended. One call at a time. */
  write(chunk: Uint8Array): Promise<void>;
  /** Ends the stream. Resolves with the response. */
  finish(): Promise<Uint8Array>;
  /** Rejects as soon as the stream ends without a response. Never resolves. */
  readonly failed: Promise<never>;
  /** Drops the stream at once. Has no effect after its end. */
  abort(reason: string): void;
}

/** Handles incoming calls for the wire. */
export interface WireAcceptor {
  /** Where clients reach this member; '' while that is unknown. */
  readonly clientAddress: string;
  /** A caller has opened a stream of batches. */
  messages(stream: IncomingMessages): IncomingEvents;
  /**
   * A caller sends a snapshot. The iterator throws if the stream breaks; while nobody reads it, the sender waits.
   * Resolves with the response, or rejects with PeerRejection.
   */
  snapshot(chunks: AsyncIterable<Uint8Array>, certified?: MemberId): Promise<Uint8Array>;
  /** Throws PeerRejection. */
  form(request: Uint8Array): Uint8Array;
}

export interface IncomingMessages {
  /** The member that the caller's certificate names; undefined without TLS. */
  readonly certified?: MemberId | undefined;
  /** Accepts the stream with this member's encoded PeerIdentity. Call it only once. */
  accept(identity: Uint8Array): void;
  /** Ends the stream with a reason. Nothing more arrives from it. */
  reject(rejection: PeerRejection): void;
}

export interface IncomingEvents {
  onBatch(batch: Uint8Array): void;
  /** The caller has ended the stream, or it broke. */
  onEnded(): void;
}
