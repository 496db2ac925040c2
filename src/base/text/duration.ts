const unitMs: ReadonlyMap<string, number> = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
]);

/** Milliseconds of `500ms`, `10s`, `1.5m`, `1h30m` or `7d`. Undefined: the text is not a duration. */
export function durationOf(text: string): number | undefined {
  const parts = [...text.matchAll(/(\d{1,9}(?:\.\d{1,3})?)(ms|s|m|h|d)/g)];
  const isWhole = parts.length > 0 && parts.map(([part]) => part).join('') === text;
  const ms = parts.reduce((sum, [, count = '', unit = '']) => sum + Number(count) * (unitMs.get(unit) ?? 0), 0);
  return isWhole ? ms : undefined;
}

/** Milliseconds in their largest unit, for ages: `3s`, `12m`, `5h`, `40d`. */
export function formatAge(ms: number): string {
  const [unit, size] = [...unitMs].findLast(([, each]) => ms >= 2 * each) ?? ['s', 1_000];
  return unit === 'ms' ? `${Math.round(ms / 1_000)}s` : `${Math.floor(ms / size)}${unit}`;
}
