import type { RunResult } from '../run/types.ts';
import type { Summary } from './summary.ts';

const columnsMax = 100;
/** Chart symbols, from zero to the run's maximum. */
const heights = ' .:-=+*#%@';

/** Renders a run as a text chart of throughput, with the faults below it. */
export function timeline({ slices, faults, durationMs }: RunResult): string {
  const columnMs = Math.max(100, Math.ceil(durationMs / columnsMax / 100) * 100);
  const columns = Array.from({ length: Math.ceil(durationMs / columnMs) }, (_, at) =>
    slices.filter(({ atMs }) => Math.floor(atMs / columnMs) === at).reduce((sum, { ok }) => sum + ok, 0),
  );
  const most = Math.max(1, ...columns);
  const row = columns.map((ok) => heights[ok === 0 ? 0 : Math.ceil((ok / most) * (heights.length - 1))]).join('');
  const spans = faults.map(({ name, beginMs, healMs }) => {
    const from = Math.floor(beginMs / columnMs);
    const length = Math.max(1, Math.ceil(healMs / columnMs) - from);
    return `${' '.repeat(from)}${'^'.repeat(length)} ${name}`;
  });
  const scale = `one column ${columnMs} ms, @ is ${Math.round((most * 1_000) / columnMs)} operations/s`;
  return [`  |${row}| ${scale}`, ...spans.map((span) => `   ${span}`)].join('\n');
}

/** Renders the timeline and the findings. */
export function story(result: RunResult): string {
  const { voidBecause, violations } = result;
  return [
    timeline(result),
    ...(voidBecause === '' ? [] : [`  VOID: ${voidBecause}`]),
    ...violations.map(({ checker, text }) => `  VIOLATION of ${checker}: ${text}`),
  ].join('\n');
}

/** Renders all runs as plain text. */
export function textReport(summary: Summary, results: readonly RunResult[], command: string): string {
  const runs = results.map((result) => {
    const { plan, place, faults } = result;
    const done = faults.map(({ name, text, evidence }) => `  ${name}: ${text}; ${evidence === '' ? 'VOID' : evidence}`);
    return [`run ${plan.seed}: ${plan.members} members, ${place}`, ...done, story(result)].join('\n');
  });
  return `${[command, verdictLine(summary), table(summary), ...runs].join('\n\n')}\n`;
}

/** The figures of all runs as Markdown. */
export function table({ kinds }: Summary): string {
  const rows = kinds.map(({ name, count, unavailableMs, recoveryMs }) => {
    const cells = [name, count, unavailableMs.p50, unavailableMs.p99, recoveryMs.p50, recoveryMs.p99];
    return `| ${cells.join(' | ')} |`;
  });
  return [
    '| fault | times | no write acknowledged, ms: p50 | p99 | well again after the heal, ms: p50 | p99 |',
    '|---|---|---|---|---|---|',
    ...rows,
  ].join('\n');
}

/** Renders the one-line summary. */
export function verdictLine(summary: Summary): string {
  const { runs, voidRuns, violations, undecided, operations, grown, startMs, isGood } = summary;
  const parts = [
    `${runs} runs`,
    `${violations} violations`,
    `${voidRuns} void`,
    `${operations} operations in those that count`,
    `a member grew by ${Math.ceil(grown.bytes / 2 ** 20)} MiB and ${grown.handles} handles at most`,
    `members start in ${startMs.p50} ms (p50) and ${startMs.p99} ms (p99)`,
  ];
  if (undecided > 0) parts.push(`no order decided in ${undecided}`);
  if (!isGood && violations === 0) {
    const hint = 'No promise was broken, but too few runs count: see VOID above; on a slow or busy machine try';
    return `NOT GOOD: ${parts.join(', ')}\n${hint} --rate 100`;
  }
  return `${isGood ? 'GOOD' : 'NOT GOOD'}: ${parts.join(', ')}`;
}
