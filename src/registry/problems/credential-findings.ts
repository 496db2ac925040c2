import { groupBy } from '../../base/group-by.ts';
import { formatAge } from '../../base/text/duration.ts';
import type { Registry } from '../../core/state-machine/interfaces.ts';
import { accessTableName, tokensIn } from '../../core/state-machine/tables/access-table.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import { renewalMs } from '../../domain/security/certificate-age.ts';
import type { CredentialUse } from '../../gen/peer-queries.ts';
import { type Finding, finding } from './finding.ts';

/** A running program uses its credential more often than this, and the leader learns of it. */
const activeMs = 120_000;
/** An expired certificate identifies nobody, so a use this close to its expiry stands for a later one. */
const lastCallMs = 10_000;
/** Covers a weekly job. */
const idleMsMax = 8 * 86_400_000;

/** For each identity, the credential in use that expires first, if that is soon. */
export function* credentialFindings(
  state: Registry,
  uses: readonly CredentialUse[],
  nowMs: number,
): Generator<Finding> {
  const isNear = ({ expiresMs }: CredentialUse): boolean =>
    expiresMs > 0 && expiresMs - nowMs < renewalMs({ expiresMs, validFromMs: 0 });
  if (!uses.some(isNear)) return;
  const tokens = [...tokensIn(state.table(accessTableName))];
  const byName = groupBy(tokens, (each) => `token:${each.name}`);
  const created = new Map(tokens.map(({ createdMs, id }) => [id, createdMs]));
  for (const [name, own] of groupBy(uses, ({ identity }) => identity)) {
    const isToken = name.startsWith('token:');
    const newest = own.reduce((a, b) => (b.usedMs > a.usedMs ? b : a));
    const latestMs = Math.max(...own.map(({ expiresMs }) => expiresMs));
    for (const use of own.filter(isNear).sort((a, b) => a.expiresMs - b.expiresMs)) {
      const { expiresMs, id, usedMs } = use;
      const validFromMs = isToken ? created.get(id) : use.validFromMs;
      const [leftMs, idleMs] = [expiresMs - nowMs, Math.max(0, nowMs - usedMs)];
      // Open connections keep a certificate that was renewed on disk, and reconnect with the new one.
      const hasSuccessor = isToken ? (newest.expiresMs || Infinity) > expiresMs : latestMs > expiresMs;
      const isReplaced = hasSuccessor && (!isToken || idleMs > activeMs);
      if (validFromMs === undefined || isReplaced) continue;
      const dueMs = renewalMs({ expiresMs, validFromMs });
      const isInUse =
        leftMs > 0
          ? idleMs < Math.max(activeMs, Math.min(idleMsMax, dueMs))
          : usedMs > expiresMs - (isToken ? 0 : lastCallMs) && idleMs < thresholds.recentMs;
      if (!isInUse || leftMs > Math.max(dueMs, isToken ? thresholds.tokenNoticeMs : 0)) continue;
      const what = `the ${name.replace(/^\w+:/, isToken ? 'token ' : 'client certificate ')}`;
      const isRenewed = byName.get(name)?.some((each) => (each.expiresMs || Infinity) > expiresMs);
      const renewal = isRenewed ? `; it is renewed, but the old token ${id} is still in use` : '';
      yield finding('credential-expires', {
        name,
        severity: leftMs <= 0 ? 'critical' : leftMs <= dueMs ? 'warning' : 'notice',
        title: `${what} ${leftMs <= 0 ? 'has expired' : `expires in ${formatAge(leftMs)}`}`,
        evidence: `valid until ${new Date(expiresMs).toISOString().slice(0, 16)}Z, and last used ${formatAge(idleMs)} ago${renewal}`,
      });
      break;
    }
  }
}
