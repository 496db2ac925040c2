import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The anchor that GitHub gives a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\w\s-]/g, '')
    .replaceAll(' ', '-');
}

export function code(text: string): string {
  return text === '' ? '' : `\`${text}\``;
}

export function codeBlock(text: string, language = ''): string {
  return `\`\`\`${language}\n${text}\n\`\`\``;
}

/** Turns a comment or help text into Markdown for a page in docs/reference. Paths of manual pages become links. */
export function prose(text: string): string {
  const outsideCode = (part: string): string =>
    part
      .split(/((?<![\w-])--[a-z][a-z-]*|\bhttps?:\/\/[^\s"]*[^\s".,;)]|\$\{\w+\}|\bROLLCALL_[\w=]+)/)
      .map((each, i) => (i % 2 === 1 ? code(each) : each.replaceAll(/[*<~$]/g, '\\$&')))
      .join('')
      .replaceAll(/\bdocs\/([\w/-]+\.md)/g, (_, path: string) => `[${titleOf(path)}](../${path})`);
  return text
    .split(/(`[^`]*`)/)
    .map((part, i) => (i % 2 === 1 ? part : outsideCode(part)))
    .join('');
}

function titleOf(path: string): string {
  return /^# (.+)/.exec(readFileSync(join(import.meta.dirname, '../../../docs', path), 'utf8'))?.[1] ?? path;
}

/** Leaves out empty columns. Without rows, the result is empty. */
export function table(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const used = [...headings.keys()].filter((i) => rows.some((row) => row[i] !== ''));
  const line = (cells: readonly string[]): string =>
    `| ${used.map((i) => cells[i]?.replaceAll('|', '\\|').replaceAll(/\s*\n\s*/g, ' ')).join(' | ')} |`;
  return [line(headings), `|${'---|'.repeat(used.length)}`, ...rows.map(line)].join('\n');
}

/** Joins the blocks that are not empty. Throws if two headings have one anchor, since a link would miss the second. */
export function page(blocks: readonly string[]): string {
  const anchors = blocks.flatMap((block) => /^#+ (.+)$/.exec(block)?.[1] ?? []).map(anchorOf);
  const repeated = anchors.filter((anchor, i) => anchors.indexOf(anchor) < i);
  if (repeated.length > 0) throw new Error(`several headings have the anchor ${repeated.join(', ')}; rename one`);
  return `${blocks.filter((block) => block !== '').join('\n\n')}\n`;
}
