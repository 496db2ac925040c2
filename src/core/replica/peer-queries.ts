import type { PeerQueryTopic, PeerQueryHandler } from './query-topics.ts';
import { RollcallError } from '../../domain/errors.ts';
import { WireError } from '../../base/encoding/wire-reader.ts';
import type { MemberId } from '../raft/types.ts';
import type { Forwarder } from './forwarding/forwarder.ts';

/** This member's query handlers, by topic. */
export class PeerQueries {
  readonly #answerers = new Map<PeerQueryTopic, PeerQueryHandler>();

  set(topic: PeerQueryTopic, answer: PeerQueryHandler): void {
    this.#answerers.set(topic, answer);
  }

  /** See Replica.ask. */
  ask(
    self: MemberId,
    forwarder: Pick<Forwarder, 'ask'>,
    member: MemberId,
    topic: PeerQueryTopic,
    question: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    if (member === self) return this.answer(self, topic, question);
    return new Promise((resolve) => {
      const isSent = forwarder.ask(member, { kind: 'question', topic, question }, (answer) =>
        resolve(answer?.kind === 'answered' ? answer.answer : undefined),
      );
      if (!isSent) resolve(undefined);
    });
  }

  /** Returns undefined if no handler responds to the query. Rejects only if an invariant is broken. */
  async answer(from: MemberId, topic: PeerQueryTopic, question: Uint8Array): Promise<Uint8Array | undefined> {
    try {
      return await this.#answerers.get(topic)?.(from, question);
    } catch (error) {
      if (error instanceof RollcallError || error instanceof WireError) return undefined;
      throw error;
    }
  }
}
