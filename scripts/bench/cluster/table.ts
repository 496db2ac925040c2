/** One figure of one store in one round. */
export interface Sample {
  readonly row: string;
  readonly store: string;
  /** More is better for a rate, less for the others. */
  readonly unit: '/s' | 'ms' | 'MiB' | '% of a core';
  readonly value: number;
  /** Processor time for one operation. */
  readonly serversUs?: number;
  readonly clientUs?: number;
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2;
}

export function figure(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: value < 100 ? 1 : 0 });
}

function time(samples: readonly Sample[], key: 'serversUs' | 'clientUs'): string {
  const us = median(samples.flatMap((sample) => sample[key] ?? []));
  if (Number.isNaN(us)) return '-';
  return us < 1_000 ? `${figure(us)} us` : `${figure(us / 1_000)} ms`;
}

/** Computes a ratio per round, so that a temporary slowdown of the machine affects both stores. */
function lead(ours: readonly Sample[], theirs: readonly Sample[]): string {
  const ratios = ours.map(({ unit, value }, round) => {
    const ratio = value / (theirs[round]?.value ?? Number.NaN);
    return unit === '/s' ? ratio : 1 / ratio;
  });
  const range = ` [${Math.min(...ratios).toFixed(2)}-${Math.max(...ratios).toFixed(2)}]`;
  return median(ratios).toFixed(2) + (ratios.length > 1 ? range : '');
}

/** Renders the medians of the rounds as a Markdown table. With two stores, adds the first store's lead as a ratio. */
export function tableOf(samples: readonly Sample[], stores: readonly string[]): string {
  const ratio = stores.length > 1 ? ['ratio'] : [];
  const head = ['row', ...stores, ...ratio, ...stores.map((store) => `cpu, ${store}`), 'cpu, client'];
  const rows = [...new Set(samples.map(({ row }) => row))].map((row) => {
    const sides = stores.map((store) => samples.filter((sample) => sample.row === row && sample.store === store));
    const [ours = [], theirs] = sides;
    return [
      row,
      ...sides.map((side) => `${figure(median(side.map(({ value }) => value)))} ${side[0]?.unit}`),
      ...(theirs === undefined ? [] : [lead(ours, theirs)]),
      ...sides.map((side) => time(side, 'serversUs')),
      ours[0]?.clientUs === undefined ? '-' : sides.map((side) => time(side, 'clientUs')).join(' / '),
    ];
  });
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('');
}
