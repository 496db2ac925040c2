import { RollcallError } from '../../../../src/domain/errors.ts';
import type { RecordedMembership } from '../../../../src/core/replica/membership/cluster-admin.ts';
import type { SimCluster, SimMember } from '../cluster/sim-cluster.ts';
import type { SimProcess } from '../cluster/sim-member.ts';
import { withTimeout, isFinal } from './operator.ts';

const againMs = 300;

/** Simulates `serve --join`: sends join requests to any reachable member until one succeeds. */
export async function requestJoin(
  cluster: SimCluster,
  member: SimMember,
  life: SimProcess,
  peerAddress: string,
): Promise<RecordedMembership> {
  const order = { kind: 'add', peerAddress, autoPromote: member.joins === 'voter' } as const;
  for (;;) {
    let failure: RollcallError | undefined;
    let taken: RecordedMembership | undefined;
    try {
      const admin = cluster.anyServing(member.id)?.life?.replica?.admin;
      taken = admin === undefined ? undefined : await withTimeout(cluster.world, admin.changeMembership(order, false));
    } catch (error) {
      if (!(error instanceof RollcallError)) throw error;
      failure = error;
    }
    // Wait on the process's own clock, which stops while it is paused or dead.
    await new Promise<void>((resolve) => void life.clock.setTimer(taken === undefined ? againMs : 1, resolve));
    if (taken !== undefined) return taken;
    if (failure !== undefined && isFinal(failure)) throw failure;
  }
}
