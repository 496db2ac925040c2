import type { SeedRun } from './run-seed.ts';

/**
 * Seeds that have revealed a bug, and some that reach rare states. CI runs them before new ones. After a change of the
 * simulator a seed takes another course and no longer shows its bug, so each bug also needs a test of its own that
 * fails without the fix.
 */
export const regressionSeeds: readonly SeedRun[] = [
  { seed: 2_002, profile: 'mixed' },
  { seed: 2_007, profile: 'mixed' },
  { seed: 2_008, profile: 'mixed' },
  { seed: 60_906_608_921, profile: 'swarm' },
  { seed: 42_444_452_805, profile: 'leases' },
  { seed: 26_389_609_444, profile: 'watch' },
  { seed: 319_387_021, profile: 'storage' },
  { seed: 42_992_554_003, profile: 'chaos' },
  { seed: 25_820_495_773, profile: 'chaos' },
  { seed: 700_200_860, profile: 'storage' },
  { seed: 65_889_981_425, profile: 'swarm' },
  { seed: 65_889_981_433, profile: 'chaos' },
  { seed: 65_889_982_109, profile: 'swarm' },
  { seed: 4_711, profile: 'chaos' },
  { seed: 4_711, profile: 'storage' },
  { seed: 4_711, profile: 'leases' },
  { seed: 4_711, profile: 'watch' },
  { seed: 4_711, profile: 'swarm' },
  { seed: 3, profile: 'consul' },
  // A blocking query reaches a member that starts while it is cut off.
  { seed: 5049, profile: 'consul' },
  { seed: 1, profile: 'missing' },
  { seed: 1, profile: 'rollouts' },
];
