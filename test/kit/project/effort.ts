/** How thorough the tests are: a few minutes, the full CI run, or hours. */
export type Effort = 'quick' | 'ci' | 'long';

const factors: Readonly<Record<Effort, number>> = { quick: 0.2, ci: 1, long: 100 };

export const effort = effortOf(process.env['ROLLCALL_EFFORT']);

/** The first seed of randomized tests. A failure reports its seed. */
export const firstSeed = Number(process.env['ROLLCALL_SEED'] ?? 1);

export function effortOf(value: string | undefined): Effort {
  if (value === undefined || value === '') return 'quick';
  if (Object.hasOwn(factors, value)) return value as Effort;
  throw new Error(`ROLLCALL_EFFORT is "${value}": write ${Object.keys(factors).join(', ')}`);
}

/**
 * How many random cases to try.
 *
 * @param inCi With the effort of CI. A quick run tries a fifth of them, a long one 100 times as many.
 */
export function cases(inCi: number): number {
  return Math.ceil(inCi * factors[effort]);
}
