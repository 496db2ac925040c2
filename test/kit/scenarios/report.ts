import type { Result } from './run-scenario.ts';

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
  const head = ['scenario', ...callers];
  const rows = [head, ...results.map((result) => [result.scenario, ...callers.map((name) => cell(result, name))])];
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
