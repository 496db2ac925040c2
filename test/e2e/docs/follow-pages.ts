import { expect, it } from 'vitest';
import { readText } from '../../kit/project/project.ts';
import { blocksOf, inlineCommandsOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { Reader } from '../../kit/support/docs/reader.ts';

/** What is not run as it stands: how a block or a command begins, and why. */
export type NotRun = Readonly<Record<string, string>>;

/** Where a page begins with a member that its text tells to start. */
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
      if (isLeftOut(text, notRun)) continue;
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
  it.concurrent.each(pages)('%s works as it stands', (path) => expectPageWorks(path, notRun));

  it('leaves out only what it gives a reason for', () => {
    const texts = pages.map(readText);
    const blocks = texts.flatMap(blocksOf).map(({ text }) => text);
    const commands = texts.flatMap(inlineCommandsOf);
    expect(commands.filter((command) => !isLeftOut(command, notRun))).toEqual([]);
    expect(
      Object.keys(notRun).filter((start) => ![...blocks, ...commands].some((text) => text.startsWith(start))),
    ).toEqual([]);
  });
}
