import { expect, it } from 'vitest';
import { readText } from '../../kit/project/project.ts';
import { blocksOf, inlineCommandsOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { Reader } from '../../kit/support/docs/reader.ts';

/** Maps the prefix of each skipped block or command to the reason for skipping it. */
export type NotRun = Readonly<Record<string, string>>;

/** The first step for pages whose prose tells the reader to start a member. */
const dev = { command: 'rollcall dev', output: ['clients (gRPC)   127.0.0.1:7400', '...'] };

function isLeftOut(text: string, notRun: NotRun): boolean {
  return Object.keys(notRun).some((start) => text.startsWith(start));
}

/**
 * Does what a page says, on members of its own, and compares what they show.
 *
 * @param program Default: what is in dist/.
 */
export async function expectPageWorks(path: string, notRun: NotRun, program?: string): Promise<void> {
  const page = readText(path);
  const reader = await Reader.of(page, program);
  try {
    if (page.includes('start a member with `rollcall dev`')) await reader.type(dev);
    for (const { language, text, file } of blocksOf(page)) {
      if (language === 'mermaid' || isLeftOut(text, notRun)) continue;
      if (language === 'ts') await reader.run(text);
      else if (file !== undefined) reader.write(file, text);
      else for (const step of stepsOf(text)) await reader.type(step);
    }
  } finally {
    await reader.leave();
  }
}

/** Adds the tests of these pages. */
export function followPages(pages: readonly string[], notRun: NotRun): void {
  it.concurrent.each(pages)('%s works as written', (path) => expectPageWorks(path, notRun));

  it('has a reason for every skipped command', () => {
    const texts = pages.map(readText);
    const blocks = texts.flatMap(blocksOf).map(({ text }) => text);
    const commands = texts.flatMap(inlineCommandsOf);
    expect(commands.filter((command) => !isLeftOut(command, notRun))).toEqual([]);
    expect(
      Object.keys(notRun).filter((start) => ![...blocks, ...commands].some((text) => text.startsWith(start))),
    ).toEqual([]);
  });
}
