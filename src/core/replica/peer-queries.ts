import type { PeerQueryTopic, PeerQueryHandler } from './query-topics.ts';
import { RollcallError } from '../../domain/errors.ts';
import { WireError } from '../../base/encoding/wire-reader.ts';
import type { MemberId } from '../raft/types.ts';
import type { Forwarder } from './forwarding/forwarder.ts';

/** This member's query handlers, by topic. */
export class PeerQueries {
  readonly #handlers = new Map<PeerQueryTopic, PeerQueryHandler>();

  set(topic: PeerQueryTopic, respond: PeerQueryHandler): void {
    this.#handlers.set(topic, respond);
  }

  /** See Replica.request. */
  request(
    self: MemberId,
    forwarder: Pick<Forwarder, 'request'>,
    member: MemberId,
    topic: PeerQueryTopic,
    query: Uint8Array,
  ): Promise<Uint8Array | undefined> {
    if (member === self) return this.respond(self, topic, query);
    return new Promise((resolve) => {
      const isSent = forwarder.request(member, { kind: 'query', topic, query }, (response) =>
        resolve(response?.kind === 'query' ? response.result : undefined),
      );
      if (!isSent) resolve(undefined);
    });
  }

  /** Returns undefined if no handler responds to the query. Rejects only if an invariant is broken. */
  async respond(from: MemberId, topic: PeerQueryTopic, query: Uint8Array): Promise<Uint8Array | undefined> {
    try {
      return await this.#handlers.get(topic)?.(from, query);
    } catch (error) {
      if (error instanceof RollcallError || error instanceof WireError) return undefined;
      throw error;
    }
  }
}
