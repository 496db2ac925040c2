import { peerMessage } from '../../base/encoding/peer-message.ts';
import { latencyBuckets } from '../../domain/latency.ts';
import * as wire from '../../gen/peer-queries.ts';
import type { PeerQuery } from '../../core/replica/request-all.ts';
import { credentialUsesMax } from '../auth/credential-uses.ts';
import { problemLimits } from './finding.ts';

const max = {
  findings: problemLimits.findingsMax,
  uses: credentialUsesMax,
  trend: problemLimits.trendStepsMax,
  truncatedNamespaces: problemLimits.listedMax,
  settings: 100,
  members: 100,
  gaps: 100,
  changes: problemLimits.changesMax,
  usuals: problemLimits.usualsMax,
  counts: latencyBuckets,
};

export const factsMessages: PeerQuery<wire.MemberFactsRequest, wire.MemberFacts> = {
  query: peerMessage('facts request', { write: wire.writeMemberFactsRequest, read: wire.readMemberFactsRequest }),
  response: peerMessage('facts', { write: wire.writeMemberFacts, read: (reader) => wire.readMemberFacts(reader, max) }),
};

export const listMessage = peerMessage<wire.FindingList>('findings', {
  write: wire.writeFindingList,
  read: (reader) => wire.readFindingList(reader, max),
});
