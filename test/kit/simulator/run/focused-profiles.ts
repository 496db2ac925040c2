import type { MemberSetup } from '../cluster/sim-member.ts';
import type { WorkloadMix } from '../clients/workload.ts';

/** A short run that repeats a few faults, to reach a state that is rare in the general profiles. */
export interface Focus {
  readonly faultNames: readonly string[];
  readonly faults: number;
  readonly safetyMs: number;
  readonly syncMsMax: number;
  readonly work: Partial<WorkloadMix>;
  readonly setup?: Partial<MemberSetup>;
  readonly beginsOlder?: boolean;
}

const unaryOnly = { leases: 0, sessions: 0, watches: 0 };
const shortLog = { logKeepBytes: 4 * 1024, flushIntervalMs: 50 };

export const focusedProfiles = {
  corruption: {
    faultNames: ['flip-in-log', 'lost-record'],
    faults: 60,
    safetyMs: 60_000,
    syncMsMax: 2,
    work: { ...unaryOnly, actions: 300, reads: 1 },
    // A flushed state would reveal that the end of the log is missing.
    setup: { flushIntervalMs: 3_000 },
  },
  'power-loss': {
    faultNames: ['die-catching-up', 'die-after-compaction', 'die-with-slow-disk'],
    faults: 20,
    safetyMs: 40_000,
    syncMsMax: 5,
    work: { ...unaryOnly, actions: 500, reads: 1 },
    setup: shortLog,
  },
  'empty-directory': {
    faultNames: ['emptied-before-failover'],
    faults: 20,
    safetyMs: 30_000,
    syncMsMax: 2,
    work: { ...unaryOnly, actions: 200, reads: 1 },
  },
  elections: {
    faultNames: ['rival-candidates', 'isolate-leader', 'order-transfer-late'],
    faults: 24,
    safetyMs: 60_000,
    syncMsMax: 25,
    work: { ...unaryOnly, actions: 300, reads: 1 },
  },
  membership: {
    faultNames: ['join-learner', 'order-exchange', 'isolate-during-change'],
    faults: 12,
    safetyMs: 40_000,
    syncMsMax: 5,
    work: { ...unaryOnly, actions: 60 },
    beginsOlder: true,
  },
  replacements: {
    faultNames: ['order-replace', 'slow-follower', 'slow-disk'],
    faults: 14,
    safetyMs: 40_000,
    syncMsMax: 150,
    work: { ...unaryOnly, actions: 200 },
  },
  reads: {
    faultNames: ['slow-follower', 'order-transfer', 'kill-leader'],
    faults: 16,
    safetyMs: 20_000,
    syncMsMax: 25,
    work: { ...unaryOnly, actions: 700, reads: 8 },
  },
  expiry: {
    faultNames: ['pause-leader-briefly', 'wall-clock-jump'],
    faults: 14,
    safetyMs: 50_000,
    syncMsMax: 150,
    work: { actions: 500, writes: 0, reads: 0, leases: 8, sessions: 1, watches: 0 },
  },
  'deposed-leader': {
    faultNames: ['stall-consensus-side'],
    faults: 10,
    safetyMs: 30_000,
    syncMsMax: 2,
    work: { ...unaryOnly, actions: 300, writes: 0, reads: 0, leases: 1 },
    setup: { twoThreads: true },
  },
  reconnects: {
    faultNames: ['flapping-link', 'left-behind', 'cut-client-from-all', 'answers-lost'],
    faults: 16,
    safetyMs: 40_000,
    syncMsMax: 5,
    work: { actions: 600, writes: 3, reads: 1, leases: 0, sessions: 8 },
    setup: shortLog,
  },
} as const satisfies Record<string, Focus>;

export type FocusName = keyof typeof focusedProfiles;

export function isFocusName(name: string): name is FocusName {
  return Object.hasOwn(focusedProfiles, name);
}
