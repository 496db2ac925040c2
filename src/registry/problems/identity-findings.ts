// Problems of identities, and of rules for callers.
import { groupBy } from '../../base/group-by.ts';
import { formatAge } from '../../base/text/duration.ts';
import { counted } from '../../base/text/quantities.ts';
import type { Replica } from '../../core/replica/types.ts';
import { policiesOf, policyOf, policyTableName, trustName } from '../../core/state-machine/tables/policy-table.ts';
import { identityLimits } from '../../domain/limits/identity-limits.ts';
import { renewalMs } from '../../domain/security/certificate-age.ts';
import { callerText } from '../../domain/security/spiffe-id.ts';
import { namesOf, shortName } from '../../domain/service-target.ts';
import { serviceTarget } from '../auth/permissions.ts';
import type { IdentityApi } from '../api/issuer/identity-api.ts';
import { someOf, relayedInstances } from '../api/issuer/relayed-instances.ts';
import type { ServiceView } from '../routing/service-view.ts';
import { type Finding, finding } from './finding.ts';
import { mostImportant } from './tracker.ts';

const rejectedMs = 60_000;
/** Of one kind. They must not fill a member's findings, which would be a gap. */
const servicesMax = 50;

/** What a member knows from its own files, and from the programs that report to it. */
export function* ownIdentityFindings(replica: Replica, identity: IdentityApi, nowMs: number): Generator<Finding> {
  const table = replica.state.table(policyTableName);
  const { lifetimeMs = identityLimits.lifetimeMsDefault, roots: [root] = [] } =
    policyOf(table, 'trust', trustName)?.policy ?? {};
  const issuer = root !== undefined && identity.issuing.isVoter ? identity.issuing.issuerOf(root) : undefined;
  const who = `member ${replica.memberId}`;
  if (typeof issuer === 'string') {
    yield finding('issuer-unusable', { title: `${who} cannot issue certificates for services`, evidence: issuer });
  } else if (issuer !== undefined && issuer.expiresMs - nowMs < renewalMs({ ...issuer, validFromMs: 0 })) {
    const title = `the issuer of ${who} expires in ${formatAge(issuer.expiresMs - nowMs)}`;
    yield finding('issuer-unusable', { title, evidence: 'no certificate outlasts its issuer and root' });
  }
  const failing = identity.programs.all().filter(({ failure }) => failure !== '');
  const renewals = Array.from(
    groupBy(
      failing.sort((a, b) => a.expiresMs - b.expiresMs),
      ({ target }) => target,
    ),
    ([target, own]) => {
      const [{ expiresMs, failure, program }] = own;
      const leftMs = expiresMs - nowMs;
      const state =
        expiresMs === 0 ? 'it has none' : leftMs > 0 ? `it expires in ${formatAge(leftMs)}` : 'it has expired';
      return finding('identity-not-renewed', {
        target,
        title: `a certificate of ${shortName(target)} is not renewed, and ${state}`,
        evidence: `${program}${own.length > 1 ? ` and ${counted(own.length - 1, 'other program')}` : ''}: ${failure}`,
        ...(leftMs < lifetimeMs / 4 && { severity: 'critical' }),
      });
    },
  );
  yield* mostImportant(renewals, servicesMax);
  const rejections = [...identity.sightings.recent(rejectedMs)].flatMap(({ seen, target }) => {
    const rule = policyOf(table, 'callers', namesOf(target))?.policy;
    if (rule?.mode !== 'enforce') return [];
    const unlisted = seen.filter(({ name, rejected }) => rejected && !rule.callers.includes(name));
    const names = unlisted
      .filter(({ proof }) => proof !== 'identity')
      .map(({ name, proof }) => `${name} (${proof.replace('_', ' ')})`);
    if (unlisted.length === 0) return [];
    const services = unlisted.filter(({ proof }) => proof === 'identity').map(({ name }) => callerText(name, rule));
    const evidenceOf = (who: readonly string[]): string =>
      someOf([...who.map((each) => `${shortName(each)} (not on the list)`), ...names]);
    return finding('callers-rejected', {
      target,
      title: `${shortName(target)} rejects callers`,
      // Every reader of the target gets this text, so it names no other service.
      evidence: evidenceOf(services.length > 0 ? [counted(services.length, 'service')] : []),
      fullEvidence: evidenceOf(services),
    });
  });
  yield* mostImportant(rejections, servicesMax);
}

export function* ruleFindings({ clusterId, state }: Replica, view: ServiceView): Generator<Finding> {
  const table = state.table(policyTableName);
  const evidence = 'no administrator has confirmed it in this cluster';
  if ((policyOf(table, 'trust', trustName)?.policy.clusterId ?? clusterId) !== clusterId) {
    yield finding('rule-restored', { name: 'roots', title: 'the list of roots comes from before a restore', evidence });
  }
  for (const { policy, ...name } of policiesOf(table, 'callers')) {
    const target = serviceTarget(name);
    if (policy.clusterId !== clusterId) {
      const title = `the rule for the callers of ${shortName(target)} comes from before a restore`;
      yield finding('rule-restored', { target, title, evidence: `its mode is ${policy.mode}, and ${evidence}` });
    }
    if (policy.mode === 'open') continue;
    if (policy.mode === 'enforce' && policyOf(table, 'tls', name)?.policy.certificate === '') {
      yield finding('callers-rejected', {
        target,
        name: 'secure',
        title: `${shortName(target)} rejects its xDS callers`,
        evidence: 'its rule is enforced, but `rollcall secure` names no client certificate',
      });
    }
    const { exposed, unrelayedEndpoints, withoutRelay } = relayedInstances(view, name);
    const parts = [
      ...(withoutRelay.length > 0 ? [`no relay, so calls with TLS fail: ${someOf(withoutRelay)}`] : []),
      ...(unrelayedEndpoints.length > 0 ? [`endpoints without a relay: ${someOf(unrelayedEndpoints)}`] : []),
      ...(exposed.length > 0 && policy.mode === 'enforce' ? [`listening beyond loopback: ${someOf(exposed)}`] : []),
    ];
    if (parts.length === 0) continue;
    yield finding('instances-unprotected', {
      target,
      title: `instances of ${shortName(target)} accept any caller`,
      evidence: parts.join('; '),
    });
  }
}
