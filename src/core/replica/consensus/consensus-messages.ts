// The messages between the two sides of a member on two threads. ConsensusPort explains them.
import type { Entry, LogBase, MemberId } from '../../raft/types.ts';
import type { Forwarded, IncomingSnapshot } from '../../transport/types.ts';
import { type ByteBatch, type ByteRange, bytesOf } from './byte-batch.ts';
import type { ConsensusTurn } from './consensus-turn.ts';
import type { ConsensusEvents, ConsensusPort } from './consensus-port.ts';
import type { PlainError } from './plain-error.ts';

type Packed<T, Key extends keyof T> = Omit<T, Key> & Readonly<Record<Key, ByteRange>>;
type PackedEntry = Packed<Entry, 'data'>;
type PackedForwarded = Packed<Forwarded, 'body'>;
/** A turn with its empty fields omitted, since each property costs time to receive. */
type PackedTurn = { -readonly [Key in Exclude<keyof ConsensusTurn, 'committed'>]?: ConsensusTurn[Key] } & {
  commit: number;
  committed?: readonly PackedEntry[];
};

/** Ticks between two `beat` messages of the serving side. Each message wakes the other thread, so there are few. */
export const beatTicks = 10;

type Arguments<Method> = Method extends (...args: infer Args) => unknown ? Args : never;

/** A call of one of these methods, to be executed unchanged on the other thread. */
type Calls<T, Method extends keyof T> = {
  readonly [Name in Method]: { readonly kind: Name; readonly args: Arguments<T[Name]> };
}[Method];

/** Methods of the consensus side that return a result. */
export type RequestMethod =
  | 'listen'
  | 'requestBootstrapState'
  | 'create'
  | 'readAhead'
  | 'recover'
  | 'endRepair'
  | 'offerSnapshot'
  | 'compactable'
  | 'compact'
  | 'changeMembership'
  | 'transferLeadership'
  | 'membershipAt'
  | 'settle'
  | 'close'
  | 'stop';

/** A request to the consensus side. */
export type ConsensusRequest =
  | Calls<ConsensusPort, RequestMethod>
  | {
      readonly kind: 'send-snapshot';
      readonly to: MemberId;
      readonly term: number;
      readonly base: LogBase;
      readonly source: number;
    };

/** Methods of the consensus side that return nothing. */
export type NotificationMethod =
  'setFormState' | 'start' | 'readIndex' | 'setEligible' | 'raiseLevel' | 'reportSnapshot';

/** A one-way notification to the consensus side. */
export type ConsensusNotification =
  | Calls<ConsensusPort, NotificationMethod | 'reportApplied' | 'halt'>
  | { readonly kind: 'propose'; readonly id: number; readonly data: ByteRange }
  | {
      readonly kind: 'forward';
      readonly to: MemberId;
      readonly boot: number;
      readonly forwarded: readonly PackedForwarded[];
    }
  /** The serving side is running: it processes ticks. */
  | { readonly kind: 'beat' };

/** A request to the serving side. */
export type ServingRequest =
  | Calls<ConsensusEvents, 'activateSnapshot'>
  | { readonly kind: 'snapshot'; readonly incoming: Omit<IncomingSnapshot, 'body'>; readonly source: number };

/** Events that are passed to the serving side unchanged. */
export type RelayedEvent =
  'onStateReplaced' | 'onConnected' | 'onUnreachable' | 'onSuspected' | 'onLogUnreadable' | 'onRemoved';

/** A one-way notification to the serving side. */
export type ServingNotification =
  | Calls<ConsensusEvents, RelayedEvent | 'onSnapshotDurable' | 'onUnsent' | 'onLate'>
  | { readonly kind: 'facts'; readonly durableIndex: number; readonly keptBytes: number }
  /** A ConsensusStatus as JSON: most are superseded before they are read, and a string is cheap to receive. */
  | { readonly kind: 'status'; readonly json: string; readonly connected: readonly MemberId[] }
  | { readonly kind: 'turn'; readonly turn: PackedTurn }
  | { readonly kind: 'tick'; readonly stalled: boolean }
  | {
      readonly kind: 'forwarded';
      readonly from: MemberId;
      readonly boot: number;
      readonly forwarded: readonly PackedForwarded[];
    }
  | { readonly kind: 'disk-write'; readonly path: string; readonly bytes: number; readonly ms: number }
  | { readonly kind: 'fatal'; readonly error: PlainError };

/** Executes a call from the other thread. */
export function invokeCall<T>(target: T, call: { readonly kind: keyof T; readonly args: readonly unknown[] }): unknown {
  return Reflect.apply(target[call.kind] as (...args: unknown[]) => unknown, target, call.args);
}

export function packTurn(turn: ConsensusTurn, bytes: ByteBatch): PackedTurn {
  const packed: PackedTurn = { commit: turn.commit };
  if (turn.committed.length > 0) {
    packed.committed = turn.committed.map(({ index, term, hash, data }) => ({
      index,
      term,
      hash,
      data: bytes.add(data),
    }));
  }
  if (turn.proposed.length > 0) packed.proposed = turn.proposed;
  if (turn.confirmedReads.length > 0) packed.confirmedReads = turn.confirmedReads;
  if (turn.abortedReads.length > 0) packed.abortedReads = turn.abortedReads;
  if (turn.snapshotsWanted.length > 0) packed.snapshotsWanted = turn.snapshotsWanted;
  if (turn.transfersEnded.length > 0) packed.transfersEnded = turn.transfersEnded;
  if (turn.softState !== undefined) packed.softState = turn.softState;
  if (turn.membership !== undefined) packed.membership = turn.membership;
  return packed;
}

export function unpackTurn(turn: PackedTurn, buffer: ArrayBuffer): ConsensusTurn {
  const { committed = [] } = turn;
  return {
    commit: turn.commit,
    committed: committed.map(({ index, term, hash, data }) => ({ index, term, hash, data: bytesOf(buffer, data) })),
    proposed: turn.proposed ?? [],
    confirmedReads: turn.confirmedReads ?? [],
    abortedReads: turn.abortedReads ?? [],
    snapshotsWanted: turn.snapshotsWanted ?? [],
    transfersEnded: turn.transfersEnded ?? [],
    softState: turn.softState,
    membership: turn.membership,
  };
}

export function packForwarded(forwarded: readonly Forwarded[], bytes: ByteBatch): PackedForwarded[] {
  return forwarded.map(({ id, isResponse, body }) => ({ id, isResponse, body: bytes.add(body) }));
}

export function unpackForwarded(forwarded: readonly PackedForwarded[], buffer: ArrayBuffer): Forwarded[] {
  return forwarded.map((item) => ({ ...item, body: bytesOf(buffer, item.body) }));
}
