import type { MemberReplica } from '../core/replica/member-replica.ts';
import { metaOf } from '../core/state-machine/codecs/view-codec.ts';
import type { ExpireOptions } from './types.ts';

const viewsPerPage = 1_000;
const pageBytesMax = 4 * 1024 * 1024;

/** Expires the instances' leases, as the leader does after their TTL. Rejects if there are none. */
export async function endLeases(replica: MemberReplica, options: ExpireOptions): Promise<void> {
  const { id, namespace = 'default', service } = options;
  const views =
    id === undefined ? [...viewsOf(replica, namespace, service)] : [replica.state.view(namespace, service, id)];
  const found = views.filter((view) => view !== undefined);
  const leaseIds = new Set(found.map((view) => metaOf(view).leaseId).filter((leaseId) => leaseId !== 0));
  if (leaseIds.size === 0) {
    const what = `${service}${id === undefined ? '' : `/${id}`} in namespace ${namespace}`;
    throw new Error(found.length === 0 ? `nothing is registered as ${what}` : `${what} is persistent: it has no lease`);
  }
  await Promise.all([...leaseIds].map((leaseId) => endLease(replica, leaseId)));
}

function* viewsOf({ state }: MemberReplica, namespace: string, service: string): Iterable<Uint8Array> {
  for (let afterId = '', more = true; more; ) {
    const page = state.views(namespace, service, afterId, viewsPerPage, pageBytesMax);
    yield* page.views;
    ({ lastId: afterId, more } = page);
  }
}

async function endLease(replica: MemberReplica, leaseId: number): Promise<void> {
  for (;;) {
    const lease = replica.state.lease(leaseId);
    if (lease === undefined || lease.ended) return;
    const { term } = replica.state.position;
    await replica.execute({
      actor: 'system',
      origin: replica.memberId,
      reason: 'lease not renewed in time',
      requestId: '',
      // Has no effect if the lease's epoch has changed; the next iteration then expires it.
      body: { kind: 'expire-lease', leaseId, epoch: lease.epoch, term },
    });
  }
}
