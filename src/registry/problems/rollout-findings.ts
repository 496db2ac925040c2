// Problems of guarded routes.
import { formatAge } from '../../base/text/duration.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { policiesOf, policyTableName } from '../../core/state-machine/tables/policy-table.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { percentOf } from '../../domain/routing/guarded-route.ts';
import { shortName } from '../../domain/service-target.ts';
import { serviceTarget } from '../auth/permissions.ts';
import type { Guards } from '../rollout/guards.ts';
import { type Finding, finding } from './finding.ts';

export type RolloutSource = Pick<Guards, 'findings' | 'versionsOf'>;

export function* rolloutFindings(state: Registry, guards: RolloutSource, nowMs: number): Generator<Finding> {
  for (const record of policiesOf(state.table(policyTableName), 'route')) {
    const { guard, shares } = record.policy;
    if (guard === undefined || guard.state === 'promoted') continue;
    const { version } = guard;
    const [target, ageMs] = [serviceTarget(record), nowMs - record.timeMs];
    const who = `version ${version} of ${shortName(target)}`;
    if (guard.state === 'rolled-back') {
      // A pipeline may stop the instances before the next scan.
      if (ageMs >= thresholds.rolledBackMs && !guards.versionsOf(record).includes(version)) continue;
      const title = `${who} was rolled back`;
      yield finding('rollout-rolled-back', {
        target,
        version,
        title,
        evidence: guard.evidence,
        sinceMs: record.timeMs,
      });
      continue;
    }
    const { detail = '', verdict } = guards.findings(record) ?? {};
    const stuck = (title: string, evidence: string): Finding =>
      finding('rollout-stuck', {
        target,
        version,
        title,
        evidence,
        severity: verdict === 'failing' ? 'critical' : 'warning',
      });
    if (verdict === 'failing') yield stuck(`${who} is bad, but no other version can take its calls`, detail);
    else if (verdict === 'rejecting') yield stuck(`the rollout of ${who} has stopped`, detail);
    else if (guard.steps.length > 0 && ageMs > guard.stepTimeMs + thresholds.rolloutMs) {
      const title = `the rollout of ${who} has been at ${percentOf(shares, version)}% for ${formatAge(ageMs)}`;
      yield stuck(title, verdict === 'passed' ? 'the step has passed, so its command does not run' : detail);
    }
  }
}
