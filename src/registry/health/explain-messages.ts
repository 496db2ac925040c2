import { type PeerMessage, peerMessage } from '../../base/encoding/peer-message.ts';
import { fields, listOf, type Shape, text, varint } from '../../base/encoding/record-shape.ts';
import type { CheckReport } from './types.ts';

// The `explain` request fetches another member's unreplicated data about instances. Ages are whole milliseconds.

/** Ids per request; the response has at most one lease and one check for each. */
export const explainedIdsMax = 1_000;

export interface ExplainPeerRequest {
  readonly namespace: string;
  readonly service: string;
  readonly ids: readonly string[];
}

export interface ExplainedLease {
  /** The instance id. */
  readonly id: string;
  readonly ttlMs: number;
  /** Since the last renewal, or since this leader took over. */
  readonly ageMs: number;
}

export interface ExplainPeerResponse {
  /** Only the leader has any. */
  readonly leases: readonly ExplainedLease[];
  /** Results for the instances that the responding member checks. */
  readonly checks: readonly CheckReport[];
}

export const explainPeerRequest = peerMessage(
  'question for an explanation',
  fields<ExplainPeerRequest>({ namespace: text, service: text, ids: listOf(text, explainedIdsMax) }),
);

const checkFields = { id: text, ageMs: varint, failure: varint, refused: text };
const statusCode: Shape<number | undefined> = {
  write: (writer, status = 0) => varint.write(writer, status),
  read: (reader) => varint.read(reader),
};

export const explainPeerResponse = responseWith(fields<Omit<CheckReport, 'httpStatus'>>(checkFields));
/** From the feature `check-status`. */
export const explainStatusResponse = responseWith(fields<CheckReport>({ ...checkFields, httpStatus: statusCode }));

function responseWith(check: Shape<CheckReport>): PeerMessage<ExplainPeerResponse> {
  const leases = listOf(fields<ExplainedLease>({ id: text, ttlMs: varint, ageMs: varint }), explainedIdsMax);
  return peerMessage('explanation', fields<ExplainPeerResponse>({ leases, checks: listOf(check, explainedIdsMax) }));
}
