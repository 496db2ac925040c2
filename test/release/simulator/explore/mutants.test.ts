import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { mutantNames, mutantText, applyMutant } from '../../../kit/simulator/explore/mutant-hunt.ts';

// Detecting them takes minutes (`scripts/test/explore.ts --mutants all`). These tests check only that they apply.
describe('mutants of the Raft core', () => {
  let directory = '';

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'rollcall-plant-'));
    cpSync(join(import.meta.dirname, '../../../../src/core/raft'), join(directory, 'src/core/raft'), {
      recursive: true,
    });
  });

  afterEach(() => {
    rmSync(directory, { recursive: true, force: true });
  });

  it('number at least ten', () => {
    expect(mutantNames().length).toBeGreaterThanOrEqual(10);
  });

  it.each(mutantNames())('%s has a description and applies', (name) => {
    expect(mutantText(name)).toMatch(/^[A-Z].*\.\n/s);
    expect(() => applyMutant(name, directory)).not.toThrow();
    // A second application fails, which shows that the first changed something.
    expect(() => applyMutant(name, directory)).toThrow('does not apply');
  });
});
