import { assert } from '../../../base/assert.ts';
import { WireError } from '../../../base/encoding/wire-reader.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Forwarded } from '../../transport/types.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import { decodeResponse, decodeForwardRequest, encodeResponse, encodeRequest } from './forward-codec.ts';
import type { ForwardResponse, ForwardRequest } from './forward-codec.ts';
import { TickDeadlines } from '../tick-deadlines.ts';
import { forwardLimits } from './forward-limits.ts';

/** Limit on pending requests per member. */
const pendingRequestsMax = 65_536;

/** How long a former leader may still respond after a transfer. Only non-idempotent requests wait for it. */
export const lateResponseTicks = 2;

interface PendingRequest {
  readonly id: number;
  readonly to: MemberId;
  readonly onResponse: (response: ForwardResponse | undefined) => void;
  readonly isRepeatable: boolean;
  settled: boolean;
}

export interface ForwarderOptions {
  /** See ConsensusPort.forward. */
  readonly forward: ConsensusPort['forward'];
  readonly requestTimeoutTicks: number;
  /** Handles a request from a peer. Call `respond` at most once; some requests have no response. */
  readonly onRequest: (from: MemberId, request: ForwardRequest, respond: (response: ForwardResponse) => void) => void;
  /** A peer has sent invalid bytes. The member continues. */
  readonly onMalformed: (from: MemberId, error: WireError) => void;
  /** A message for a peer could not be encoded, or is too large. It is dropped, and the member continues. */
  readonly onFailed?: (peer: MemberId, error: unknown) => void;
}

/** Carries requests and responses between the serving sides of members. Each request is answered or reported lost. */
export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #requests = new Map<number, PendingRequest>();
  readonly #deadlines: TickDeadlines<PendingRequest>;
  /** Non-idempotent requests to a former leader. */
  readonly #late = new TickDeadlines<PendingRequest>(lateResponseTicks);
  /** The latest request id from each peer, with the peer's boot. */
  readonly #heard = new Map<MemberId, { readonly boot: number; readonly id: number }>();
  #stopped = false;
  #lastLeader: MemberId = '';
  #nextId = 1;
  #nowTick = 0;

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#deadlines = new TickDeadlines(options.requestTimeoutTicks);
  }

  /**
   * Sends a request to a peer. Calls `onResponse` once: with the response, or with undefined if that is lost, although
   * the request may have arrived. Returns false if nothing was sent; then `onResponse` is never called.
   *
   * @param isRepeatable The caller can retry at another member, so the request fails as soon as the leader changes.
   */
  request(
    to: MemberId,
    request: ForwardRequest,
    onResponse: (response: ForwardResponse | undefined) => void,
    isRepeatable = true,
  ): boolean {
    if (this.#stopped || this.#requests.size >= pendingRequestsMax) return false;
    const id = this.#nextId++;
    const body = this.#encode(to, encodeRequest, request);
    if (body === undefined || !this.#options.forward(to, 0, [{ id, isResponse: false, body }])) return false;
    const pending: PendingRequest = { id, to, onResponse, isRepeatable, settled: false };
    this.#requests.set(id, pending);
    this.#deadlines.add(pending, this.#nowTick);
    return true;
  }

  /** Sends a one-way request. It is dropped silently if the peer is not connected. */
  notify(to: MemberId, request: ForwardRequest): void {
    const id = this.#nextId++;
    const body = this.#encode(to, encodeRequest, request);
    if (body !== undefined) this.#options.forward(to, 0, [{ id, isResponse: false, body }]);
  }

  /** @param boot The boot of the sender. */
  receive(from: MemberId, boot: number, items: readonly Forwarded[]): void {
    for (const item of items) {
      try {
        if (item.isResponse) this.#responded(from, item);
        else this.#onRequest(from, boot, item);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        this.#options.onMalformed(from, error);
      }
    }
  }

  /** Fails all pending requests to this peer. */
  unreachable(peer: MemberId): void {
    for (const request of this.#requests.values()) if (request.to === peer) this.#settle(request, undefined);
  }

  /**
   * Handles a leader change; '' if unknown. The former leader will not respond, or has not executed the request, so
   * retryable requests fail at once. Otherwise a hung leader would block their callers. The others wait briefly, since
   * a leader that has transferred leadership still responds.
   */
  leaderChanged(leader: MemberId): void {
    if (leader === '' || leader === this.#lastLeader) return;
    for (const request of this.#requests.values()) {
      if (request.to !== this.#lastLeader) continue;
      if (request.isRepeatable) this.#settle(request, undefined);
      else this.#late.add(request, this.#nowTick);
    }
    this.#lastLeader = leader;
  }

  /** Fails all pending requests at shutdown. */
  stop(): void {
    this.#stopped = true;
    for (const request of this.#requests.values()) this.#settle(request, undefined);
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    for (const requests of [this.#late, this.#deadlines]) {
      for (const request of requests.due(nowTick)) this.#settle(request, undefined);
    }
  }

  #onRequest(from: MemberId, boot: number, item: Forwarded): void {
    const heard = this.#heard.get(from);
    // Ids increase within a boot and requests arrive in order, so this is a duplicate. A write without a request id
    // would take effect twice.
    if (heard !== undefined && (boot < heard.boot || (boot === heard.boot && item.id <= heard.id))) return;
    this.#heard.set(from, { boot, id: item.id });
    let responded = false;
    this.#options.onRequest(from, decodeForwardRequest(item.body), (response) => {
      assert(!responded, 'a forwarded call is answered once');
      responded = true;
      // Every kind of request treats an empty response as a lost one, without waiting for its timeout.
      const body = this.#encode(from, encodeResponse, response) ?? encodeResponse({ kind: 'query', result: undefined });
      // Ids restart at each boot, so respond only to the boot that sent the request. A later boot could match the
      // response to another request.
      this.#options.forward(from, boot, [{ id: item.id, isResponse: true, body }]);
    });
  }

  #encode<Message>(peer: MemberId, encode: (message: Message) => Uint8Array, message: Message): Uint8Array | undefined {
    try {
      const body = encode(message);
      assert(body.length <= forwardLimits.messageBytesMax, () => `message of ${body.length} bytes for a peer`);
      return body;
    } catch (error) {
      this.#options.onFailed?.(peer, error);
      return undefined;
    }
  }

  #responded(from: MemberId, item: Forwarded): void {
    const request = this.#requests.get(item.id);
    // The response is late, or for an earlier start of this member.
    if (request === undefined || request.settled || request.to !== from) return;
    this.#settle(request, decodeResponse(item.body));
  }

  #settle(request: PendingRequest, response: ForwardResponse | undefined): void {
    this.#requests.delete(request.id);
    if (request.settled) return;
    request.settled = true;
    request.onResponse(response);
  }
}
