import { describe, expect, it } from 'vitest';
import { SlowDisk } from '../../../src/core/replica/consensus/slow-disk.ts';

const behind = { leads: true, durableIndex: 4, commit: 5 };
const level = { leads: true, durableIndex: 5, commit: 5 };

describe('SlowDisk', () => {
  it('reports only after the disk has lagged for the whole period', () => {
    const slow = new SlowDisk(3, 10);
    const readings = [level, behind, behind, level, behind, behind];
    expect(readings.map((reading) => slow.tick(reading))).not.toContain(true);
    expect(slow.tick(behind)).toBe(true);
  });

  it('ignores a disk that lags by less than a tick under sustained writes', () => {
    const slow = new SlowDisk(3, 10);
    for (let commit = 10; commit < 1_000; commit += 10) {
      expect(slow.tick({ leads: true, durableIndex: commit - 10, commit })).toBe(false);
    }
  });

  it('ignores followers', () => {
    const slow = new SlowDisk(2, 10);
    for (let i = 0; i < 5; i++) expect(slow.tick({ ...behind, leads: false })).toBe(false);
  });

  it('has a cooldown after a report', () => {
    const slow = new SlowDisk(2, 6);
    slow.tick(level);
    const said = Array.from({ length: 12 }, () => slow.tick(behind));
    expect(said.map((isSaid, tick) => (isSaid ? tick : -1)).filter((tick) => tick >= 0)).toEqual([1, 7]);
  });
});
