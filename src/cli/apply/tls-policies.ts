// A TLS policy and the rule for callers decide together whether xDS callers get through. Members judge one at a time.
import type { CallerRule } from '../../domain/security/caller-rule.ts';
import { mapConcurrently } from './batches.ts';
import type { StoredPolicies } from './policies.ts';
import { type GuardedService, guardedServices, type Previewing, ruleRiskOf } from './risks.ts';
import { isChange, rejectedStep, type Step } from './steps.ts';

const lacksCertificate = 'the enforced rule would reject xDS callers without a certificate; name a `clientCertificate`';

/** Holds back a TLS policy that does not suit the rule which the service has after the run. */
export async function withTlsPolicies(
  previewing: Previewing,
  steps: readonly Step[],
  stored: StoredPolicies,
): Promise<Step[]> {
  const revised = new Map<Step, Step>();
  await mapConcurrently(guardedServices(steps, stored), async (service) => {
    const { callers, secure } = service;
    const rule = callers && isChange(callers) ? callers.policy?.callers : service.rule;
    if (!secure || !rule) return;
    const risk = isChange(secure) ? await riskOf(previewing, service, secure, rule) : undefined;
    if (risk !== undefined) revised.set(secure, rejectedStep(secure, risk));
  });
  return steps.map((step) => revised.get(step) ?? step);
}

async function riskOf(
  { client, force }: Previewing,
  service: GuardedService,
  secure: Step,
  rule: CallerRule,
): Promise<string | undefined> {
  const { rule: present, tls } = service;
  const wanted = secure.policy?.tls;
  // Members would judge the rule by the calls from before the certificate has gone.
  if (tls?.certificate && !wanted?.certificate && rule.mode === 'enforce' && present?.mode !== 'enforce')
    return lacksCertificate;
  // With other names than the rule's identity, the programs may speak TLS themselves.
  if (tls || force || (rule.mode === 'open' && wanted?.names?.length)) return undefined;
  // The instances accept TLS once they are ready for the mode report.
  return ruleRiskOf(client, service, { ...rule, mode: 'report' }, true);
}
