import { expect, it } from 'vitest';
import { changedTests } from '../../../kit/project/changed-tests.ts';
import { sourceFile } from '../../../kit/project/source-text.ts';

const files = [
  sourceFile('src/raft/log.ts', ''),
  sourceFile('src/raft/core.ts', "import { log } from './log.ts';"),
  sourceFile('test/raft/log.test.ts', "import { log } from '../../src/raft/log.ts';"),
  sourceFile('test/raft/core.test.ts', "import { core } from '../../src/raft/core.ts';"),
  sourceFile('test/raft/harness.ts', "import { log } from '../../src/raft/log.ts';"),
  sourceFile('test/raft/life.test.ts', "import { run } from './harness.ts';"),
  sourceFile('test/kit/raft/glass.ts', "import { core } from '../../../src/raft/core.ts';"),
  sourceFile('test/raft/glass.test.ts', "import { glass } from '../kit/raft/glass.ts';"),
];

it.each([
  ['a source', ['src/raft/log.ts'], ['test/raft/log.test.ts', 'test/raft/life.test.ts']],
  ['a test', ['test/raft/core.test.ts'], ['test/raft/core.test.ts']],
  ['shared test code', ['test/raft/harness.ts'], ['test/raft/life.test.ts']],
  ['a source that the kit imports', ['src/raft/core.ts'], ['test/raft/core.test.ts', 'test/raft/glass.test.ts']],
  ['the kit', ['test/kit/raft/glass.ts'], ['test/raft/glass.test.ts']],
  ['a page', ['docs/HACKING.md'], []],
  ['a test that was deleted', ['test/raft/old.test.ts'], []],
])('a change of %s touches the tests that import it', (_, changed, tests) => {
  expect(changedTests(files, new Set(changed))).toEqual(tests);
});
