import { RollcallError } from '../../base/errors.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { Consistency, Header } from './types.ts';

/** How fresh the state must be that a read is answered from. */
export interface Freshness {
  readonly consistency: Consistency;
  readonly minRevision: number;
}

/**
 * Resolves when this member may answer from its applied state, which is then not older than the first page. Check
 * rights and read right afterwards, before anything else runs: both then come from the same state.
 *
 * @param firstRevision Of the first page; 0: this is the first one.
 */
export async function untilFresh(
  replica: Replica,
  { consistency, minRevision }: Freshness,
  firstRevision = 0,
): Promise<void> {
  if (consistency === 'linearizable') {
    await replica.readBarrier();
    // After a barrier, this member has applied everything that any member has ever answered from.
    if (firstRevision > replica.state.position.revision) throw outOfHistory(firstRevision);
  } else {
    replica.assertServing();
  }
  const needed = Math.max(minRevision, firstRevision);
  if (needed > replica.state.position.revision) await replica.waitForRevision(needed);
}

/** Of an answer from the applied state. */
export function readHeader(replica: Replica, consistency: Consistency): Header {
  const { clusterId, memberId: member, state } = replica;
  const ageMs = consistency === 'linearizable' ? 0 : replica.ageMs();
  return { revision: state.position.revision, member, clusterId, consistency, ageMs };
}

/** Of the answer to a write that was applied at this revision. */
export function writeHeader({ clusterId, memberId: member }: Replica, revision: number): Header {
  return { revision, member, clusterId, consistency: 'linearizable', ageMs: 0 };
}

function outOfHistory(revision: number): RollcallError {
  const message = `page_token: is of revision ${revision}, which this cluster has never had; start with the first page`;
  return new RollcallError('OUT_OF_HISTORY', message, { field: 'page_token' });
}
