import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from './repository-copy.ts';
import { applyDiff, parseDiff } from './unified-diff.ts';
import type { UnifiedDiff } from './unified-diff.ts';

/** A deliberate bug that tests whether the simulator detects it. */
export interface Mutant {
  /** NAME in test/kit/simulator/mutants/NAME.patch. */
  readonly name: string;
  readonly title: string;
  /** The guarantee that it violates. */
  readonly breaks: string;
  /** The symptom that a checker can detect. */
  readonly seenBy: string;
  /** The profile that finds it; undefined: the default one. */
  readonly profile: string | undefined;
  readonly diff: UnifiedDiff;
}

/** A mutant that must always be detected quickly. Otherwise the simulator itself is broken. */
export const canaryName = 'canary';

/** A mutant is a small mistake, not a redesign. */
export const changedLinesMax = 14;

export const mutantsDirectory = join(repositoryRoot, 'test/kit/simulator/mutants');

/** Loads all mutants by name. Throws an Error that names the file if one has no header or is not a diff of src/. */
export function loadMutants(directory = mutantsDirectory): Mutant[] {
  return readdirSync(directory)
    .filter((file) => file.endsWith('.patch'))
    .sort()
    .map((file) => parseMutant(file.slice(0, -'.patch'.length), readFileSync(join(directory, file), 'utf8')));
}

export function parseMutant(name: string, text: string): Mutant {
  const diff = parseDiff(name, text);
  for (const { path } of diff.files) {
    if (!/^(?:src|test\/kit\/fakes)\/[\w./-]+\.ts$/.test(path))
      throw new Error(`${name}: ${path} is no source of src/ and no fake`);
  }
  const lines = Math.max(diff.linesRemoved, diff.linesAdded);
  if (lines > changedLinesMax) throw new Error(`${name}: ${lines} changed lines, at most ${changedLinesMax}`);
  const part = (label: string): string => {
    const found = new RegExp(`(?:^|\\n)${label}: ([^]+?)(?=\\n[A-Z][a-z ]+: |$)`).exec(diff.head)?.[1];
    if (found === undefined) throw new Error(`${name}: its head has no line "${label}: ..."`);
    return found.replaceAll(/\s+/g, ' ').trim();
  };
  const profile = /^Profile: (\S+)$/m.exec(diff.head)?.[1];
  return { name, profile, title: part('Title'), breaks: part('Breaks'), seenBy: part('Seen by'), diff };
}

/** The mutated sources, by path. Throws if the patch does not apply in `root`. */
export function mutatedSources(bug: Mutant, root = repositoryRoot): Map<string, string> {
  return applyDiff(bug.name, bug.diff, (path) => {
    const file = join(root, path);
    return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
  });
}
