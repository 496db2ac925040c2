import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { diskSteps } from '../../../kit/fakes/memory-disk.ts';
import { segmentPath } from '../../../../src/core/storage/log/segment.ts';
import { crashPoints, pointAfter, pointBefore } from '../../../kit/simulator/cluster/crash-points.ts';

const paths = [segmentPath(1), 'hard-state', 'identity', 'log/mark', 'state', 'state/0001', 'state/0001/CURRENT'];

/** The crash points that a source file names. */
function namedIn(file: string): string[] {
  const text = readFileSync(join(import.meta.dirname, '../../../kit/simulator/cluster', file), 'utf8');
  return [...text.matchAll(/(?:hit\(|: )'(\w+)'/g)].map(([, name = '']) => name);
}

describe('crash points', () => {
  it('all have a trigger, so that no fault waits forever', () => {
    const told = new Set(namedIn('observed-parts.ts'));
    for (const step of diskSteps) {
      for (const path of paths) {
        for (const pages of [1, 2]) told.add(pointBefore(step, path, () => pages) ?? '');
        told.add(pointAfter(step, path) ?? '');
      }
    }
    expect(crashPoints.filter((point) => !told.has(point))).toEqual([]);
  });
});
