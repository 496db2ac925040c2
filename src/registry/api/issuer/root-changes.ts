import { X509Certificate } from 'node:crypto';
import type { TrustPolicy } from '../../../core/state-machine/tables/policy-table.ts';
import { staleProgramsHint } from '../../../domain/security/relays.ts';
import type { RootUses } from './programs.ts';
import { missingReportsText, someOf } from './relayed-instances.ts';

/** The roots whose uses `trustRiskOf` needs: the present ones first. */
export function rootsAtStake(present: TrustPolicy | undefined, next: TrustPolicy): string[] {
  return [...new Set([...(present?.roots ?? []), ...next.roots])];
}

/**
 * Why a change of the roots would make calls fail, or bring a removed root back. After a restore or a loss of data,
 * programs still have their own roots, so any change counts as a step from those.
 */
export function trustRiskOf(
  present: TrustPolicy | undefined,
  next: TrustPolicy,
  { isSettled, stale, otherRoots, silentMembers, uses }: RootUses & { readonly stale: readonly string[] },
  nowMs: number,
): string | undefined {
  const [first = ''] = next.roots;
  const listed = present?.roots ?? [];
  const isTakeOver = present?.clusterId !== next.clusterId;
  const isNewSigner = isTakeOver || first !== listed[0];
  if (isNewSigner && Date.parse(new X509Certificate(first).validTo) <= nowMs)
    return 'the first root has expired; create a new one';
  const remedy = otherRoots.length > 0 ? `they use ${someOf(otherRoots)}; ${replaceText}` : 'remove that root first';
  for (const [i, root] of rootsAtStake(present, next).entries()) {
    const {
      dependent = 0,
      dependentPrograms = [],
      id,
      issuers = [],
      lacking = 0,
      lackingPrograms = [],
    } = uses[i] ?? {};
    const [isListed, stays, signs] = [listed.includes(root), next.roots.includes(root), root === first];
    const lackers = someOf(lackingPrograms, lacking);
    if (!stays && i === 0 && !isTakeOver) return `the root ${id} still signs; use another one first`;
    if (!stays && dependent > 0) {
      const names = someOf(dependentPrograms, dependent);
      return `these programs still have certificates or open connections of the root ${id}: ${names}; wait for them`;
    }
    if (isTakeOver && stays && (isListed || signs) && lacking > 0)
      return `these programs do not trust the root ${id}, which may have been removed: ${lackers}; ${remedy}`;
    if (!signs || !isNewSigner || present === undefined) continue;
    if (!isListed && !isTakeOver)
      return 'no program trusts the new first root yet; add it as a further root, and use it afterwards';
    if (issuers.length === 0) return `no member has an issuer of the root ${id}; copy issuer.pem to each voter`;
    if (lacking > 0) return `these programs do not trust the root ${id} yet: ${lackers}; wait for them`;
    if (stale.length > 0)
      return `these programs have not confirmed the root ${id}: ${someOf(stale)}; ${staleProgramsHint}`;
  }
  if (isTakeOver && otherRoots.length > 0)
    return `programs still use the root ${someOf(otherRoots)}; add it with \`rollcall roots add\``;
  const isAddition = present === undefined || (!isNewSigner && listed.every((root) => next.roots.includes(root)));
  return isAddition || (isSettled && silentMembers.length === 0) ? undefined : missingReportsText(silentMembers);
}

const replaceText = 'make the current root the only one with `rollcall roots add FILE --replace`';
