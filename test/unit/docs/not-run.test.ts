// The one list of commands in the README and docs/ that no test runs to their end.
import { expect, it } from 'vitest';
import { readText, repositoryPaths } from '../../kit/project/project.ts';
import { blocksOf } from '../../kit/support/docs/page-blocks.ts';

const release = 'needs tools for arm64; release-pages.test.ts makes the files for x64 with the same functions';
const minutes = 'takes minutes; .ci/run runs it with other options';

/** By page: how a command begins, and why it is left out. */
const commands: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'README.md': { 'npm run chaos': minutes },
  'docs/releases.md': { 'npm version': 'changes the repository', 'npm run release': release },
  'docs/CHAOS.md': { 'npm run chaos': minutes },
  'docs/SIMULATION.md': { 'npm run simulate': minutes },
};

/** Pages for contributors, whose commands take minutes. */
const pages: Readonly<Record<string, string>> = {
  'docs/FUZZING.md': 'test/e2e/fuzz sends fewer requests of the same kinds',
  'docs/PERFORMANCE.md': 'benchmarks need a quiet machine',
};

it('each command that is left out is still on its page', () => {
  const gone = Object.entries(commands).flatMap(([page, reasons]) =>
    Object.keys(reasons).filter((command) => !readText(page).includes(command)),
  );
  expect(gone).toEqual([]);
});

it('a test of pages names each other page that has commands', () => {
  const paths = repositoryPaths();
  const tests = paths.filter((path) => /^test\/docs\/.*pages\.test\.ts$/.test(path)).map(readText);
  const unnamed = paths
    // operating-pages.test.ts checks the same for its folder.
    .filter((path) => /^(?:README|docs\/(?!operating\/).+)\.md$/.test(path))
    .filter((path) => blocksOf(readText(path)).some(({ language }) => ['', 'sh'].includes(language)))
    .filter((path) => !tests.some((test) => test.includes(`'${path}'`)));
  expect(new Set(unnamed)).toEqual(new Set(Object.keys(pages)));
});
