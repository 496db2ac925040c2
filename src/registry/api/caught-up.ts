import { RollcallError, tooNewField } from '../../domain/errors.ts';
import { type Feature, featureLevels, levelAllows } from '../../domain/feature-levels.ts';
import type { Replica } from '../../core/replica/types.ts';
import { apiLimits } from '../../domain/limits/api-limits.ts';

/**
 * Runs a check against the applied state. The member may be lagging, especially after a start, so a failed check is
 * repeated after a read barrier.
 */
export async function checkCaughtUp(replica: Replica, check: () => void): Promise<void> {
  try {
    check();
  } catch {
    await replica.readBarrier();
    check();
  }
}

/**
 * Rejects a field that needs a higher feature level than the cluster has.
 *
 * @param value The value that needs the feature, if the field itself is older.
 */
export function needFeature(replica: Replica, field: string, feature: Feature, value?: string): Promise<void> {
  return checkCaughtUp(replica, () => {
    const { featureLevel } = replica.state;
    if (levelAllows(featureLevel, feature)) return;
    const subject = value === undefined ? '' : `${value}, which `;
    const needed = `${subject}needs feature level ${featureLevels[feature]}, but the cluster is at ${featureLevel}`;
    const isOlder = replica.status().peers.some(({ levels }) => levels && !levelAllows(levels.max, feature));
    if (isOlder) throw tooNewField(field, `${needed}; upgrade all members, then it rises by itself`);
    // A new cluster begins at the first level.
    throw new RollcallError('NOT_SERVING', `${field}: ${needed}; it rises once all members are connected`, {
      retryAfterMs: apiLimits.overloadedRetryAfterMs,
    });
  });
}
