import { WaitTimeoutError } from '../../fixtures/waiting.ts';
import type { Fault, FaultContext, Injected } from './fault.ts';
import { pick } from './fault.ts';
import { networkFaults } from './network-faults.ts';
import { processFaults } from './process-faults.ts';
import { shimFaults } from './shim-faults.ts';

/**
 * One fault is chosen from each group that the environment supports: disk or clock, process, network. The order
 * matters, because a fault that targets the leader needs one.
 */
const parts: readonly (readonly Fault[])[] = [
  shimFaults.filter(({ name }) => name === 'slow-disk' || name === 'clock-jump'),
  processFaults.filter(({ name }) => name === 'kill-one' || name === 'pause-leader' || name === 'pause-one'),
  networkFaults.filter(({ name }) => name === 'loss' || name === 'one-way' || name === 'partition-halves'),
];

async function healAll(begun: readonly Injected[]): Promise<void> {
  for (const injected of begun.toReversed()) await injected.heal();
}

async function beginAll(context: FaultContext): Promise<Injected> {
  const { abilities } = context.place;
  const begun: Injected[] = [];
  try {
    for (const choice of parts) {
      const possible = choice.filter(({ needs }) => needs === undefined || abilities.has(needs));
      if (possible.length === 0) continue;
      try {
        begun.push(await pick(context.random, 'part', possible).begin(context));
      } catch (error) {
        // The earlier faults may have broken the quorum, leaving no leader to target.
        if (!(error instanceof WaitTimeoutError) || begun.length === 0) throw error;
      }
    }
  } catch (error) {
    await healAll(begun);
    throw error;
  }
  return {
    text: begun.map(({ text }) => text).join(', and '),
    holdMs: Math.max(...begun.map(({ holdMs }) => holdMs)),
    evidence: async () => {
      const seen: string[] = [];
      for (const injected of begun) seen.push(await injected.evidence());
      // One fault can mask another: a killed member has no slow syncs.
      const told = seen.filter((text) => text !== '');
      return told.length < 2 ? '' : told.join('; ');
    },
    heal: () => healAll(begun),
  };
}

export const combinedFaults: readonly Fault[] = [
  {
    name: 'several-at-once',
    about: 'links, a process, and a disk or a clock are struck together',
    needs: 'network',
    begin: beginAll,
  },
];
