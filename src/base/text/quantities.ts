/** @param plural Default: the noun with an `s`. */
export function counted(count: number, noun: string, plural = `${noun}s`): string {
  return `${count} ${count === 1 ? noun : plural}`;
}

/** `a, b, c and 8 more`. */
export function listText(names: readonly string[], max: number = 3): string {
  return names.length <= max + 1
    ? names.join(', ')
    : `${names.slice(0, max).join(', ')} and ${names.length - max} more`;
}

/** Formats a size as `12.3 GiB`. */
export function formatBytes(bytes: number): string {
  let value = bytes;
  let unit = 'B';
  for (const larger of ['KiB', 'MiB', 'GiB', 'TiB']) {
    if (value < 1_024) break;
    value /= 1_024;
    unit = larger;
  }
  return `${unit === 'B' || value >= 100 ? Math.floor(value) : value.toFixed(1)} ${unit}`;
}
