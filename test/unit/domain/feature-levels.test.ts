import { describe, expect, it } from 'vitest';
import {
  checkLevel,
  commonLevel,
  featureLevels,
  firstLevel,
  levelAllows,
  levelProblem,
  supportedLevels,
} from '../../../src/domain/feature-levels.ts';

describe('the feature levels of this build', () => {
  it('end at the level of the newest feature', () => {
    expect(supportedLevels.max).toBe(Math.max(firstLevel, ...Object.values(featureLevels)));
    expect(supportedLevels.min).toBeLessThanOrEqual(supportedLevels.max);
  });

  it('let each feature be written from its level on', () => {
    expect(levelAllows(1, 'membership-cause')).toBe(false);
    expect(levelAllows(2, 'membership-cause')).toBe(true);
    expect(levelAllows(3, 'membership-cause')).toBe(true);
  });
});

describe('a cluster of several builds', () => {
  it.each([
    [[{ min: 1, max: 2 }], 2],
    [
      [
        { min: 1, max: 3 },
        { min: 1, max: 2 },
      ],
      2,
    ],
    [
      [
        { min: 3, max: 4 },
        { min: 1, max: 3 },
      ],
      3,
    ],
    [
      [
        { min: 3, max: 4 },
        { min: 1, max: 2 },
      ],
      undefined,
    ],
  ])('with the ranges %j has the common level %s', (ranges, level) => {
    expect(commonLevel(ranges)).toBe(level);
  });

  it('says which version to start if a build is too old or too new', () => {
    const range = { min: 2, max: 3 };
    expect([levelProblem(2, range), levelProblem(3, range)]).toEqual([undefined, undefined]);
    expect(levelProblem(4, range)).toBe(
      'the cluster writes feature level 4, this version supports levels 2 to 3: ' +
        'start a newer version, that of the other members',
    );
    expect(levelProblem(1, range, 'its version')).toBe(
      'the cluster writes feature level 1, its version supports levels 2 to 3: ' +
        'start a version in between first, on every member',
    );
    expect(() => checkLevel('log', 4, range)).toThrow(/^log: the cluster writes feature level 4/);
  });
});
