import type { Random } from '../../../../src/base/random.ts';
import { replicaTimes } from '../../../../src/core/replica/times.ts';
import { stateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import { randomLimits } from '../../doubles/random-limits.ts';
import type { MemberSetup } from '../cluster/sim-member.ts';
import { allFaults } from '../faults/all-faults.ts';
import { consulFaults } from '../faults/consul-faults.ts';
import type { FaultMix } from '../faults/fault-plan.ts';
import { focusedFaults } from '../faults/focused-faults.ts';
import { type Focus, type FocusName, focusedProfiles, isFocusName } from './focused-profiles.ts';

export const generalProfileNames = [
  'mixed',
  'soak',
  'chaos',
  'storage',
  'leases',
  'watch',
  'swarm',
  'consul',
  'missing',
  'rollouts',
] as const;

type GeneralName = (typeof generalProfileNames)[number];

export type ProfileName = GeneralName | FocusName;

export const profileNames = [...generalProfileNames, ...Object.keys(focusedProfiles).filter(isFocusName)];

/** The amount of client activity and the weight of each kind. */
export interface WorkMix {
  /** Actions of all clients together, in the safety phase. */
  readonly actions: number;
  readonly clients: number;
  /** The multiplier for lease TTLs and progress intervals. */
  readonly ttlScale: number;
  /** Shares: of unary writes, reads, leases, sessions and watches. */
  readonly writes: number;
  readonly reads: number;
  readonly leases: number;
  readonly sessions: number;
  readonly watches: number;
}

/** The configuration of one run, drawn from its seed. */
export interface RunPlan {
  readonly seed: number;
  readonly profile: ProfileName;
  readonly ids: readonly string[];
  /** The members begin as the version before this one. */
  readonly beginsOlder: boolean;
  /** The highest feature level of that version. */
  readonly olderLevel: number;
  readonly safetyMs: number;
  readonly setup: MemberSetup;
  readonly faults: FaultMix;
  readonly work: WorkMix;
  /** Actions of Consul's clients. Their ordinals follow those of `work`. */
  readonly consulActions: number;
  /** Milliseconds that a process stays down, at most. */
  readonly restartMsMax: number;
  readonly syncMsMax: number;
}

const even = { process: 1, network: 1, disk: 1, directory: 1, clock: 1, membership: 1 };
const mixedWork = { ttlScale: 1, clients: 6, writes: 5, reads: 4, leases: 2, sessions: 4, watches: 1 };

const dense = [50, 100, 200, 200] as const;

/** All instances of a run may begin to fail at once, and one command says so. */
const eventsMin = 80;

interface Shape {
  readonly safetyMs: number;
  /** One of these for each seed. */
  readonly tickMs: readonly [number, ...number[]];
  readonly actions: number;
  readonly faults: number;
  readonly weights: FaultMix['weights'];
  readonly work: Omit<WorkMix, 'actions'>;
}

/** Every second seed of `mixed` runs for half an hour, so that slow processes can coincide with rare events. */
const slowMixed: Shape = {
  safetyMs: 1_800_000,
  tickMs: [200, 200, 500],
  actions: 1_200,
  faults: 140,
  weights: even,
  work: { ...mixedWork, ttlScale: 6 },
};

const shapes: { readonly [Name in GeneralName]: Shape } = {
  mixed: { safetyMs: 90_000, tickMs: dense, actions: 1_200, faults: 28, weights: even, work: mixedWork },
  soak: {
    safetyMs: 3_600_000,
    tickMs: [500],
    actions: 600,
    faults: 40,
    weights: { process: 2, network: 2, disk: 1, directory: 0.5, clock: 1, membership: 2 },
    work: { ...mixedWork, ttlScale: 10, clients: 4, leases: 1, sessions: 2 },
  },
  chaos: {
    safetyMs: 60_000,
    tickMs: dense,
    actions: 800,
    faults: 60,
    weights: { process: 3, network: 3, disk: 1, directory: 0.3, clock: 1, membership: 2 },
    work: mixedWork,
  },
  storage: {
    safetyMs: 60_000,
    tickMs: dense,
    actions: 800,
    faults: 30,
    weights: { process: 2, network: 0.3, disk: 4, directory: 3, clock: 0, membership: 0.3 },
    work: mixedWork,
  },
  leases: {
    safetyMs: 90_000,
    tickMs: dense,
    actions: 800,
    faults: 20,
    weights: { process: 3, network: 2, disk: 0.5, directory: 0.2, clock: 3, membership: 0.5 },
    work: { ...mixedWork, writes: 1, reads: 2, leases: 6, sessions: 6 },
  },
  watch: {
    safetyMs: 60_000,
    tickMs: dense,
    actions: 1_200,
    faults: 16,
    weights: even,
    work: { ...mixedWork, writes: 8, reads: 1, leases: 1, sessions: 2, watches: 6 },
  },
  swarm: { safetyMs: 90_000, tickMs: dense, actions: 1_150, faults: 30, weights: even, work: mixedWork },
  missing: {
    safetyMs: 90_000,
    tickMs: dense,
    actions: 600,
    faults: 20,
    weights: { process: 3, network: 3, disk: 0.5, directory: 0.5, clock: 1, membership: 0.5 },
    work: { ...mixedWork, writes: 2, leases: 6 },
  },
  // A rollback needs half a minute under one leader.
  rollouts: {
    safetyMs: 400_000,
    tickMs: [200],
    actions: 600,
    faults: 40,
    weights: { process: 3, network: 3, disk: 0.5, directory: 0.5, clock: 1, membership: 0.5 },
    work: { ...mixedWork, ttlScale: 2, writes: 2, reads: 2, sessions: 6 },
  },
  consul: {
    safetyMs: 90_000,
    tickMs: dense,
    actions: 60,
    faults: 20,
    weights: { process: 2, network: 3, disk: 0.5, directory: 0.2, clock: 1, membership: 1 },
    work: mixedWork,
  },
};

/** Draws a run's configuration. */
export function planRun(seed: number, profile: ProfileName, random: Random): RunPlan {
  return isFocusName(profile) ? planFocused(seed, profile, random) : planGeneral(seed, profile, random);
}

/** The cluster's size and timing are fixed, so that every seed can reach the profile's state. */
function planFocused(seed: number, profile: FocusName, random: Random): RunPlan {
  const focus: Focus = focusedProfiles[profile];
  const plan = planGeneral(seed, 'chaos', random);
  return {
    ...plan,
    profile,
    ids: ['a', 'b', 'c'],
    beginsOlder: focus.beginsOlder ?? false,
    safetyMs: focus.safetyMs,
    setup: { ...plan.setup, times: replicaTimes(100, 2, 10, 20), twoThreads: false, ...focus.setup },
    faults: { count: focus.faults, weights: even, names: new Set(focus.faultNames), extra: focusedFaults },
    work: { ...plan.work, ...focus.work },
    restartMsMax: 200,
    syncMsMax: focus.syncMsMax,
  };
}

/** Most clusters have three members. Some have five, and some an extra thread. */
function planGeneral(seed: number, profile: GeneralName, random: Random): RunPlan {
  const shape = profile === 'mixed' && random.below('pace', 2) === 0 ? slowMixed : shapes[profile];
  const below = (limit: number): number => random.below('plan', limit);
  const pick = <T>(items: readonly [T, ...T[]]): T => items[below(items.length)] ?? items[0];
  const swarm = profile === 'swarm';
  const consul = profile === 'consul';
  const missing = profile === 'missing';
  const small = below(2) === 0;
  const names = new Set(allFaults.filter(() => below(3) === 0).map(({ name }) => name));
  const share = (usual: number): number => (swarm ? below(7) : usual);
  const { work } = shape;
  // One seed in four uses the production limits.
  const limits = random.below('small bounds', 4) === 0 ? stateMachineLimits : randomLimits(random, eventsMin);
  return {
    seed,
    profile,
    ids: below(8) === 0 ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b', 'c'],
    // Derived from the seed, so that it consumes no random draw.
    beginsOlder: seed % 3 === 0 && !missing && profile !== 'rollouts',
    // Consul's API needs level 8.
    olderLevel: consul ? 8 : 1,
    consulActions: consul ? 900 : 0,
    safetyMs: shape.safetyMs,
    setup: {
      times: replicaTimes(pick(shape.tickMs), 2, 10, 20),
      // Small, but larger than any simulated entry. A real member requires at least 4 MiB.
      segmentBytes: 256 * 1024,
      logKeepBytes: small ? pick([8, 16, 32]) * 1024 : 1024 * 1024,
      logCacheBytes: [0, 8 * 1024, 1024 * 1024][random.below('log-cache', 3)] ?? 0,
      newFollowerEntriesMax: [1, 20, 5_000][random.below('new-follower-entries', 3)] ?? 1,
      flushIntervalMs: pick([50, 100, 200, 1_000]),
      watchBacklogBytesMax: pick([2, 8, 64]) * 1024,
      limits: {
        ...limits,
        ...(missing && { missingMax: pick([2, 3, 6]), missingPerServiceMax: pick([2, 4]) }),
        historyRevisionsMax: pick([40, 200, 100_000]),
      },
      twoThreads: below(6) === 0,
    },
    faults: {
      count: swarm ? 10 + below(2 * shape.faults) : shape.faults,
      weights: shape.weights,
      ...(swarm && names.size > 3 ? { names } : {}),
      ...(consul ? { extra: consulFaults } : {}),
    },
    work: {
      actions: shape.actions,
      clients: work.clients,
      ttlScale: work.ttlScale,
      writes: share(work.writes) + 1,
      reads: share(work.reads) + 1,
      leases: share(work.leases),
      sessions: share(work.sessions),
      watches: share(work.watches),
    },
    restartMsMax: pick([200, 1_000, 3_000]),
    syncMsMax: pick([0, 2, 5, 25]),
  };
}
