import { structuredPatch } from 'diff';

/**
 * Each line begins with '-', '+' or a space; '…' stands for equal lines between changes.
 * Returns undefined if the comparison takes longer than `msMax`.
 */
export function changedLines(before: string, after: string, msMax: number): string[] | undefined {
  const patch = structuredPatch('', '', before, after, '', '', { context: 3, timeout: msMax });
  const lines = patch?.hunks.flatMap((hunk, i) => (i === 0 ? hunk.lines : ['…', ...hunk.lines]));
  // Omits "\ No newline at end of file": most values have none.
  return lines?.filter((line) => !line.startsWith('\\'));
}
