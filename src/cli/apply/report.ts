import { structuredPatch } from 'diff';
import { counted } from '../../base/text/quantities.ts';
import { objectText } from '../../domain/applied.ts';
import { printableLine } from '../config/config-text.ts';
import type { Output } from '../output/output.ts';
import { isChange, type Outcome, outcomes, type Step } from './steps.ts';

export interface Report {
  readonly steps: readonly Step[];
  readonly source: string | undefined;
  readonly isDiff: boolean;
  /** Changes that were not made, because an earlier one has failed. */
  readonly pending: number;
  readonly unpruned: number;
}

const signs: Readonly<Record<Outcome, string>> = {
  created: '+',
  changed: '~',
  removed: '-',
  unchanged: ' ',
  blocked: '!',
  kept: '?',
};
/** Long values with little in common would take minutes. */
const editsMax = 1_000;

export async function printReport(output: Output, report: Report): Promise<void> {
  const { isDiff, pending, source = null, steps, unpruned } = report;
  const count = (wanted: Outcome): number => steps.filter(({ outcome }) => outcome === wanted).length;
  for (const { outcome, warnings = [] } of steps)
    for (const line of outcome === 'blocked' ? [] : warnings) output.message(line);
  const listed = steps.filter(({ outcome }) => outcome !== 'unchanged');
  const linesOf = (step: Step): string[] => (isDiff && step.outcome !== 'kept' ? changedLines(step) : []);
  if (output.format === 'json') {
    const objects = listed.map((step) => {
      const { kind, name, namespace, note, outcome, place } = step;
      return { kind, namespace, name, outcome, note, file: place?.file ?? null, lines: linesOf(step) };
    });
    const unchanged = count('unchanged');
    return output.json('rollcall.apply-changes.v1', { diff: isDiff, source, objects, unchanged, pending, unpruned });
  }
  await output.lines(
    listed
      .flatMap((step) => {
        const start = isDiff ? signs[step.outcome] : `${step.outcome.padEnd('created'.length)} `;
        const title = `${start} ${objectText(step)}${step.note === '' ? '' : `: ${output.advice(step.note)}`}`;
        return [title, ...linesOf(step).map((line) => `    ${line}`)];
      })
      .map(printableLine),
  );
  const counts = outcomes
    .filter((outcome) => count(outcome) > 0 || (outcome !== 'blocked' && outcome !== 'kept'))
    .map((outcome) => `${count(outcome)} ${isDiff && isChange({ outcome }) ? 'would be ' : ''}${outcome}`);
  output.message([...counts, ...(pending > 0 ? [`${pending} not applied`] : [])].join(', '));
  if (unpruned > 0) output.message(`note: the files no longer have ${counted(unpruned, 'object')}; see --prune`);
}

/** The lines that differ, each after its sign, with a little context. */
function changedLines({ isPartial, present, wanted }: Step): string[] {
  const [before, after] = [present?.text(), wanted?.text()];
  if (before === after) return isPartial ? [] : ['~ (a secret value differs)'];
  const patch =
    before === undefined || after === undefined
      ? undefined
      : structuredPatch('', '', `${before}\n`, `${after}\n`, '', '', { context: 3, maxEditLength: editsMax });
  const whole = (sign: string, text: string | undefined): string[] =>
    text?.split('\n').map((line) => sign + line) ?? [];
  const lines = patch?.hunks.flatMap((hunk, i) => (i === 0 ? hunk.lines : [' ...', ...hunk.lines]));
  return (lines ?? [...whole('-', before), ...whole('+', after)]).map((line) => `${line[0]} ${line.slice(1)}`);
}
