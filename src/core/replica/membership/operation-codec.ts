import { WireError } from '../../../base/encoding/wire-reader.ts';
import { causeTextBytesMax, type MembershipCause } from '../../raft/membership.ts';
import { isCount, parsedJson, recordOf } from '../../storage/strict-json.ts';
import type { MembershipOperation, RecordedMember, RecordedMembership } from './cluster-admin.ts';

/** An admin operation forwarded to the leader. A `transfer` to '' picks the most up-to-date voter. */
export type ForwardedOperation =
  | {
      readonly kind: 'membership';
      readonly order: MembershipOperation;
      readonly force: boolean;
      /** Omitted below the feature level that allows it. */
      readonly cause?: MembershipCause;
    }
  | { readonly kind: 'transfer'; readonly to: string }
  /** The new address of the sender. */
  | { readonly kind: 'move'; readonly peerAddress: string };

/** Admin operations are rare, so they are sent as JSON. The receiver validates each field. */
export function encodeOperation(operation: ForwardedOperation): Uint8Array {
  return Buffer.from(JSON.stringify(operation));
}

/** Throws WireError for anything that `encodeOperation` does not write. */
export function decodeOperation(bytes: Uint8Array): ForwardedOperation {
  const value = parsedJson(bytes);
  const caused = recordOf(value, ['kind', 'order', 'force', 'cause']);
  if (caused?.kind === 'membership' && typeof caused.force === 'boolean') {
    return { kind: 'membership', order: operationOf(caused.order), force: caused.force, cause: causeOf(caused.cause) };
  }
  const membership = recordOf(value, ['kind', 'order', 'force']);
  if (membership?.kind === 'membership' && typeof membership.force === 'boolean') {
    return { kind: 'membership', order: operationOf(membership.order), force: membership.force };
  }
  const transfer = recordOf(value, ['kind', 'to']);
  if (transfer?.kind === 'transfer' && typeof transfer.to === 'string') return { kind: 'transfer', to: transfer.to };
  const move = recordOf(value, ['kind', 'peerAddress']);
  if (move?.kind === 'move' && isText(move.peerAddress)) return { kind: 'move', peerAddress: move.peerAddress };
  throw new WireError('admin operation unknown to this version', 0);
}

export function encodeMembershipResponse(membership: RecordedMembership): Uint8Array {
  return Buffer.from(JSON.stringify(membership));
}

/** Throws WireError for anything that `encodeMembershipResponse` does not write. */
export function decodeMembershipResponse(bytes: Uint8Array): RecordedMembership {
  const record = recordOf(parsedJson(bytes), ['clusterId', 'index', 'members', 'joint', 'removedIds']);
  const { clusterId, index, members, joint, removedIds } = record ?? {};
  const fits = typeof clusterId === 'string' && isCount(index) && Array.isArray(members) && Array.isArray(removedIds);
  if (!fits || typeof joint !== 'boolean' || !removedIds.every(isText)) throw new WireError('not a membership', 0);
  return { clusterId, index, joint, removedIds, members: members.map(memberOf) };
}

function operationOf(value: unknown): MembershipOperation {
  const add = recordOf(value, ['kind', 'peerAddress', 'autoPromote']);
  if (add?.kind === 'add' && isText(add.peerAddress) && typeof add.autoPromote === 'boolean') {
    return { kind: 'add', peerAddress: add.peerAddress, autoPromote: add.autoPromote };
  }
  const replace = recordOf(value, ['kind', 'memberId', 'by']);
  if (replace?.kind === 'replace' && isText(replace.memberId) && isText(replace.by)) {
    return { kind: 'replace', memberId: replace.memberId, by: replace.by };
  }
  const one = recordOf(value, ['kind', 'memberId']);
  if (one !== undefined && (one.kind === 'promote' || one.kind === 'remove') && isText(one.memberId)) {
    return { kind: one.kind, memberId: one.memberId };
  }
  throw new WireError('membership operation unknown to this version', 0);
}

function causeOf(value: unknown): MembershipCause {
  const { actor, origin, reason } = recordOf(value, ['actor', 'origin', 'reason']) ?? {};
  if (isCauseText(actor) && isCauseText(origin) && isCauseText(reason)) return { actor, origin, reason };
  throw new WireError('invalid cause in a membership operation', 0);
}

function isCauseText(value: unknown): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= causeTextBytesMax;
}

function memberOf(value: unknown): RecordedMember {
  const record = recordOf(value, ['memberId', 'directoryId', 'peerAddress', 'kind', 'autoPromote']);
  const { memberId, directoryId, peerAddress, kind, autoPromote } = record ?? {};
  const isKnown = kind === 'voter' || kind === 'learner' || kind === 'outgoing';
  if (
    !isKnown ||
    !isText(memberId) ||
    !isText(directoryId) ||
    !isText(peerAddress) ||
    typeof autoPromote !== 'boolean'
  ) {
    throw new WireError('invalid member record', 0);
  }
  return { memberId, directoryId, peerAddress, kind, autoPromote };
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== '';
}
