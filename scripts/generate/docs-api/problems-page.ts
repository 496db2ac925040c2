import { kindGroups } from '../../../src/domain/problems/kinds.ts';

const head = `# Kinds of problems

<!-- Generated from src/domain/problems/kinds.ts by \`npm run docs:api\`. -->

These are the kinds in [the list of problems](../operating/problems.md). A problem appears once its condition has held for the time under "after". The severity is the usual one.
`;

export function problemsPage(): string {
  const linked = (text: string): string => text.replace(/docs\/(\w+\/([\w-]+\.md))/g, '[$2](../$1)');
  const chapters = Object.entries(kindGroups).map(([title, kinds]) => {
    const rows = Object.entries(kinds).map(([kind, { next, seconds, severity, when }]) => {
      const after = seconds === 0 ? '' : seconds < 120 ? `${seconds} s` : `${seconds / 60} min`;
      return `| \`${kind}\` | ${severity} | ${when} | ${after} | ${linked(next)} |\n`;
    });
    return `## ${title}\n\n| kind | severity | condition | after | remedy |\n|---|---|---|---|---|\n${rows.join('')}`;
  });
  return [head, ...chapters].join('\n');
}
