import { describe, expect, it } from 'vitest';
import { FreshnessMonitor } from '../../../src/cli/run/watch-command.ts';

describe('watch freshness', () => {
  it('reports stale output once after 20 s without confirmation, and once when it recovers', () => {
    const told: string[] = [];
    const currency = new FreshnessMonitor((text) => told.push(text.replace(/since .*/, 'since')));
    currency.look(1_000_000);
    currency.confirmed(0, 7, 1_000_000);
    currency.look(1_020_000);
    expect(told).toEqual([]);
    for (const nowMs of [1_020_001, 1_021_000, 1_090_000]) currency.look(nowMs);
    // This batch comes from a member that has also lost its leader.
    currency.confirmed(90_000, 7, 1_091_000);
    expect(told).toEqual(['the output may be outdated: the registry has not confirmed it since']);
    currency.confirmed(1_000, 8, 1_092_000);
    currency.confirmed(0, 9, 1_093_000);
    expect(told.slice(1)).toEqual(['the output is current again, at revision 8']);
  });

  it('reports stale output if its age is unknown', () => {
    const texts: string[] = [];
    const currency = new FreshnessMonitor((text) => texts.push(text));
    currency.confirmed(Number.MAX_SAFE_INTEGER, 7, 1_000);
    expect(texts).toEqual(['the output may be outdated: the member has heard no leader since it started']);
    currency.confirmed(20, 8, 2_000);
    expect(texts[1]).toBe('the output is current again, at revision 8');
  });
});
