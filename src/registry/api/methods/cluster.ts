import type { Reason } from '../../../domain/errors.ts';
import type { MemberRole, StatusResponse } from '../../../gen/responses.ts';
import {
  parseAddMember,
  parseBackup,
  parseListMembers,
  parseListProblems,
  parsePromoteMember,
  parseRemoveMember,
  parseReplaceMember,
  parseTransferLeadership,
} from '../cluster/parse-cluster.ts';
import { parseStatus } from '../registry/parse-reads.ts';
import type { ClusterStatus } from '../types.ts';
import { writeErrors } from './errors.ts';
import type { Methods } from './method.ts';

const membershipErrors: readonly Reason[] = [
  'MEMBERSHIP_REFUSED',
  'QUORUM_AT_RISK',
  'CHANGE_UNDER_WAY',
  ...writeErrors,
];

export const clusterMethods: Methods<'Cluster'> = {
  Status: {
    permission: { on: 'some', verb: 'read' },
    errors: [],
    errorNote: 'Works even while the member rejects all other calls.',
    example: {},
    handle: async ({ activity, cluster }, request, caller) => {
      const { withActivity } = parseStatus(request);
      return { ...toStatus(cluster.status(caller)), activity: withActivity ? activity?.report(caller) : undefined };
    },
  },
  ListProblems: {
    permission: { on: 'each', verb: 'read' },
    errors: [],
    example: { service: 'web' },
    handle: async ({ problems }, request, caller) => problems.list(parseListProblems(request), caller),
  },
  ListMembers: {
    permission: { on: 'some', verb: 'read' },
    errors: [],
    example: {},
    handle: async ({ cluster }, request, caller) => {
      parseListMembers(request);
      return { membership: await cluster.listMembers(caller) };
    },
  },
  AddMember: {
    permission: { on: 'all', verb: 'operate' },
    errors: membershipErrors,
    example: { peerAddress: '127.0.0.1:1' },
    handle: async ({ cluster }, request, caller) => ({
      membership: await cluster.changeMembership(parseAddMember(request), caller),
    }),
  },
  PromoteMember: {
    permission: { on: 'all', verb: 'operate' },
    errors: membershipErrors,
    example: { memberId: 'x' },
    handle: async ({ cluster }, request, caller) => ({
      membership: await cluster.changeMembership(parsePromoteMember(request), caller),
    }),
  },
  RemoveMember: {
    permission: { on: 'all', verb: 'operate' },
    errors: membershipErrors,
    example: { memberId: 'x' },
    handle: async ({ cluster }, request, caller) => ({
      membership: await cluster.changeMembership(parseRemoveMember(request), caller),
    }),
  },
  ReplaceMember: {
    permission: { on: 'all', verb: 'operate' },
    errors: membershipErrors,
    example: { memberId: 'x', byMemberId: 'y' },
    handle: async ({ cluster }, request, caller) => ({
      membership: await cluster.changeMembership(parseReplaceMember(request), caller),
    }),
  },
  TransferLeadership: {
    permission: { on: 'all', verb: 'operate' },
    errors: ['MEMBERSHIP_REFUSED', 'CHANGE_UNDER_WAY', 'TRANSFER_FAILED', ...writeErrors],
    example: { toMemberId: 'x' },
    handle: async ({ cluster }, request, caller) => ({
      leaderId: await cluster.transferLeadership(parseTransferLeadership(request), caller),
    }),
  },
  Backup: {
    // A backup contains every record, including roles and token hashes.
    permission: { on: 'all', verb: 'admin' },
    errors: ['NO_LEADER', 'RIGHTS_CHANGED'],
    errorNote:
      'If the stream ends with an error, the backup is incomplete. Start again, on another member if necessary.',
    example: {},
    // The store cannot delete old files while a backup is being read.
    stallMsMax: 30_000,
    stream: ({ cluster }, request, caller) => cluster.backup(caller, parseBackup(request).stale),
  },
};

function toStatus({ replica, members, ...rest }: ClusterStatus): Omit<StatusResponse, 'activity'> {
  return {
    ...replica,
    ...rest,
    role: toRole(replica),
    leaderId: replica.leader,
    commitIndex: replica.commit,
    appliedIndex: replica.applied,
    uptimeMs: Math.floor(replica.uptimeMs),
    featureLevelMax: replica.levels.max,
    members: members.map((member) => ({ readReplica: false, ...member, kind: member.kind ?? 'unspecified' })),
  };
}

function toRole({ phase, role }: ClusterStatus['replica']): MemberRole {
  if (phase === 'forming' || phase === 'starting') return phase;
  return role === 'pre-candidate' ? 'candidate' : role;
}
