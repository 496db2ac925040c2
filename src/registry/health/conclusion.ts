/** What the leader makes of the members' opinions. */
export interface Conclusion {
  /** To be written to the state: a failure, or 0 for one that works again. Undefined: nothing has changed. */
  readonly verdict?: number;
  /** The member that is to check at once, since the other one finds the instance failing. */
  readonly asked?: 'first' | 'second';
}

/** What the two members that may check an instance think, if the state says otherwise. */
export interface Opinions {
  /** As rollcall.v1.CheckFailure numbers it; 0: it works. */
  readonly first: number | undefined;
  readonly second: number | undefined;
  /** How many members check at all. */
  readonly members: number;
}

/**
 * An instance fails if two members find so, or the only one that checks. It works again as soon as one member finds so:
 * if another one cannot reach it, the trouble lies between the two.
 *
 * @param recorded The failure in the state; 0: it works.
 */
export function conclude(recorded: number, { first, members, second }: Opinions): Conclusion {
  if (recorded > 0) {
    // If no member checks, none would ever find out that it works again.
    return first === 0 || second === 0 || members === 0 ? { verdict: 0 } : {};
  }
  const [firstFails, secondFails] = [(first ?? 0) > 0, (second ?? 0) > 0];
  if (firstFails && (secondFails || members === 1)) return { verdict: first ?? 0 };
  if (firstFails) return { asked: 'second' };
  return secondFails ? { asked: 'first' } : {};
}
