import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../src/base/random.ts';
import { allFaults } from '../../../kit/simulator/faults/all-faults.ts';
import { focusedFaults } from '../../../kit/simulator/faults/focused-faults.ts';
import { loadMutants } from '../../../kit/simulator/mutation/mutants.ts';
import { focusedProfiles, isFocusName } from '../../../kit/simulator/run/focused-profiles.ts';
import { planRun, profileNames } from '../../../kit/simulator/run/profiles.ts';

const focusNames = profileNames.filter(isFocusName);
const mutantProfiles = loadMutants().flatMap(({ profile }) => profile ?? []);

describe('focused profiles', () => {
  it.each(focusNames)('%s selects exactly the faults that it names', (profile) => {
    const { names, extra = [], weights } = planRun(1, profile, new SeededRandom(1)).faults;
    const selected = [...allFaults, ...extra].filter(
      ({ name, area }) => names?.has(name) !== false && weights[area] > 0,
    );
    expect(new Set(selected.map(({ name }) => name))).toEqual(new Set(focusedProfiles[profile].faultNames));
  });

  it('use every focused fault', () => {
    const used = Object.values(focusedProfiles).flatMap(({ faultNames }) => faultNames);
    for (const { name } of focusedFaults) expect(used).toContain(name);
  });

  it('each have a mutant, since only the search for mutants runs them', () => {
    for (const name of focusNames) expect(mutantProfiles).toContain(name);
  });
});

it('has the profile that each mutant names', () => {
  for (const name of mutantProfiles) expect(profileNames).toContain(name);
});
