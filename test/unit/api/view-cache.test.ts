import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import { viewCacheLimits } from '../../../src/registry/api/views/view-cache.ts';
import { textBytes } from '../../../src/registry/api/views/view-page.ts';
import { ViewBench } from '../../kit/doubles/view-bench.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

let renders = 0;

/** The instances with at least this port. */
function open({ cache }: ViewBench, portMin: number, namespace = 'a'): Generator<readonly string[], void> {
  return cache.rows<string>(
    { caller: { actor: 'test' }, namespace },
    {
      key: String(portMin),
      bytesOf: textBytes,
      rowsOf: ({ spec }) => {
        renders++;
        const port = spec?.endpoints?.[0]?.port ?? 0;
        return port >= portMin ? [`${spec?.namespace}/${spec?.service}/${spec?.id} ${port}`] : [];
      },
    },
  );
}

function plainRows({ ports }: ViewBench, portMin: number, namespace = 'a'): string[] {
  const matching = [...ports].filter(([path, port]) => path.startsWith(`${namespace}/`) && port >= portMin);
  return matching.map((pair) => pair.join(' ')).sort();
}

/** Reads and verifies a view. Returns how many instances that rendered. */
function costOf(bench: ViewBench, portMin: number, namespace = 'a'): number {
  renders = 0;
  bench.visits = 0;
  expect([...open(bench, portMin, namespace)].flat().join()).toBe(plainRows(bench, portMin, namespace).join());
  return renders;
}

function fleet(services: number, instances: number, bytesMax?: number): ViewBench {
  const bench = new ViewBench(bytesMax);
  for (let at = 0; at < services * instances; at++) bench.put(`a/s${at % services}/${at}`, 1);
  return bench;
}

const seeds = Array.from({ length: cases(20) }, (_, at) => firstSeed + at);

it.each(seeds)('equals the plain computation under changes, restores and slow readers, seed %i', (seed) => {
  const random = new SeededRandom(seed);
  const below = (limit: number): number => random.below('choice', limit);
  const bytesMax = [Infinity, 30_000, 8_000, 300][seed % 4] ?? 0;
  const bench = fleet(2, 100, bytesMax);
  const query = () => [[1, 10, 20][below(3)] ?? 1, below(5) === 0 ? 'b' : 'a'] as const;
  const startReader = (of = query()) => ({
    batches: open(bench, ...of),
    before: plainRows(bench, ...of),
    rows: [] as string[],
    changed: new Set<string | undefined>(),
  });
  const readers = [startReader(), startReader(), startReader()];
  for (let step = 0; step < 1_000; step++) {
    const path = `${query()[1]}/${below(2) === 0 ? `s${below(2)}/${below(200)}` : `t${below(150)}/${below(2)}`}`;
    for (const { changed } of readers) changed.add(path);
    if (below(200) === 0) {
      bench.ports.set(path, 20);
      bench.restore();
    } else if (below(3) === 0) bench.remove(path);
    else bench.put(path, 1 + below(20));
    if (below(10) === 0) costOf(bench, ...query());
    for (const [at, { batches, before, changed, rows }] of readers.entries()) {
      for (let steps = below(10); steps > 0; steps--) rows.push(...(batches.next().value ?? []));
      const { done, value } = batches.next();
      rows.push(...(value ?? []));
      if (!done) continue;
      const isUnchanged = (row: string): boolean => !changed.has(row.split(' ')[0]);
      expect(rows.filter(isUnchanged).join()).toBe(before.filter(isUnchanged).join());
      expect(new Set(rows.map((row) => row.split(' ')[0])).size).toBe(rows.length);
      readers[at] = startReader();
    }
    expect(bench.cache.bytes).toBeLessThanOrEqual(bytesMax);
  }
  bench.restore();
  expect(bench.cache.bytes).toBe(0);
});

it('reads only the changed service for an empty response', () => {
  const bench = fleet(300, 3);
  expect(costOf(bench, 2)).toBe(900);
  bench.put('a/s7/new', 1);
  expect([costOf(bench, 2), bench.visits]).toEqual([4, 1]);
  expect([costOf(bench, 2), bench.visits, bench.cache.bytes]).toEqual([0, 0, 0]);
});

it.each([1, 2])('neither rereads nor fragments a large service during a deployment, from port %i', (portMin) => {
  const bench = fleet(1, 400);
  costOf(bench, portMin);
  const { bytes } = bench.cache;
  for (let at = 0; at < 400; at++) {
    bench.remove(`a/s0/${at}`);
    bench.put(`a/s0/${(at * 7_919) % 1_000}x`, 1);
    expect(costOf(bench, portMin)).toBeLessThan(100);
  }
  expect(bench.cache.bytes).toBeLessThan(3 * bytes);
});

it('renders each instance once for concurrent readers', () => {
  const bench = fleet(5, 50);
  renders = 0;
  let readers = [open(bench, 1), open(bench, 1), open(bench, 1)];
  while (readers.length > 0) readers = readers.filter((reader) => !reader.next().done);
  expect(renders).toBe(250);
});

it('keeps a part of a view that exceeds the limit, and all of a small view', () => {
  const bench = fleet(100, 10, 50_000);
  bench.put('a/s1/1', 2);
  for (const portMin of [1, 2, 1]) costOf(bench, portMin);
  expect(costOf(bench, 1)).toBeLessThan(600);
  expect(costOf(bench, 2)).toBe(0);
});

it('limits the number of views, replaces idle ones, and finally drops all', () => {
  const { idleMsMax, replaceAfterMs, viewsMax } = viewCacheLimits;
  const bench = fleet(1, 1);
  for (let view = 1; view <= viewsMax + 1; view++) costOf(bench, view);
  expect([1, viewsMax, viewsMax + 1].map((view) => costOf(bench, view))).toEqual([0, 0, 1]);
  bench.clock.advance(replaceAfterMs);
  expect([costOf(bench, viewsMax + 1), costOf(bench, viewsMax + 1)]).toEqual([1, 0]);
  expect(bench.cache.bytes).toBeGreaterThan(0);
  bench.clock.advance(idleMsMax);
  expect(bench.cache.bytes).toBe(0);
});

it('takes an eighth of its limit while memory is short, and still gives all rows', () => {
  const bench = fleet(20, 100, 80_000);
  bench.memory.isShort = true;
  costOf(bench, 0);
  expect(bench.cache.bytes).toBeLessThanOrEqual(10_000);
  bench.memory.isShort = false;
  costOf(bench, 0);
  expect(bench.cache.bytes).toBeGreaterThan(40_000);
  bench.memory.isShort = true;
  bench.put('b/other/1', 1);
  expect(bench.cache.bytes).toBeLessThanOrEqual(10_000);
});
