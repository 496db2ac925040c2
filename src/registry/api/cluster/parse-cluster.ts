import { invalidField } from '../../../domain/errors.ts';
import type { MembershipOperation } from '../../../core/replica/membership/cluster-admin.ts';
import {
  checkedNamespace,
  checkHostPort,
  checkMemberId,
  checkReason,
  checkService,
} from '../../../domain/limits/field-checks.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import type { ChangeMembershipRequest } from '../types.ts';

// Parses cluster admin requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

/** Returns `namespace/service`, or '' for all. */
export function parseListProblems(bytes: Uint8Array): string {
  const { values } = decodeRequest(tables.ListProblemsRequest, bytes);
  const name = { namespace: checkedNamespace('namespace', values.namespace), service: values.service };
  if (name.service === '') return '';
  checkService('service', name.service);
  return serviceTarget(name);
}

/** ListMembersRequest has no fields yet; only its form is checked. */
export function parseListMembers(bytes: Uint8Array): void {
  decodeRequest(tables.ListMembersRequest, bytes);
}

export function parseBackup(bytes: Uint8Array): { readonly stale: boolean } {
  return decodeRequest(tables.BackupRequest, bytes).values;
}

export function parseAddMember(bytes: Uint8Array): ChangeMembershipRequest {
  const { values } = decodeRequest(tables.AddMemberRequest, bytes);
  const { peer_address: peerAddress, learner_only: learnerOnly, ...how } = values;
  checkHostPort('peer_address', peerAddress);
  return ordered({ kind: 'add', peerAddress, autoPromote: !learnerOnly }, how);
}

export function parsePromoteMember(bytes: Uint8Array): ChangeMembershipRequest {
  const { member_id: memberId, ...how } = decodeRequest(tables.PromoteMemberRequest, bytes).values;
  checkMemberId('member_id', memberId);
  return ordered({ kind: 'promote', memberId }, how);
}

export function parseRemoveMember(bytes: Uint8Array): ChangeMembershipRequest {
  const { member_id: memberId, ...how } = decodeRequest(tables.RemoveMemberRequest, bytes).values;
  checkMemberId('member_id', memberId);
  return ordered({ kind: 'remove', memberId }, how);
}

export function parseReplaceMember(bytes: Uint8Array): ChangeMembershipRequest {
  const { member_id: memberId, by_member_id: by, ...how } = decodeRequest(tables.ReplaceMemberRequest, bytes).values;
  checkMemberId('member_id', memberId);
  checkMemberId('by_member_id', by);
  if (by === memberId) throw invalidField('by_member_id', 'is the same as member_id, must be another member');
  return ordered({ kind: 'replace', memberId, by }, how);
}

/** The member that should lead; '' for the one whose log is most complete. */
export function parseTransferLeadership(bytes: Uint8Array): string {
  const { to_member_id: to } = decodeRequest(tables.TransferLeadershipRequest, bytes).values;
  checkMemberId('to_member_id', to, false);
  return to;
}

function ordered(
  operation: MembershipOperation,
  { force, reason }: Pick<ChangeMembershipRequest, 'force' | 'reason'>,
): ChangeMembershipRequest {
  checkReason('reason', reason);
  return { order: operation, force, reason };
}
