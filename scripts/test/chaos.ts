// `npm run chaos`: injects faults into real members and checks every response to their clients. See `--help`.
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { join } from 'node:path';
import { writeHistory } from '../../test/kit/simulator/linearizability/history-lines.ts';
import { allFaults } from '../../test/kit/chaos/faults/all-faults.ts';
import type { Fault } from '../../test/kit/chaos/faults/fault.ts';
import { choosePlace, type ChosenPlace, NoSuchPlace } from '../../test/kit/chaos/places/choose-place.ts';
import { removeImage } from '../../test/kit/chaos/places/images.ts';
import { mutantScenarios, mutantSource } from '../../test/kit/chaos/places/mutant-source.ts';
import { htmlReport } from '../../test/kit/chaos/report/html-report.ts';
import { summarize } from '../../test/kit/chaos/report/summary.ts';
import { table, textReport, verdictLine } from '../../test/kit/chaos/report/text-report.ts';
import { type CampaignOptions, runCampaign } from '../../test/kit/chaos/run/campaign.ts';
import type { Place } from '../../test/kit/chaos/places/place.ts';
import type { RunResult } from '../../test/kit/chaos/run/types.ts';
import { onInterruption, positiveOption, readOptions, exitWithError, integerOption } from '../command-line.ts';

const list = allFaults.map(({ name, about }) => `  ${name.padEnd(19)} ${about}`).join('\n');
const help = `Usage: npm run chaos -- [options]

Starts clusters of real members, drives them with clients, injects faults,
and checks every response. Exits with 0 if there was no violation and
enough runs were conclusive.

  --minutes N       total duration (default 5; at least one run is made)
  --runs N          exactly N runs, however long they take; instead of --minutes
  --members LIST    sizes of clusters, in turn (default 3,5)
  --faults LIST     names or prefixes from the list below (default all)
  --per-run N       consecutive faults per cluster (default 4)
  --seed N          random seed for faults, targets and workload (default 1)
  --place NAME      containers, namespaces or processes (default: the first of
                    these that works here)
  --rate N          client operations per second (default 250)
  --void-max N      percentage of runs that may be inconclusive; at least one
                    must be conclusive (default 5)
  --planted LIST    builds members with these mutants from test/kit/simulator/mutants, one
                    after the other, and exits with 0 if all are detected; "all":
                    those that real members show soonest. Only in containers
  --report DIR      report.html, report.json, report.txt and the histories go
                    here (default .rollcall/chaos)

Faults:
${list}
`;

const { values } = readOptions({
  options: {
    minutes: { type: 'string' },
    runs: { type: 'string' },
    members: { type: 'string', default: '3,5' },
    faults: { type: 'string', default: '' },
    'per-run': { type: 'string', default: '4' },
    seed: { type: 'string', default: '1' },
    place: { type: 'string', default: 'auto' },
    rate: { type: 'string', default: '250' },
    'void-max': { type: 'string', default: '5' },
    report: { type: 'string', default: '.rollcall/chaos' },
    planted: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

// Validate the options before building anything.
const voidShareMax = integerOption('void-max', values['void-max']) / 100;
if (values.runs !== undefined && values.minutes !== undefined) exitWithError('give either --runs or --minutes');
const minutes = values.runs === undefined ? positiveOption('minutes', values.minutes ?? '5') : Infinity;
const settings = {
  seed: integerOption('seed', values.seed),
  faultsPerRun: integerOption('per-run', values['per-run'], 1),
  actionsPerSecond: integerOption('rate', values.rate, 1),
  runsMax: values.runs === undefined ? Infinity : integerOption('runs', values.runs, 1),
};

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Each name selects all faults with that prefix. */
function faultsNamed(names: string): readonly Fault[] {
  if (names === '') return allFaults;
  return names.split(',').flatMap((name) => {
    const found = allFaults.filter((fault) => fault.name.startsWith(name));
    return found.length > 0 ? found : exitWithError(`--faults: no fault begins with "${name}"; --help lists them`);
  });
}

function writeReport(directory: string, results: readonly RunResult[], command: string): void {
  const summary = summarize(results, voidShareMax);
  const runs = results.map(({ history: _history, ...rest }) => rest);
  writeFileSync(join(directory, 'report.json'), `${JSON.stringify({ command, summary, runs }, null, 1)}\n`);
  writeFileSync(join(directory, 'report.html'), htmlReport(summary, results, command));
  writeFileSync(join(directory, 'report.txt'), textReport(summary, results, command));
}

/** The members' environment, which outlives this process unless it is cleaned up. */
let openPlace: Place | undefined;
let chosen: ChosenPlace | undefined;
let isInterrupted = false;

/** The cleanup timeout. A busy Docker engine may exceed it and leave resources behind. */
const removeMsMax = 15_000;

async function removeAll(): Promise<void> {
  const remove = async (): Promise<void> => {
    await openPlace?.close().catch(() => undefined);
    await chosen?.removeAll();
  };
  await Promise.race([remove(), sleep(removeMsMax)]);
}

/** Cleans up after an error in the harness itself. */
function onFault(error: unknown): void {
  process.stderr.write(`the harness has failed: ${error instanceof Error ? error.stack : String(error)}\n`);
  const end = (): void => process.exit(1);
  void removeAll().then(end, end);
}

const places = ['auto', 'containers', 'namespaces', 'processes'];

/** Reports an unavailable environment as a one-line error. */
async function choose(...[asked, ...rest]: Parameters<typeof choosePlace>): Promise<ChosenPlace> {
  if (!places.includes(asked)) exitWithError(`--place takes ${places.slice(1).join(', ')}; ${asked} is none of them`);
  try {
    return (chosen = await choosePlace(asked, ...rest));
  } catch (error) {
    return error instanceof NoSuchPlace ? exitWithError(error.message) : Promise.reject(error);
  }
}

/** The options shared by all campaigns. */
function common(): Omit<CampaignOptions, 'members' | 'faults' | 'shim' | 'makePlace' | 'onResult'> {
  return {
    onProgress: say,
    onPlace: (place) => void (openPlace = place),
    isInterrupted: () => isInterrupted,
    logsDirectory: values.report,
    ...settings,
    untilMs: performance.now() + minutes * 60_000,
  };
}

/** Returns whether this mutant causes a violation within the time limit. */
async function findPlanted(name: string): Promise<boolean> {
  const hunt = mutantScenarios[name];
  const faults = hunt === undefined ? faultsNamed(values.faults) : faultsNamed(hunt.faults.join());
  const copy = mutantSource(name);
  try {
    say(`planted: ${name}`);
    const source = { tag: `planted-${name}`, directory: copy.directory };
    const { makePlace, shim } = await choose('containers', say, source);
    const startMs = performance.now();
    const shows = ({ violations }: RunResult): boolean =>
      violations.some(({ checker }) => hunt === undefined || hunt.checkers.includes(checker));
    const results = await runCampaign({
      ...common(),
      members: [3],
      faults,
      shim,
      makePlace,
      onResult: shows,
    });
    const isFound = results.some(shows);
    say(`${name}: ${isFound ? 'found' : 'NOT FOUND'} after ${Math.round((performance.now() - startMs) / 1_000)} s`);
    return isFound;
  } finally {
    copy.remove();
    await removeImage(`planted-${name}`);
  }
}

/** Removes old histories, so that they do not mix with the new ones. */
function removeHistories(directory: string): void {
  for (const name of readdirSync(directory)) if (/^history-\d+\.jsonl$/.test(name)) rmSync(join(directory, name));
}

async function main(): Promise<number> {
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  onInterruption(() => void (isInterrupted = true), removeAll);
  process.on('uncaughtException', onFault);
  if (values.planted !== undefined) {
    if (values.place !== 'auto' && values.place !== 'containers') exitWithError('--planted needs --place containers');
    const names = values.planted === 'all' ? Object.keys(mutantScenarios) : values.planted.split(',');
    let missed = 0;
    for (const name of names) if (!isInterrupted && !(await findPlanted(name))) missed++;
    return missed === 0 ? 0 : 1;
  }
  const members = values.members.split(',').map((count) => integerOption('members', count, 3));
  const faults = faultsNamed(values.faults);
  const report = values.report;
  const command = `npm run chaos -- ${process.argv.slice(2).join(' ')}`.trimEnd();
  const { makePlace, abilities, shim } = await choose(values.place, say);
  const possible = faults.filter(({ needs }) => needs === undefined || abilities.has(needs));
  const left = faults.filter((fault) => !possible.includes(fault)).map(({ name }) => name);
  if (left.length > 0) say(`cannot be done here, and left out: ${left.join(', ')}`);
  if (possible.length === 0)
    exitWithError(`none of these faults can be done here: ${faults.map(({ name }) => name).join()}`);
  if (possible.every(({ membersMin = 3 }) => membersMin > Math.max(...members))) {
    exitWithError('these faults need more members: --members 5');
  }
  mkdirSync(report, { recursive: true });
  removeHistories(report);
  const results: RunResult[] = [];
  await runCampaign({
    ...common(),
    members,
    faults: possible,
    shim,
    makePlace,
    onResult: (result) => {
      writeFileSync(join(report, `history-${result.plan.seed}.jsonl`), writeHistory(result.history));
      results.push(result);
      // Save the results now, in case the next run crashes.
      writeReport(report, results, command);
      return false;
    },
  });
  const summary = summarize(results, voidShareMax);
  const done = new Set(summary.kinds.map(({ name }) => name));
  const never = possible.filter(({ name }) => !done.has(name)).map(({ name }) => name);
  if (never.length > 0) say(`\nnot come to in this time: ${never.join(', ')}`);
  say(`\n${table(summary)}\n\n${verdictLine(summary)}\nreport: ${join(report, 'report.html')}`);
  return summary.isGood ? 0 : 1;
}

process.exitCode = await main();
