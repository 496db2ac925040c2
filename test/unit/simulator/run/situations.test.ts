import { describe, expect, it } from 'vitest';
import { crashPoints } from '../../../kit/simulator/cluster/crash-points.ts';
import { allFaults } from '../../../kit/simulator/faults/all-faults.ts';
import { combinedSituations, rareSituations, usualSituations } from '../../../kit/simulator/run/situation-list.ts';
import { missedSituations } from '../../../kit/simulator/run/situations.ts';

const all = [...usualSituations, ...combinedSituations, ...rareSituations];

describe('the named situations', () => {
  it('have at least 150 unique names, including 100 combinations', () => {
    expect(new Set(all).size).toBe(all.length);
    expect(all.length).toBeGreaterThanOrEqual(150);
    expect(combinedSituations.length).toBeGreaterThanOrEqual(100);
    for (const name of combinedSituations) expect(name).toMatch(/ (?:while|with|without) /);
  });

  it('refer only to existing faults and crash points', () => {
    const faults = new Set(allFaults.map(({ name }) => name));
    const moments = new Set<string>(crashPoints);
    const isKnown = (name: string): boolean => {
      const [first = '', , point = ''] = name.split(' ');
      if (name.startsWith('dies at ')) return moments.has(point);
      return /^(?:an?|the|two|leases) /.test(name) || faults.has(first);
    };
    expect(all.filter((name) => !isKnown(name))).toEqual([]);
  });

  it('are reported as missed if too few runs covered them, given enough runs', () => {
    const [first = '', second = ''] = usualSituations;
    const seen = new Map(all.map((name) => [name, 5]));
    expect(missedSituations(seen, 'mixed', 1_000).names).toEqual([]);
    expect(missedSituations(new Map(), 'mixed', 199).names).toEqual([]);
    seen.set(first, 4);
    seen.delete(second);
    expect(missedSituations(seen, 'mixed', 1_000).names).toEqual([first, second]);
    expect(missedSituations(new Map(), 'mixed', 999).names).not.toContain(rareSituations[0]);
    expect(missedSituations(new Map(), 'mixed', 1_000).names).toContain(rareSituations[0]);
    expect(missedSituations(new Map(), 'soak', 1_000).names).toEqual([]);
  });
});
