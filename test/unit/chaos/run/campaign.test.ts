import { describe, expect, it } from 'vitest';
import { WaitTimeoutError } from '../../../kit/fixtures/waiting.ts';
import { allFaults } from '../../../kit/chaos/faults/all-faults.ts';
import { type CampaignOptions, runCampaign } from '../../../kit/chaos/run/campaign.ts';

/** A campaign whose environment setup always fails. */
function campaign(error: Error, fields: Partial<CampaignOptions> = {}) {
  const lines: string[] = [];
  const results = runCampaign({
    seed: 1,
    members: [3],
    faults: allFaults,
    faultsPerRun: 2,
    actionsPerSecond: 1,
    runsMax: Number.POSITIVE_INFINITY,
    untilMs: Number.POSITIVE_INFINITY,
    shim: undefined,
    makePlace: () => Promise.reject(error),
    onProgress: (line) => lines.push(line),
    isInterrupted: () => false,
    onResult: () => false,
    ...fields,
  });
  return { lines, results };
}

describe('a campaign', () => {
  it('continues after a setup failure, and stops after three in a row', async () => {
    const { lines, results } = campaign(new Error('no room'));
    const told = (await results).map(({ place, voidBecause, violations }) => ({ place, voidBecause, violations }));
    expect(told).toEqual(
      Array.from({ length: 3 }, () => ({ place: 'nowhere', voidBecause: 'no room', violations: [] })),
    );
    expect(lines.filter((line) => line.includes('VOID: no room'))).toHaveLength(3);
  });

  it('reports a bootstrap timeout as a violation', async () => {
    const [result] = await campaign(new WaitTimeoutError('no leader'), { onResult: () => true }).results;
    expect(result).toMatchObject({ voidBecause: '', violations: [{ checker: 'formation', text: 'no leader' }] });
  });

  it('stops after the given number of runs, even if they are inconclusive', async () => {
    const results = await campaign(new Error('no room'), { runsMax: 2 }).results;
    expect(results.map(({ plan }) => plan.faults.length)).toEqual([2, 2]);
  });

  it('begins no run once it is interrupted', async () => {
    expect(await campaign(new Error('never made'), { isInterrupted: () => true }).results).toEqual([]);
  });
});
