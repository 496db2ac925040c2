import type { FaultKind } from './fault-kinds.ts';

/** Depends only on a hash of the key, so instances that register later may be affected too. */
function shareOf(key: string, salt: number): number {
  let sum = salt;
  for (const letter of key) sum = (sum * 31 + letter.charCodeAt(0)) % 9_973;
  return sum % 4;
}

const breakInstances: FaultKind = {
  name: 'break-instances',
  area: 'network',
  weight: 4,
  begin: (context) => {
    const salt = context.below(9_973);
    const shares = 1 + context.below(4);
    const forMs = context.between(2_000, 30_000);
    const mend = context.cluster.targets.break((key) => shareOf(key, salt) < shares);
    return { text: `${shares} of 4 instances do not answer for ${forMs} ms`, forMs, mend };
  },
};

const blindMember: FaultKind = {
  name: 'blind-member',
  area: 'network',
  weight: 4,
  begin: (context) => {
    const { id } = context.pick(context.cluster.members);
    const forMs = context.between(2_000, 40_000);
    return { text: `${id} reaches no instance for ${forMs} ms`, forMs, mend: context.cluster.targets.blind(id) };
  },
};

export const targetFaults: readonly FaultKind[] = [breakInstances, blindMember];
