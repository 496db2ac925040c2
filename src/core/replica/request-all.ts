import type { PeerQueryTopic } from './query-topics.ts';
import type { MemberId } from '../raft/types.ts';
import type { Replica } from './types.ts';
import type { PeerMessage } from '../../base/encoding/peer-message.ts';

/** The codecs of one topic. */
export interface PeerQuery<Query, Reply> {
  readonly query: PeerMessage<Query>;
  readonly response: PeerMessage<Reply>;
}

/** One member's response; undefined if there was none. */
export interface MemberResponse<Reply> {
  readonly member: MemberId;
  readonly response: Reply | undefined;
}

/** Sends a request to all members concurrently, including this one. Responses are sorted by member id. */
export function requestAll<Query, Reply>(
  replica: Replica,
  topic: PeerQueryTopic,
  messages: PeerQuery<Query, Reply>,
  query: Query,
): Promise<readonly MemberResponse<Reply>[]> {
  const members = [replica.memberId, ...replica.status().peers.map(({ memberId }) => memberId)].toSorted();
  const bytes = messages.query.encode(query);
  return Promise.all(
    members.map(async (member) => {
      const response = await replica.request(member, topic, bytes);
      return { member, response: messages.response.responseIn(response) };
    }),
  );
}
