import type { PeerQueryTopic } from '../../../core/replica/query-topics.ts';
import type { MemberId } from '../../../core/raft/types.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { PeerMessage } from '../../../base/encoding/peer-message.ts';

/** The codecs of one topic. */
export interface PeerQuery<Question, Answer> {
  readonly question: PeerMessage<Question>;
  readonly answer: PeerMessage<Answer>;
}

/** One member's response; undefined if there was none. */
export interface MemberResponse<Answer> {
  readonly member: MemberId;
  readonly answer: Answer | undefined;
}

/** Sends a request to all members concurrently, including this one. Responses are sorted by member id. */
export function requestAll<Question, Answer>(
  replica: Replica,
  topic: PeerQueryTopic,
  messages: PeerQuery<Question, Answer>,
  question: Question,
): Promise<readonly MemberResponse<Answer>[]> {
  const members = [replica.memberId, ...replica.status().peers.map(({ memberId }) => memberId)].toSorted();
  const bytes = messages.question.encode(question);
  return Promise.all(
    members.map(async (member) => {
      const answer = await replica.ask(member, topic, bytes);
      return { member, answer: messages.answer.answerIn(answer) };
    }),
  );
}
