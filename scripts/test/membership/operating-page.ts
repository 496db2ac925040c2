/** The code blocks of one section of a page, line by line. */
export function commandsOf(page: string, heading: string): string[] {
  const start = page.indexOf(`\n${heading}\n`);
  if (start < 0) throw new Error(`the page has no section "${heading}"`);
  const level = heading.slice(0, heading.indexOf(' ') + 1);
  const next = page.indexOf(`\n${level}`, start + 1);
  return blocksOf(page.slice(start, next < 0 ? undefined : next)).flat();
}

function blocksOf(text: string): string[][] {
  return [...text.matchAll(/^```\w*\n([^]*?)^```$/gm)].map(([, code = '']) =>
    code.split('\n').filter((line) => line !== ''),
  );
}
