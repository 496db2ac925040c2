// Does what the pages for developers say, and compares what the commands print. It runs what is in dist/.
import { expect, it } from 'vitest';
import { readText } from '../kit/project/project.ts';
import { blocksOf } from './page-blocks.ts';
import { Reader } from './reader.ts';
import { followPages } from './follow-pages.ts';

const pages = [
  'docs/register.md',
  'docs/find-and-call.md',
  'docs/grpc.md',
  'docs/routes.md',
  'docs/gateway.md',
  'docs/settings.md',
  'docs/locks.md',
  'docs/testing.md',
];

followPages(pages, {
  'npm install "$(npm pack': 'test/scripts/package.test.ts does so',
  'docker run --env-file': 'needs Docker; test/cli/config-files.test.ts has its client read such a file',
  'node dist/cli/launcher.cjs': 'every command here runs in this form',
  'cd examples/python': 'installs packages; test/examples/python.test.ts runs the example',
});

it('the TypeScript of the pages compiles', async () => {
  const programs = pages.flatMap((path) => blocksOf(readText(path)).filter(({ language }) => language === 'ts'));
  const reader = await Reader.of('');
  try {
    expect(reader.compile(programs.map(({ text }) => text))).toBe('');
  } finally {
    await reader.leave();
  }
});
