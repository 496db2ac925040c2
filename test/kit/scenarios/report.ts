import type { Result } from './run-scenario.ts';
import type { Verdict } from './world.ts';

function cell({ error, verdicts }: Result, caller: string): string {
  const verdict = verdicts[caller];
  if (verdict === undefined) return '-';
  if (verdict.failure !== undefined) return 'FAIL';
  if (error !== undefined) return 'ERROR';
  const limits = Object.values(verdict.limits);
  if (limits.includes(null)) return 'limit?';
  return limits.length > 0 ? 'limit' : 'ok';
}

export function resultTable(results: readonly Result[], callers: readonly string[]): string {
  const rows = results.map((result) => [result.scenario, ...callers.map((name) => cell(result, name))]);
  return aligned(['scenario', ...callers], rows);
}

/** The results of the steps `measure` and `busiest`, if any ran. */
export function figureTables(results: readonly Result[]): string[] {
  const losses = figureTable('% of calls lost', results, ({ limits, lostPercent }) =>
    Object.entries(lostPercent).map(([name, percent]) => [name, `${percent}${name in limits ? ' (limit)' : ''}`]),
  );
  const shares = figureTable('% of calls at the busiest', results, ({ busiestPercent }) =>
    Object.entries(busiestPercent).map(([name, percent]) => [name, percent.toFixed(1)]),
  );
  return [losses, shares].filter((table) => table !== undefined);
}

function figureTable(
  title: string,
  results: readonly Result[],
  cellsOf: (verdict: Verdict) => [row: string, text: string][],
): string | undefined {
  const rows = new Map<string, Record<string, string>>();
  for (const [caller, verdict] of results.flatMap(({ verdicts }) => Object.entries(verdicts))) {
    for (const [row, text] of cellsOf(verdict)) rows.set(row, { ...rows.get(row), [caller]: text });
  }
  if (rows.size === 0) return undefined;
  const callers = [...new Set([...rows.values()].flatMap((row) => Object.keys(row)))];
  const body = [...rows].map(([feature, row]) => [feature, ...callers.map((name) => row[name] ?? '-')]);
  return aligned([title, ...callers], body);
}

function aligned(head: readonly string[], body: readonly (readonly string[])[]): string {
  const rows = [head, ...body];
  const widths = head.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  return rows
    .map((row) =>
      row
        .map((text, column) => text.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/** The failures of a scenario, and its known limits that did not show. */
export function findings({ directory, error, verdicts }: Result): string[] {
  const lines = Object.entries(verdicts).flatMap(([caller, { failure, limits }]) => {
    if (failure !== undefined) return [`${caller}: ${failure}`];
    const passed = Object.keys(limits).filter((feature) => limits[feature] === null && error === undefined);
    return passed.map((feature) => `${caller}: passed despite its known limit "${feature}"`);
  });
  return [...lines, error, directory && `logs: ${directory}`].filter((line) => line !== undefined);
}
