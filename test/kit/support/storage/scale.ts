import { effort } from '../../project/effort.ts';

/** How many times more cases the tests of storage try. Those that sample positions reach all of them with 20. */
export const scale = effort === 'long' ? 20 : 1;
