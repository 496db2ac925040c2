// Applies each mutant in test/kit/simulator/mutants to a copy of the sources, and checks that the simulator detects it.
// See `--help`.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { loadMutants, mutantsDirectory } from '../../test/kit/simulator/mutation/mutants.ts';
import { type MutantResult, mutantTable, runMutants } from '../../test/kit/simulator/mutation/mutant-run.ts';
import { positiveOption, readOptions, exitWithError, integerOption } from '../command-line.ts';

const help = `Usage: node --import tsx scripts/test/mutants.ts [options]

  --only NAME         only this mutant; may be given several times
  --minutes-each M    how long the simulator may look for each (default 30)
  --first-seed N      where it begins (default: its seed in seeds.json, or 1)
  --record            save the seed that finds each mutant in seeds.json
  --unrecorded        only the mutants that have no seed in seeds.json
  --lanes N           concurrent searches (default 2)
  --list              names and titles, without looking for them
  --simulator JSON    the command of the simulator as a list, instead of scripts/test/simulate.ts
`;

const { values } = readOptions({
  options: {
    only: { type: 'string', multiple: true },
    'minutes-each': { type: 'string', default: '30' },
    'first-seed': { type: 'string' },
    record: { type: 'boolean', default: false },
    unrecorded: { type: 'boolean', default: false },
    lanes: { type: 'string', default: '2' },
    list: { type: 'boolean', default: false },
    simulator: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

const say = (line: string): void => void process.stdout.write(`${line}\n`);

const seedsFile = join(mutantsDirectory, 'seeds.json');
const seeds = z.record(z.string(), z.int()).parse(JSON.parse(readFileSync(seedsFile, 'utf8')));

/** Saves after each mutant, so that an interrupted run keeps its results. */
function record({ bug, finding }: MutantResult): void {
  if (!values.record || finding === undefined) return;
  seeds[bug.name] = Number(finding.seed);
  writeFileSync(seedsFile, `${JSON.stringify(seeds, Object.keys(seeds).sort(), 2)}\n`);
}

async function main(): Promise<number> {
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  const all = loadMutants();
  const unknown = (values.only ?? []).filter((name) => !all.some((bug) => bug.name === name));
  if (unknown.length > 0) exitWithError(`no mutant is called ${unknown.join(', ')}`);
  const bugs = all.filter(({ name }) => (values.only?.includes(name) ?? true) && !(values.unrecorded && name in seeds));
  if (values.list) {
    for (const { name, title, breaks, seenBy } of bugs)
      say(`${name}: ${title}\n  breaks: ${breaks}\n  seen by: ${seenBy}`);
    return 0;
  }
  const results = await runMutants({
    bugs,
    minutesEach: positiveOption('minutes-each', values['minutes-each']),
    firstSeed: integerOption('first-seed', values['first-seed'] ?? '1'),
    knownSeeds: values['first-seed'] === undefined ? seeds : {},
    onResult: record,
    lanes: integerOption('lanes', values.lanes, 1),
    simulator: values.simulator,
    say,
  });
  say(`\n${mutantTable(results)}`);
  for (const { bug, trouble } of results) if (trouble !== undefined) say(`\n${bug.name}: ${trouble}`);
  return results.every(({ finding }) => finding !== undefined) ? 0 : 1;
}

process.exitCode = await main();
