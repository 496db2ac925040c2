import {
  parseAddMember,
  parseBackup,
  parseListMembers,
  parsePromoteMember,
  parseRemoveMember,
  parseReplaceMember,
  parseTransferLeadership,
} from '../../registry/api/cluster/parse-cluster.ts';
import { parseStatus } from '../../registry/api/registry/parse-reads.ts';
import type { ChangeMembershipRequest, ClusterApi } from '../../registry/api/types.ts';
import { answerHandler, type AnswerStream } from './answer-stream.ts';
import type { CallContext } from './call-context.ts';
import { type GrpcService, ownService } from './grpc-service.ts';
import type { MethodName } from './observer.ts';
import { OpenStreams } from './open-streams.ts';
import { renderBackup, renderMembership, renderStatus, renderTransfer } from './render-cluster.ts';
import type { UnaryHandler } from './unary-call.ts';
import { unaryHandler } from './unary-call.ts';

/** While a backup is read, the store of the member cannot remove old files. */
const backupStallMsMax = 30_000;

/** rollcall.v1.Cluster: parses, calls the use cases, renders. */
export function clusterService(cluster: ClusterApi, context: CallContext): GrpcService {
  const change = (name: MethodName, parse: (bytes: Uint8Array) => ChangeMembershipRequest): UnaryHandler =>
    unaryHandler(context, {
      name,
      parse,
      run: (request, caller) => cluster.changeMembership(request, caller),
      render: renderMembership,
    });
  const backups = new OpenStreams<AnswerStream>(() => undefined);
  const methods = {
    Status: unaryHandler(context, {
      name: 'Status',
      parse: parseStatus,
      run: async (_request, caller) => cluster.status(caller),
      render: renderStatus,
    }),
    ListMembers: unaryHandler(context, {
      name: 'ListMembers',
      parse: parseListMembers,
      run: (_request, caller) => cluster.listMembers(caller),
      render: renderMembership,
    }),
    AddMember: change('AddMember', parseAddMember),
    PromoteMember: change('PromoteMember', parsePromoteMember),
    RemoveMember: change('RemoveMember', parseRemoveMember),
    ReplaceMember: change('ReplaceMember', parseReplaceMember),
    TransferLeadership: unaryHandler(context, {
      name: 'TransferLeadership',
      parse: parseTransferLeadership,
      run: (to, caller) => cluster.transferLeadership(to, caller),
      render: renderTransfer,
    }),
    Backup: answerHandler(
      context,
      backups,
      { name: 'Backup', stallMsMax: backupStallMsMax },
      async function* (request, caller) {
        const { stale } = parseBackup(request);
        for await (const part of cluster.backup(caller, stale)) yield renderBackup(part);
      },
    ),
  };
  return { ...ownService('Cluster', methods, { Backup: 'server-stream' }), streams: [backups] };
}
