// How a rejected command is stored at each feature level. The messages are part of the state of released versions: a
// failure here means that this build would be fenced in a mixed cluster.
import { describe, expect, it } from 'vitest';
import { featureLevels } from '../../../src/domain/feature-levels.ts';
import { problems } from './arbitraries.ts';
import { Driver, nameOf, register } from '../../kit/support/state-machine/driver.ts';
import { driverAt, rejectionCases } from './rejection-cases.ts';

const factsLevel = featureLevels['refusal-facts'];

describe('a rejected command', () => {
  it('has a test case for every problem', () => {
    expect(new Set(rejectionCases.map(({ facts }) => facts.problem))).toEqual(new Set(problems));
  });

  it.each(rejectionCases)('is stored as text below level 3, and as facts from then on: $text', (each) => {
    const { refused, reason, field, facts, text } = each;
    for (const level of [1, factsLevel - 1, factsLevel]) {
      const { results } = driverAt(level).applyAll([refused]);
      const why = level < factsLevel ? { message: text } : facts;
      expect(results).toEqual([{ kind: 'refused', revision: 8, reason, field, ...why }]);
    }
  });

  it('returns the stored result on retry, even after the level has risen', () => {
    const driver = new Driver();
    driver.apply(register(nameOf('a')));
    const again = (): unknown => driver.apply(register(nameOf('a'), { ifAbsent: true }), { requestId: 'r' }).result;
    const first = again();
    expect(first).toMatchObject({ message: 'default/web/a is registered as incarnation 1' });
    driver.raiseLevel(factsLevel);
    expect(again()).toEqual(first);
  });
});
