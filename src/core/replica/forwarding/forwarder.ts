import { assert } from '../../../base/assert.ts';
import { WireError } from '../../../base/encoding/wire-reader.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Forwarded } from '../../transport/types.ts';
import type { ConsensusPort } from '../consensus/consensus-port.ts';
import { decodeAnswer, decodeRequest, encodeAnswer, encodeRequest } from './forward-codec.ts';
import type { ForwardAnswer, ForwardRequest } from './forward-codec.ts';
import { TickDeadlines } from '../tick-deadlines.ts';
import { forwardLimits } from './forward-limits.ts';

/** Open questions of one member. */
const pendingAsksMax = 65_536;

/**
 * After a transfer, the former leader may still answer for so long. Only questions that must not be repeated wait for
 * it.
 */
export const lateAnswerTicks = 2;

interface Ask {
  readonly id: number;
  readonly to: MemberId;
  readonly onAnswer: (answer: ForwardAnswer | undefined) => void;
  readonly isRepeatable: boolean;
  settled: boolean;
}

export interface ForwarderOptions {
  /** See ConsensusPort.forward. */
  readonly forward: ConsensusPort['forward'];
  readonly askTimeoutTicks: number;
  /** Handles a request from a peer. Call `answer` at most once; some requests have no answer. */
  readonly onRequest: (from: MemberId, request: ForwardRequest, answer: (answer: ForwardAnswer) => void) => void;
  /** A peer has sent invalid bytes. The member continues. */
  readonly onMalformed: (from: MemberId, error: WireError) => void;
  /** A message for a peer could not be encoded, or is too large. It is dropped, and the member continues. */
  readonly onFailed?: (peer: MemberId, error: unknown) => void;
}

/** Carries questions and answers between the serving sides of members. Each question is either answered or lost. */
export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #asks = new Map<number, Ask>();
  readonly #deadlines: TickDeadlines<Ask>;
  /** Questions to a former leader that must not be repeated. */
  readonly #late = new TickDeadlines<Ask>(lateAnswerTicks);
  /** The newest question of each peer, with the peer's boot. */
  readonly #heard = new Map<MemberId, { readonly boot: number; readonly id: number }>();
  #stopped = false;
  #lastLeader: MemberId = '';
  #nextId = 1;
  #nowTick = 0;

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#deadlines = new TickDeadlines(options.askTimeoutTicks);
  }

  /**
   * Asks a peer. Calls `onAnswer` once: with the answer, or with undefined if it is lost, although the question may
   * have arrived. Returns false if nothing was sent; then `onAnswer` is never called.
   *
   * @param isRepeatable The caller may also ask another member. So when the leader changes, the question counts as lost
   * at once.
   */
  ask(
    to: MemberId,
    request: ForwardRequest,
    onAnswer: (answer: ForwardAnswer | undefined) => void,
    isRepeatable = true,
  ): boolean {
    if (this.#stopped || this.#asks.size >= pendingAsksMax) return false;
    const id = this.#nextId++;
    const body = this.#encode(to, encodeRequest, request);
    if (body === undefined || !this.#options.forward(to, 0, [{ id, answer: false, body }])) return false;
    const ask: Ask = { id, to, onAnswer, isRepeatable, settled: false };
    this.#asks.set(id, ask);
    this.#deadlines.add(ask, this.#nowTick);
    return true;
  }

  /** Sends a request without an answer. It is lost silently if the peer is not connected. */
  tell(to: MemberId, request: ForwardRequest): void {
    const id = this.#nextId++;
    const body = this.#encode(to, encodeRequest, request);
    if (body !== undefined) this.#options.forward(to, 0, [{ id, answer: false, body }]);
  }

  /** @param boot The boot of the sender. */
  receive(from: MemberId, boot: number, items: readonly Forwarded[]): void {
    for (const item of items) {
      try {
        if (item.answer) this.#answered(from, item);
        else this.#asked(from, boot, item);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        this.#options.onMalformed(from, error);
      }
    }
  }

  /** The answers of this peer are lost. */
  unreachable(peer: MemberId): void {
    for (const ask of this.#asks.values()) if (ask.to === peer) this.#settle(ask, undefined);
  }

  /**
   * Another member leads; '' if unknown. The former leader will not answer any more, or has not carried out the
   * request, so repeatable questions count as lost at once. Otherwise a hanging leader would keep their callers
   * waiting. The other questions wait a little, since a leader that has transferred leadership still answers.
   */
  leaderChanged(leader: MemberId): void {
    if (leader === '' || leader === this.#lastLeader) return;
    for (const ask of this.#asks.values()) {
      if (ask.to !== this.#lastLeader) continue;
      if (ask.isRepeatable) this.#settle(ask, undefined);
      else this.#late.add(ask, this.#nowTick);
    }
    this.#lastLeader = leader;
  }

  /** The member stops, so all open questions are lost. */
  stop(): void {
    this.#stopped = true;
    for (const ask of this.#asks.values()) this.#settle(ask, undefined);
  }

  tick(nowTick: number): void {
    this.#nowTick = nowTick;
    for (const asks of [this.#late, this.#deadlines]) {
      for (const ask of asks.due(nowTick)) this.#settle(ask, undefined);
    }
  }

  #asked(from: MemberId, boot: number, item: Forwarded): void {
    const heard = this.#heard.get(from);
    // The ids of one start increase, and questions arrive in order. A repeated id was already processed. Without a
    // request id, a write would take effect twice.
    if (heard !== undefined && (boot < heard.boot || (boot === heard.boot && item.id <= heard.id))) return;
    this.#heard.set(from, { boot, id: item.id });
    let answered = false;
    this.#options.onRequest(from, decodeRequest(item.body), (answer) => {
      assert(!answered, 'a forwarded call is answered once');
      answered = true;
      // Every kind of request treats an empty response as a lost one, without waiting for its timeout.
      const body = this.#encode(from, encodeAnswer, answer) ?? encodeAnswer({ kind: 'answered', answer: undefined });
      // Ids begin again at each start, so the answer must only go to the start that has asked. A later start could take
      // it for the answer to another question.
      this.#options.forward(from, boot, [{ id: item.id, answer: true, body }]);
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

  #answered(from: MemberId, item: Forwarded): void {
    const ask = this.#asks.get(item.id);
    // The answer is late, or for an earlier start of this member.
    if (ask === undefined || ask.settled || ask.to !== from) return;
    this.#settle(ask, decodeAnswer(item.body));
  }

  #settle(ask: Ask, answer: ForwardAnswer | undefined): void {
    this.#asks.delete(ask.id);
    if (ask.settled) return;
    ask.settled = true;
    ask.onAnswer(answer);
  }
}
