// Checks rules that no linter covers: import layers, banned calls and leftovers. The other tests in this folder verify
// that each check rejects bad input.
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { bannedCalls } from './banned-calls.ts';
import { dependencyFaults } from './dependencies.ts';
import { importCycles, layerViolations, readLayers } from './layers.ts';
import { readSources, readText, repositoryPaths } from '../../kit/project/project.ts';
import { sourceFile } from '../../kit/project/source-text.ts';
import { sentenceSearches } from './sentences.ts';
import { bannedWordsIn, lockfileHosts } from './words.ts';

const manifest = z.object({
  dependencies: z.record(z.string(), z.string()),
  devDependencies: z.record(z.string(), z.string()),
});

describe('the repository is tidy', () => {
  const sources = readSources();
  const views = repositoryPaths().filter((path) => path.endsWith('.tsx'));
  const all = [...sources, ...views.map((path) => sourceFile(path, readText(path)))];
  const architecture = readText('docs/ARCHITECTURE.md');
  const reasons = readText('docs/architecture/dependencies.md');
  const layers = readLayers(architecture);

  it('reads the sources', () => {
    expect(sources.map((file) => file.path)).toContain('src/base/assert.ts');
  });

  it('imports lower layers only', () => {
    expect(layerViolations(all, layers)).toEqual([]);
    expect(layerViolations(sources, readLayers(architecture, 'test/kit'))).toEqual([]);
  });

  it('has no cycle of imports in src', () => {
    expect(importCycles(all.filter(({ path }) => path.startsWith('src/')))).toEqual([]);
  });

  it('decides nothing by its own sentences', () => {
    expect(sentenceSearches(all)).toEqual([]);
  });

  it('uses the clock, randomness, process and console only in designated modules', () => {
    expect(bannedCalls(sources, layers)).toEqual([]);
  });

  it('contains no leftovers and no machine-specific paths or hosts', () => {
    expect(repositoryPaths().flatMap((path) => bannedWordsIn(path, readText(path)))).toEqual([]);
    const lockfiles = repositoryPaths().filter((path) => path.endsWith('package-lock.json'));
    expect(lockfiles).toContain('package-lock.json');
    expect(lockfiles.flatMap((path) => lockfileHosts(readText(path)))).toEqual([]);
  });

  it('pins, uses and explains each dependency', () => {
    expect(dependencyFaults(all, manifest.parse(JSON.parse(readText('package.json'))), reasons)).toEqual([]);
  });
});
