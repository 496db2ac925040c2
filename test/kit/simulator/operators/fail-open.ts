import { RollcallError } from '../../../../src/domain/errors.ts';
import { levelAllows } from '../../../../src/domain/feature-levels.ts';
import { encodePolicyCommand, policyTableName } from '../../../../src/core/state-machine/tables/policy-table.ts';
import { rollcall } from '../../../../src/gen/rollcall.js';
import type { SimCluster } from '../cluster/sim-cluster.ts';
import type { World } from '../world/world-clock.ts';

const retryMs = 1_000;

/** Sets `fail-open '*' full` as soon as the cluster accepts it. */
export function setFailOpenFull(cluster: SimCluster, world: World): void {
  const leader = cluster.members
    .flatMap(({ life }) => (life?.replica?.phase === 'serving' ? [life.replica] : []))
    .find((replica) => replica.status().role === 'leader');
  if (leader !== undefined && leader.state.table(policyTableName).count('fail-open') > 0) return;
  world.setTimer(retryMs, () => setFailOpenFull(cluster, world));
  if (leader === undefined || !levelAllows(leader.state.featureLevel, 'missing-instances')) return;
  const policy = { kind: 'fail-open', mode: rollcall.v1.FailOpenMode.FAIL_OPEN_MODE_FULL } as const;
  const command = encodePolicyCommand({ kind: 'set', namespace: 'default', service: '*', policy });
  const body = { kind: 'change-table', table: policyTableName, command } as const;
  leader.execute({ actor: 'operator', origin: '', reason: '', requestId: '', body }).catch((error: unknown) => {
    if (!(error instanceof RollcallError)) throw error;
  });
}
