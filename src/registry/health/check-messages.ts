import { peerMessage } from '../../base/encoding/peer-message.ts';
import { fields, flag, listOf, type Shape, text, varint } from '../../base/encoding/record-shape.ts';
import type { MemberId } from '../../core/raft/types.ts';
import type { Saying } from './sayings.ts';

// Each second, a member with checked instances asks the leader `checks`: who checks what? Instances go by their keys.

/** Most opinions of one question, and most doubts of one answer. The rest follows at once. */
export const sayingsMax = 1_000;
/** Far more than a cluster has. */
const membersMax = 1_000;
/** Of one member. */
export const listenersMax = 1_000;

/** An address at which a member listens, without wildcards. */
export interface Listener {
  readonly host: string;
  readonly port: number;
}

/** What a member thinks of an instance, if the state says otherwise. */
export interface SaidOpinion {
  readonly incarnation: number;
  readonly specRevision: number;
  /** As rollcall.v1.CheckFailure numbers it; 0: it works. */
  readonly failure: number;
}

export interface ChecksQuestion {
  /** Of the last answer that arrived. */
  readonly mark: number;
  /** This member checks instances. */
  readonly checks: boolean;
  /** Where this member listens: no member checks these addresses. */
  readonly listeners: readonly Listener[];
  readonly opinions: readonly Saying<SaidOpinion>[];
}

export interface ChecksAnswer {
  readonly mark: number;
  /** The leader knows nothing of what this member has said, and says everything anew itself. */
  readonly isNew: boolean;
  /** Those that check. Empty: the leader does not know yet, and everything stays as it is. */
  readonly members: readonly MemberId[];
  /** Those of all members. */
  readonly listeners: readonly Listener[];
  /** Instances that another member finds failing. */
  readonly doubts: readonly Saying<true>[];
}

const opinion = fields<SaidOpinion>({ incarnation: varint, specRevision: varint, failure: varint });
const listener = fields<Listener>({ host: text, port: varint });
const doubt: Shape<true> = { write: () => undefined, read: () => true };

export const checksQuestion = peerMessage(
  'question for checks',
  fields<ChecksQuestion>({
    mark: varint,
    checks: flag,
    listeners: listOf(listener, listenersMax),
    opinions: said(opinion),
  }),
);

export const checksAnswer = peerMessage(
  'answer for checks',
  fields<ChecksAnswer>({
    mark: varint,
    isNew: flag,
    members: listOf(text, membersMax),
    listeners: listOf(listener, membersMax * listenersMax),
    doubts: said(doubt),
  }),
);

function said<Value>(shape: Shape<Value>): Shape<readonly Saying<Value>[]> {
  const value: Shape<Value | undefined> = {
    write: (writer, one) => {
      flag.write(writer, one !== undefined);
      if (one !== undefined) shape.write(writer, one);
    },
    read: (reader) => (flag.read(reader) ? shape.read(reader) : undefined),
  };
  return listOf(fields<Saying<Value>>({ key: text, value }), sayingsMax);
}
