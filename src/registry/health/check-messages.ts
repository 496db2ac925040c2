import { peerMessage } from '../../base/encoding/peer-message.ts';
import { fields, flag, listOf, type Shape, text, varint } from '../../base/encoding/record-shape.ts';
import type { MemberId } from '../../core/raft/types.ts';
import type { KeyDelta } from './delta-buffer.ts';

// Every second, a member with checked instances sends the leader a `checks` request to learn who checks what. Instances
// are identified by their keys.

/** Maximum local statuses per request, and suspected instances per response. The rest follows at once. */
export const deltasMax = 1_000;
/** Far more than a cluster has. */
const membersMax = 1_000;
/** Per member. */
export const listenersMax = 1_000;

/** An address at which a member listens, without wildcards. */
export interface Listener {
  readonly host: string;
  readonly port: number;
}

/** A member's local status of an instance, reported only if it differs from the replicated state. */
export interface ReportedStatus {
  readonly incarnation: number;
  readonly specRevision: number;
  /** A rollcall.v1.CheckFailure; 0: healthy. */
  readonly failure: number;
}

export interface ChecksRequest {
  /** The sequence number of the last response received. */
  readonly mark: number;
  /** This member checks instances. */
  readonly checks: boolean;
  /** Where this member listens: no member checks these addresses. */
  readonly listeners: readonly Listener[];
  readonly localStatuses: readonly KeyDelta<ReportedStatus>[];
}

export interface ChecksResponse {
  readonly mark: number;
  /** The leader has no state for this member, so both sides resend everything. */
  readonly isNew: boolean;
  /** The members that run checks. Empty: the leader does not know yet, and everything stays as it is. */
  readonly members: readonly MemberId[];
  /** The listen addresses of all members. */
  readonly listeners: readonly Listener[];
  /** Instances that another member finds failing. */
  readonly doubts: readonly KeyDelta<true>[];
}

const localStatus = fields<ReportedStatus>({ incarnation: varint, specRevision: varint, failure: varint });
const listener = fields<Listener>({ host: text, port: varint });
const doubt: Shape<true> = { write: () => undefined, read: () => true };

export const checksRequest = peerMessage(
  'question for checks',
  fields<ChecksRequest>({
    mark: varint,
    checks: flag,
    listeners: listOf(listener, listenersMax),
    localStatuses: said(localStatus),
  }),
);

export const checksResponse = peerMessage(
  'answer for checks',
  fields<ChecksResponse>({
    mark: varint,
    isNew: flag,
    members: listOf(text, membersMax),
    listeners: listOf(listener, membersMax * listenersMax),
    doubts: said(doubt),
  }),
);

function said<Value>(shape: Shape<Value>): Shape<readonly KeyDelta<Value>[]> {
  const value: Shape<Value | undefined> = {
    write: (writer, one) => {
      flag.write(writer, one !== undefined);
      if (one !== undefined) shape.write(writer, one);
    },
    read: (reader) => (flag.read(reader) ? shape.read(reader) : undefined),
  };
  return listOf(fields<KeyDelta<Value>>({ key: text, value }), deltasMax);
}
