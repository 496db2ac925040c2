import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { quantiles } from '../../../test/kit/load/quantiles.ts';
import { type EventKind, eventKinds, type GapResult, type GapRound } from './gap-run.ts';

/** How many rounds of each kind. */
export type Counts = Readonly<Record<EventKind, number>>;

/** Reads the results of earlier runs. Returns an empty list if the file is missing. */
export function readResults(file: string): GapResult[] {
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as GapResult[]) : [];
}

/** Returns the first result measured with a different setup. `setups` maps each store to its current setup. */
export function resultOfOtherSetup(
  results: readonly GapResult[],
  setups: ReadonlyMap<string, string>,
): GapResult | undefined {
  return results.find(({ name, setup }) => setups.has(name) && setups.get(name) !== setup);
}

/** Writes atomically, because the file may hold an hour of results. */
export function writeResults(file: string, results: readonly GapResult[]): void {
  writeFileSync(`${file}.new`, JSON.stringify(results));
  renameSync(`${file}.new`, file);
}

/** Plans the remaining rounds, interleaving the kinds so that a partial run covers all of them. */
export function planRounds(wanted: Counts, name: string, done: readonly GapResult[]): EventKind[] {
  const before = roundsOf(name, done);
  const moments = eventKinds.flatMap((kind) => {
    const left = Math.max(0, wanted[kind] - before.filter((round) => round.kind === kind).length);
    return Array.from({ length: left }, (_, i) => ({ kind, at: (i + 0.5) / left }));
  });
  return moments.toSorted((a, b) => a.at - b.at).map(({ kind }) => kind);
}

/** Renders the results as Markdown, aggregated by store. */
export function renderResults(results: readonly GapResult[], command: string): string {
  const names = [...new Set(results.map(({ name }) => name))];
  const sum = (name: string, pick: (result: GapResult) => number): number =>
    results.filter((result) => result.name === name).reduce((total, result) => total + pick(result), 0);
  return [
    '# Without a leader',
    '',
    `Three processes on one machine (${cpus().length} cores, Node ${process.versions.node}), one store after the`,
    'other, with the same clients. The gap is the longest time in which no client had a write acknowledged, from the',
    'moment when the leader is struck until the member that was struck is back; where the clients rest (calm), until',
    'it starts anew. Each write that fails is tried again at the next member, as the same write.',
    '',
    `    ${command}`,
    '',
    '| store | the leader gets | times | gap p50, ms | p99 | most | failed writes | writes/s before, median (p10) |',
    '|---|---|---|---|---|---|---|---|',
    ...names.flatMap((name) => eventKinds.flatMap((kind) => rowOf(name, kind, roundsOf(name, results)))),
    '',
    ...names.map((name) => {
      const acknowledged = sum(name, (result) => result.acknowledged);
      const seconds = sum(name, (result) => result.seconds);
      const breaches = sum(name, (result) => result.breaches.length);
      const setup = results.find((result) => result.name === name)?.setup ?? '';
      return `- ${name} (${setup}): ${acknowledged} acknowledged writes in ${seconds} s, ${breaches} breaches`;
    }),
    ...results.flatMap(({ name, breaches }) => breaches.map((violation) => `- BREACH of ${name}: ${violation}`)),
    '',
  ].join('\n');
}

function roundsOf(name: string, results: readonly GapResult[]): GapRound[] {
  return results.filter((result) => result.name === name).flatMap(({ rounds }) => rounds);
}

function rowOf(name: string, kind: EventKind, all: readonly GapRound[]): string[] {
  const rounds = all.filter((round) => round.kind === kind);
  if (rounds.length === 0) return [];
  const gap = quantiles(rounds.map(({ gapMs }) => gapMs));
  const rate = quantiles(rounds.map(({ writesPerSecond }) => writesPerSecond));
  const failed = rounds.reduce((total, round) => total + round.failed, 0);
  const rates = `${rate(0.5)} (${rate(0.1)})`;
  return [`| ${[name, kind, rounds.length, gap(0.5), gap(0.99), gap(1), failed, rates].join(' | ')} |`];
}
