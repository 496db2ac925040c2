import { assert, InvariantError, must } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { certifies } from '../../domain/member-ids.ts';
import type { Random } from '../../base/random.ts';
import { WireError } from '../../base/encoding/wire-reader.ts';
import { connectFailure } from '../../base/net/connect-failure.ts';
import type { LogBase, MemberId, Message } from '../raft/types.ts';
import { IncomingBatches, type IncomingOwner } from './incoming-batches.ts';
import { batchItemsMax, type TransportLimits, transportDefaults } from './transport-limits.ts';
import {
  decodeForm,
  decodeSnapshotHead,
  encodeForm,
  encodeItems,
  encodeSnapshotResponse,
  type PeerIdentity,
  type SnapshotHead,
} from './peer-codec.ts';
import type { StreamStage, Admission } from './peer-gate.ts';
import { PeerTable } from './peer-table.ts';
import type { Peer } from './peer.ts';
import type { IncomingEvents, IncomingMessages, PeerWire, WireAcceptor } from './peer-wire.ts';
import {
  type DropReason,
  PeerRejection,
  printable,
  RejectionCounter,
  type PeerRejectionReason,
} from './peer-rejection.ts';
import { messageOf, SnapshotChunks, sendSnapshot, unavailable } from './snapshot-transfer.ts';
import type {
  Forwarded,
  FormState,
  LocalIdentity,
  PeerAddress,
  PeerStatus,
  ProbeResult,
  Transport,
  TransportHandlers,
} from './types.ts';

export interface PeerTransportOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Default: transportDefaults. */
  readonly limits?: Partial<TransportLimits>;
}

/** The complete transport except for the wire. So gRPC and the in-memory network of tests differ in nothing else. */
export class PeerTransport implements Transport {
  readonly #wire: PeerWire;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #limits: TransportLimits;
  readonly #counter = new RejectionCounter();
  /** All open streams, including those that have not sent a batch yet. */
  readonly #incoming = new Set<IncomingBatches>();
  #handlers: TransportHandlers | undefined;
  #local: LocalIdentity | undefined;
  /** Undefined until this member has an identity. */
  #peers: PeerTable | undefined;
  #receivingSnapshot = false;
  #stopping: Promise<void> | undefined;

  constructor(wire: PeerWire, options: PeerTransportOptions) {
    this.#wire = wire;
    this.#clock = options.clock;
    this.#random = options.random;
    this.#limits = { ...transportDefaults, ...options.limits };
    assert(this.#limits.queueItemsMax <= batchItemsMax, 'queueItemsMax exceeds batchItemsMax');
  }

  /** Rejections and dropped batches since the start, by reason. */
  rejections(): ReadonlyMap<PeerRejectionReason | DropReason, number> {
    return this.#counter.all();
  }

  async start(handlers: TransportHandlers): Promise<number> {
    assert(this.#handlers === undefined, 'transport started twice');
    this.#handlers = handlers;
    return this.#wire.listen(this.#acceptor());
  }

  setIdentity(local: LocalIdentity, peers: readonly PeerAddress[]): void {
    assert(this.#handlers !== undefined, 'identity set before the transport was started');
    assert(this.#local === undefined, 'identity set twice');
    if (this.#stopping !== undefined) return;
    this.#local = local;
    this.#peers = new PeerTable(local, {
      wire: this.#wire,
      clock: this.#clock,
      random: this.#random,
      limits: this.#limits,
      counter: this.#counter,
      handlers: this.#handlers,
      check: (identity, stage) => this.#check(identity, stage),
      isStopping: () => this.#stopping !== undefined,
    });
    this.#peers.set(peers, []);
  }

  setPeers(peers: readonly PeerAddress[], removedIds: readonly MemberId[]): void {
    if (this.#stopping !== undefined) return;
    must(this.#peers, 'gate of a member whose peers change').set(peers, removedIds);
  }

  send(to: MemberId, messages: readonly Message[], forwarded: readonly Forwarded[]): boolean {
    const peer = this.#peers?.get(to);
    if (peer === undefined || this.#stopping !== undefined) return false;
    // Skips the encoding.
    if (!peer.link.connected) return peer.link.drop();
    const local = must(this.#local, 'identity of this member');
    for (const message of messages) {
      assert(
        message.from === local.memberId && message.to === to && message.fromBoot === local.boot,
        () => `message from ${message.from} in boot ${message.fromBoot} to ${message.to} in a batch for ${to}`,
      );
    }
    return peer.link.send(encodeItems(messages, forwarded));
  }

  async sendSnapshot(to: MemberId, term: number, snapshot: LogBase, body: AsyncIterable<Uint8Array>): Promise<number> {
    const peer = this.#peers?.get(to);
    if (peer === undefined || this.#stopping !== undefined) throw unavailable(`no connection to member ${to}`);
    if (!peer.link.connected) throw unavailable(`member ${to} is not connected`);
    if (peer.sendingSnapshot) throw unavailable(`a snapshot is already being sent to member ${to}`);
    peer.sendingSnapshot = true;
    try {
      const head: SnapshotHead = { identity: this.#table.gate.identityFor(to), term, snapshot };
      peer.snapshot = this.#wire.openSnapshot(peer.link.address, to);
      return await sendSnapshot(peer.snapshot, head, body, this.#clock, this.#limits);
    } finally {
      peer.sendingSnapshot = false;
      peer.snapshot = undefined;
    }
  }

  async probe(id: MemberId): Promise<ProbeResult> {
    const peer = this.#peers?.get(id);
    if (peer === undefined || this.#stopping !== undefined) return 'silent';
    if (peer.probing !== undefined) return peer.probing;
    const probing = this.#wire.probe(peer.link.address, this.#limits.probeMsMax);
    peer.probing = probing;
    try {
      return await probing;
    } finally {
      if (peer.probing === probing) peer.probing = undefined;
    }
  }

  async form(address: string, own: FormState, timeoutMs: number): Promise<FormState> {
    if (this.#stopping !== undefined) throw unavailable('the transport is stopping');
    try {
      return decodeForm(await this.#wire.requestBootstrapState(address, encodeForm(own), timeoutMs));
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      throw unavailable(connectFailure(messageOf(error)), error);
    }
  }

  bootOf(peer: MemberId): number {
    return this.#peers?.gate.heardOf(peer).boot ?? 0;
  }

  status(): readonly PeerStatus[] {
    const all = this.#allPeers.map((peer) => ({
      memberId: peer.address.memberId,
      address: peer.link.address,
      connected: peer.link.connected,
      boot: this.bootOf(peer.address.memberId),
      clientAddress: peer.clientAddress,
      levels: peer.levels,
      lastHeardMs: peer.lastHeardMs,
      queuedBytes: peer.link.queuedBytes,
      droppedBatches: peer.link.droppedBatches,
    }));
    return all.sort((a, b) => (a.memberId < b.memberId ? -1 : 1));
  }

  async stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    await this.#stopping;
  }

  /** For tests: ends at once and silently, as if the process had died. */
  protected abandon(): void {
    this.#stopping ??= Promise.resolve();
    for (const peer of this.#allPeers) peer.link.close();
    for (const stream of this.#incoming) stream.abandon();
  }

  async #stop(graceMs: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + graceMs;
    await this.#drained(graceMs);
    for (const peer of this.#allPeers) peer.link.close();
    for (const stream of this.#incoming) stream.reject(new PeerRejection('stopping', 'this member is stopping'));
    await this.#wire.close(Math.max(0, endMs - this.#clock.monotonicMs()));
  }

  /** Resolves when all queues are empty, at the latest after `graceMs`. */
  async #drained(graceMs: number): Promise<void> {
    const links = this.#allPeers.map((peer) => peer.link);
    await new Promise<void>((resolve) => {
      let waiting = links.length;
      if (waiting === 0) return resolve();
      const timer = this.#clock.setTimer(graceMs, () => resolve());
      const onDrained = (): void => {
        waiting -= 1;
        if (waiting > 0) return;
        timer.cancel();
        resolve();
      };
      for (const link of links) link.whenDrained(onDrained);
    });
  }

  get #owner(): TransportHandlers {
    return must(this.#handlers, 'handlers of the transport');
  }

  get #table(): PeerTable {
    return must(this.#peers, 'gate of this member');
  }

  get #allPeers(): readonly Peer[] {
    return this.#peers?.all ?? [];
  }

  /** @param certified The member that the caller's certificate names; undefined without TLS. */
  #check(identity: PeerIdentity, stage: StreamStage, certified?: MemberId): Admission {
    if (certified !== undefined && !certifies(certified, identity.memberId)) {
      const text = `the certificate is that of member ${certified}, the caller says ${printable(identity.memberId)}`;
      return { kind: 'reject', rejection: new PeerRejection('wrong-certificate', text) };
    }
    if (this.#stopping !== undefined) {
      return { kind: 'reject', rejection: new PeerRejection('stopping', 'this member is stopping') };
    }
    if (this.#peers === undefined) {
      return { kind: 'reject', rejection: new PeerRejection('not-ready', 'this member is still starting') };
    }
    return this.#peers.gate.check(identity, stage);
  }

  #acceptor(): WireAcceptor {
    const clientAddress = (): string => this.#local?.clientAddress ?? '';
    return {
      get clientAddress() {
        return clientAddress();
      },
      messages: (stream) => this.#incomingMessages(stream),
      snapshot: (chunks, certified) => this.#incomingSnapshot(chunks, certified),
      form: (request) => this.#respondToBootstrap(request),
    };
  }

  #incomingMessages(stream: IncomingMessages): IncomingEvents {
    const owner: IncomingOwner = {
      check: (identity, stage) => this.#check(identity, stage, stream.certified),
      onOpened: (opened, identity) => this.#table.opened(opened, identity),
      onHeard: (identity) => this.#table.heard(identity),
      onBatch: (from, messages, forwarded) => this.#owner.onBatch(from, messages, forwarded),
      onCounted: (reason) => this.#counter.add(reason),
      onRejected: (rejection, identity) => this.#notifyOldCopy(rejection, identity),
      onClosed: (closed) => {
        this.#incoming.delete(closed);
        // Later, so that the end of the stream is reported first, and a newer stream can take its place.
        this.#clock.nextTurn(() => this.#peers?.release(closed));
      },
      onBroken: (broken, sender) => this.#table.incomingBroken(broken, sender),
    };
    const incoming = new IncomingBatches(stream, owner, this.#clock, this.#limits);
    this.#incoming.add(incoming);
    return incoming;
  }

  /** This rejection concerns this member itself, so the owner must know. */
  #notifyOldCopy(rejection: PeerRejection, identity: PeerIdentity | undefined): void {
    if (rejection.reason !== 'receiver-old-copy' || identity === undefined) return;
    this.#owner.onUnreachable(identity.memberId, rejection.message);
  }

  async #incomingSnapshot(stream: AsyncIterable<Uint8Array>, certified?: MemberId): Promise<Uint8Array> {
    const chunks = new SnapshotChunks(stream, this.#clock, this.#limits);
    try {
      const head = await this.#snapshotHead(chunks, certified);
      if (this.#receivingSnapshot) throw new PeerRejection('snapshot-busy', 'already receiving another snapshot');
      this.#receivingSnapshot = true;
      try {
        return encodeSnapshotResponse(await this.#hand(head, chunks));
      } finally {
        this.#receivingSnapshot = false;
      }
    } catch (error) {
      const rejection = asRejection(error);
      this.#counter.add(rejection.reason);
      throw rejection;
    }
  }

  async #snapshotHead(chunks: SnapshotChunks, certified?: MemberId): Promise<SnapshotHead> {
    const head = decodeSnapshotHead(await chunks.next(this.#limits.firstBatchMsMax));
    const admission = this.#check(head.identity, 'open', certified);
    switch (admission.kind) {
      case 'reject':
        this.#notifyOldCopy(admission.rejection, head.identity);
        throw admission.rejection;
      case 'drop':
        throw new PeerRejection('earlier-life', 'the snapshot is for an earlier boot of this member');
      case 'accept':
        break;
    }
    const { memberId } = head.identity;
    // A caller that the log does not name was accepted with its stream of messages. Without that stream it is unknown.
    if (this.#table.get(memberId) === undefined) throw this.#table.gate.absence(memberId);
    this.#table.learn(head.identity);
    return head;
  }

  async #hand({ identity, term, snapshot }: SnapshotHead, chunks: SnapshotChunks): Promise<number> {
    const { memberId: from, boot: fromBoot } = identity;
    return this.#owner.onSnapshot({ from, fromBoot, term, snapshot, body: chunks.bodies() });
  }

  #respondToBootstrap(request: Uint8Array): Uint8Array {
    try {
      if (this.#stopping !== undefined) throw new PeerRejection('stopping', 'this member is stopping');
      return encodeForm(this.#owner.onForm(decodeForm(request)));
    } catch (error) {
      const rejection = error instanceof WireError ? new PeerRejection('malformed', error.message) : error;
      if (rejection instanceof PeerRejection) this.#counter.add(rejection.reason);
      throw rejection;
    }
  }
}

/** The rejection that the sender of a snapshot gets. A broken invariant is not sent to anyone. */
function asRejection(error: unknown): PeerRejection {
  if (error instanceof PeerRejection) return error;
  if (error instanceof WireError) return new PeerRejection('malformed', error.message);
  if (error instanceof InvariantError) throw error;
  return new PeerRejection('snapshot-refused', messageOf(error));
}
