import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadMutants } from '../../simulator/mutation/mutants.ts';
import { RepositoryCopy, repositoryRoot } from '../../simulator/mutation/repository-copy.ts';

/** Files that the image build needs in addition to the repository copy. */
const besides = ['Dockerfile', '.dockerignore', '.npmrc', 'package-lock.json', 'LICENSE', 'CHANGELOG.md', 'README.md'];

/** How to detect a mutant. */
export interface MutantScenario {
  /** The faults that expose the mutant. */
  readonly faults: readonly string[];
  /** The checkers that must report it. A slow recovery alone does not count as detection. */
  readonly checkers: readonly string[];
}

/** The mutants that are quickest to detect with real members. */
export const mutantScenarios: Readonly<Record<string, MutantScenario>> = {
  'acknowledge-before-sync': {
    faults: ['power-all'],
    checkers: ['acknowledged', 'values', 'state-hash', 'reads', 'watches', 'linearizability', 'holdings', 'log'],
  },
  'follower-reads-its-own-state': {
    faults: ['slow-disk', 'pause-one', 'loss'],
    checkers: ['reads', 'linearizability'],
  },
  'resume-off-by-one': { faults: ['kill-one', 'rolling-restart'], checkers: ['watches'] },
};

/** Copies the repository and applies one of the simulator's mutants, for an image build. */
export function mutantSource(name: string): RepositoryCopy {
  const bug = loadMutants().find((one) => one.name === name);
  if (bug === undefined) throw new Error(`there is no planted fault ${name} in test/kit/simulator/mutants`);
  const copy = new RepositoryCopy();
  copy.apply(name, bug.diff);
  for (const file of besides) copyFileSync(join(repositoryRoot, file), join(copy.directory, file));
  return copy;
}
