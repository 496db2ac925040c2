import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { Scratch } from '../../../kit/fixtures/scratch.ts';
import { mutantNames, mutantText, applyMutant } from '../../../kit/simulator/explore/mutant-hunt.ts';

// Detecting them takes minutes (`scripts/test/explore.ts --mutants all`). These tests check only that they apply.
describe('mutants of the Raft core', () => {
  let directory = '';

  beforeEach(() => {
    directory = new Scratch().path;
    cpSync(join(import.meta.dirname, '../../../../src/core/raft'), join(directory, 'src/core/raft'), {
      recursive: true,
    });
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
