import { must } from '../../../../src/base/assert.ts';
import { readText } from '../../project/project.ts';

/** One code block of a page. */
export interface Block {
  /** The code fence's language, or '' for commands. */
  readonly language: string;
  readonly text: string;
  /** The last file name in the sentence before the block. */
  readonly file: string | undefined;
}

/** A command, and what the page shows of its output. */
export interface Step {
  readonly command: string;
  /** Undefined: the page shows none. `...` stands for any lines, `^C` for Ctrl-C at that moment. */
  readonly output: readonly string[] | undefined;
}

export function blocksOf(page: string): Block[] {
  return [...page.matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(({ 1: language = '', 2: text = '', index }) => {
    const [, file] = /`([\w-]+\.\w+)`[^`\n]*:\n\n$/.exec(page.slice(0, index)) ?? [];
    return { language, text, file };
  });
}

/** Returns the page's first block that begins with `start`. */
export function blockStarting(path: string, start: string): string {
  const found = blocksOf(readText(path)).find(({ text }) => text.startsWith(start));
  return must(found, `a block \`${start}\` in ${path}`).text;
}

/** The lines of a block without output, such as one that `blockStarting` finds. */
export function commandsOf(text: string): string[] {
  return stepsOf(text).map(({ command }) => command);
}

/** Returns the commands in prose and tables. */
export function inlineCommandsOf(page: string): string[] {
  const prose = page.replace(/^```.*?^```$/gms, '');
  return [...prose.matchAll(/`((?:npx|npm|node|docker|grpcurl) [^`]+)`/g)].map(([, command = '']) => command);
}

/** In a block with output, commands follow `$ `. Otherwise every line is a command. */
export function stepsOf(text: string): Step[] {
  const lines = text.replaceAll('\\\n', '').trimEnd().split('\n');
  if (!text.startsWith('$ ')) return lines.map((command) => ({ command, output: undefined }));
  const steps: { command: string; output: string[] }[] = [];
  for (const line of lines) {
    if (line.startsWith('$ ')) steps.push({ command: line.slice(2), output: [] });
    else steps.at(-1)?.output.push(line);
  }
  return steps;
}
