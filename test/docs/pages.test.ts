// Does what the pages for users say, on members of its own, and compares what they show. It runs what is in dist/.
import { expect, it } from 'vitest';
import { readText } from '../kit/project/project.ts';
import { blocksOf, inlineCommandsOf, stepsOf } from './page-blocks.ts';
import { Reader } from './reader.ts';

/** What is not run as it stands: how a block or a command begins, and why. */
const notRun: Readonly<Record<string, string>> = {
  '#!/bin/sh': 'recipes.test.ts runs it',
  'npx rollcall watch hello -- ./reload.sh': 'the same',
  'npm ci': 'installs packages; test/scripts/show.test.ts runs `npm start`, and `npm test` runs this',
  'npm install "$(npm pack': 'test/scripts/package.test.ts does so',
  'npm start': 'test/scripts/show.test.ts runs it',
  '  9.60 s  5/7': 'it is what `npm start` has printed',
  'npm run chaos': 'takes ten minutes; CI runs it',
  'docker run --env-file': 'needs Docker; test/cli/config-files.test.ts has its client read such a file',
  'docker compose': 'needs Docker; CI runs such containers',
  '[Service]': 'needs systemd as the first process',
  'node dist/cli/launcher.cjs': 'every command here runs in this form',
  'npx rollcall check member.yaml': "the file is the reader's own; docs/register.md checks one",
  'cd examples/python': 'installs packages; test/examples/python.test.ts runs the example',
};
const pages = [
  'README.md',
  'docs/register.md',
  'docs/find-and-call.md',
  'docs/grpc.md',
  'docs/routes.md',
  'docs/gateway.md',
  'docs/configuration.md',
  'docs/locks.md',
  'docs/testing.md',
  'docs/operating/cluster.md',
  'docs/operating/tls.md',
  'docs/operating/access.md',
  'docs/operating/draining.md',
];

/** Where a page begins with a member that its text tells to start. */
const dev = { command: 'npx rollcall dev', output: ['clients (gRPC)   127.0.0.1:7400', '...'] };

function reasonNotToRun(text: string): string | undefined {
  return Object.entries(notRun).find(([start]) => text.startsWith(start))?.[1];
}

async function expectPageWorks(path: string): Promise<void> {
  const page = readText(path);
  const reader = await Reader.of(page);
  try {
    if (page.includes('start a member with `npx rollcall dev`')) await reader.type(dev);
    for (const { language, text, file } of blocksOf(page)) {
      if (reasonNotToRun(text) !== undefined) continue;
      if (language === 'ts') await reader.run(text);
      else if (file !== undefined) reader.write(file, text);
      else for (const step of stepsOf(text)) await reader.type(step);
    }
  } finally {
    await reader.leave();
  }
}

it.concurrent.each(pages)('%s works as it stands', (path) => expectPageWorks(path));

it('the TypeScript of the pages compiles', async () => {
  const programs = pages.flatMap((path) => blocksOf(readText(path)).filter(({ language }) => language === 'ts'));
  const reader = await Reader.of('');
  try {
    expect(reader.compile(programs.map(({ text }) => text))).toBe('');
  } finally {
    await reader.leave();
  }
});

it('leaves out only what it gives a reason for', () => {
  const texts = pages.map(readText);
  const blocks = texts.flatMap(blocksOf).map(({ text }) => text);
  const commands = texts.flatMap(inlineCommandsOf);
  expect(commands.filter((command) => command !== dev.command && reasonNotToRun(command) === undefined)).toEqual([]);
  expect(
    Object.keys(notRun).filter((start) => ![...blocks, ...commands].some((text) => text.startsWith(start))),
  ).toEqual([]);
});
