import { RollcallError } from '../../domain/errors.ts';
import type { Replica } from '../../core/replica/types.ts';
import type { Consistency, Header } from './types.ts';

/** The freshness that a read requires. */
export interface Freshness {
  readonly consistency: Consistency;
  readonly minRevision: number;
}

/**
 * Resolves when the applied state is fresh enough for the read, and not older than the first page. Check permissions
 * and read synchronously afterwards, so that both use the same state.
 *
 * @param firstRevision The revision of the first page; 0: this is the first page.
 */
export async function untilFresh(
  replica: Replica,
  { consistency, minRevision }: Freshness,
  firstRevision = 0,
): Promise<void> {
  if (consistency === 'linearizable') {
    await replica.readBarrier();
    // After a barrier, this member has applied everything that any member has ever served.
    if (firstRevision > replica.state.position.revision) throw outOfHistory(firstRevision);
  } else {
    replica.assertServing();
  }
  const needed = Math.max(minRevision, firstRevision);
  if (needed > replica.state.position.revision) await replica.waitForRevision(needed);
}

/** The response header for a read of the applied state. */
export function readHeader(replica: Replica, consistency: Consistency): Header {
  const { clusterId, memberId: member, state } = replica;
  const ageMs = consistency === 'linearizable' ? 0 : replica.ageMs();
  return { revision: state.position.revision, member, clusterId, consistency, ageMs };
}

/** The response header for a write that was applied at this revision. */
export function writeHeader({ clusterId, memberId: member }: Replica, revision: number): Header {
  return { revision, member, clusterId, consistency: 'linearizable', ageMs: 0 };
}

function outOfHistory(revision: number): RollcallError {
  const message = `page_token: is from revision ${revision}, which this cluster never had; start with the first page`;
  return new RollcallError('OUT_OF_HISTORY', message, { field: 'page_token' });
}
