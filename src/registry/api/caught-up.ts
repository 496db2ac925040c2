import { invalidField, RollcallError } from '../../base/errors.ts';
import { type Feature, featureLevels, levelAllows } from '../../base/feature-levels.ts';
import type { Replica } from '../../core/replica/types.ts';
import { apiBounds } from '../../base/limits/bounds.ts';

/**
 * Checks a call by the applied state. A member may be behind, above all after its start, so a refusal counts only if it
 * stands after a barrier.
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
 * Refuses a field whose change members of an older version could not read.
 *
 * @param value What only the feature allows, if the field itself is older.
 */
export function needFeature(replica: Replica, field: string, feature: Feature, value?: string): Promise<void> {
  return checkCaughtUp(replica, () => {
    const { featureLevel } = replica.state;
    if (levelAllows(featureLevel, feature)) return;
    const subject = value === undefined ? '' : `${value}, which `;
    const needed = `${subject}needs feature level ${featureLevels[feature]}, but the cluster is at ${featureLevel}`;
    const isOlder = replica.status().peers.some(({ levels }) => levels && !levelAllows(levels.max, feature));
    if (isOlder) throw invalidField(field, `${needed}; upgrade all members, then it rises by itself`);
    // A new cluster begins at the first level.
    throw new RollcallError('NOT_SERVING', `${field}: ${needed}; it rises once all members are connected`, {
      retryAfterMs: apiBounds.overloadedRetryAfterMs,
    });
  });
}
