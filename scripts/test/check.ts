// `npm run check`: what to run before each commit. `--all` runs every unit test.
import { spawnSync } from 'node:child_process';
import { changedTests } from '../../test/kit/project/changed-tests.ts';
import { readSources, root } from '../../test/kit/project/project.ts';
import { readOptions } from '../command-line.ts';
import { runGroups, sourceStages, testStage } from './stages.ts';

const { values } = readOptions({ options: { all: { type: 'boolean', default: false } } });

function git(...args: readonly string[]): string[] {
  const { stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return stdout.split('\n').filter((line) => line !== '');
}

/** Returns the paths with uncommitted changes or, in a clean tree, those changed by the last commit. */
function changedPaths(): string[] {
  const changed = [...git('diff', '--name-only', 'HEAD'), ...git('ls-files', '--others', '--exclude-standard')];
  return changed.length > 0 ? changed : git('diff', '--name-only', 'HEAD~1', 'HEAD');
}

/** This test reads the whole repository, so any change can affect it. */
const tidy = 'test/unit/tidy/tidy.test.ts';
/** Some files are imported by nearly all tests, and running them all would take minutes. */
const testsMax = 60;
const isInProcess = (path: string): boolean => /^test\/(?:unit|integration)\//.test(path);
const touched = values.all ? [] : changedTests(readSources(), new Set(changedPaths())).filter(isInProcess);
const tests = values.all ? [] : [tidy, ...touched.slice(0, testsMax)];
const projects = values.all ? ['--project', 'unit'] : ['--project', 'unit', '--project', 'integration'];
const name = touched.length > testsMax ? `${testsMax} of ${touched.length} test files` : 'tests';
await runGroups(sourceStages, [testStage(name, ...projects, '--reporter', 'dot', ...tests)]);
