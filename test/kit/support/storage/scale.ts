import { effort } from '../../project/effort.ts';

/** The multiplier for storage test cases. At 20, tests that sample positions cover all of them. */
export const scale = effort === 'long' ? 20 : 1;
