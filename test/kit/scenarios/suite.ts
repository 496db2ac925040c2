import { readFileSync, writeFileSync } from 'node:fs';
import { allCallers, selectorsOf } from './callers/all-callers.ts';
import { type CallerKind, isSelected } from './callers/caller.ts';
import { libraryCallers } from './callers/library.ts';
import { figureTables, findings, resultTable } from './report.ts';
import { isIsolated, isolationHint, serveHostNames } from './rig/network.ts';
import { type Result, runScenario } from './run-scenario.ts';
import { parseScenario, readScenarios, type Scenario } from './scenario.ts';

/** See the help of scripts/test/scenarios.ts. */
export interface SuiteOptions {
  readonly names: readonly string[];
  readonly callers?: string | undefined;
  readonly driver?: string | undefined;
  readonly json?: string | undefined;
  readonly quick: boolean;
  readonly list: boolean;
  readonly verbose: boolean;
  readonly jobs: number;
}

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function selectScenarios({ names, quick }: SuiteOptions): Scenario[] {
  const all = readScenarios().filter((scenario) => scenario.quick || !quick);
  const named = names.flatMap((name) => {
    if (/\.ya?ml$/.test(name)) return [parseScenario(name, readFileSync(name, 'utf8'))];
    const found = all.filter((scenario) => scenario.name.includes(name));
    if (found.length === 0) throw new Error(`no scenario matches "${name}"; see --list`);
    return found;
  });
  return names.length === 0 ? all : [...new Set(named)];
}

function selectCallers({ callers, driver, quick }: SuiteOptions): CallerKind[] {
  const external = driver === undefined ? [] : libraryCallers({ name: 'driver', command: () => ['sh', '-c', driver] });
  const known = [...external, ...allCallers];
  if (callers === undefined && driver !== undefined) return external;
  const selectors = callers?.split(',') ?? [quick ? 'node-only' : 'all'];
  const unknown = selectors.find((name) => !selectorsOf(known).includes(name));
  if (unknown !== undefined) throw new Error(`--callers: "${unknown}" is none of ${selectorsOf(known).join(', ')}`);
  return known.filter((kind) => isSelected(kind, selectors));
}

/** In CI, or if the user asked for it, something that cannot run is an error. */
function canRun(name: string, missing: string | undefined, isRequested: boolean): boolean {
  if (missing === undefined) return true;
  const problem = `${name} needs ${missing}; see docs/architecture/scenarios.md`;
  if (isRequested || process.env['CI']) throw new Error(problem);
  print(`skipped: ${problem}`);
  return false;
}

/** Returns whether all selected scenarios passed. */
export async function runSuite(options: SuiteOptions): Promise<boolean> {
  const selected = selectScenarios(options);
  if (options.list) {
    for (const { description, name } of selected) print(`${name}\n    ${description}`);
    print(`\nCallers and groups: ${selectorsOf(allCallers).join(', ')}`);
    return true;
  }
  const kinds = selectCallers(options).filter(({ missing, name }) =>
    canRun(name, missing?.(), options.callers !== undefined),
  );
  const kindsOf = ({ callers }: Scenario): CallerKind[] => kinds.filter((kind) => isSelected(kind, callers));
  const scenarios = selected
    .filter((scenario) => kindsOf(scenario).length > 0)
    .filter(({ isolated, name }) => canRun(name, isolated && !isIsolated ? isolationHint : undefined, false));
  if (scenarios.length === 0) throw new Error('none of the selected scenarios can run with these callers');
  if (isIsolated) await serveHostNames();

  const results: Result[] = [];
  const work = async (queue: Iterable<Scenario>): Promise<void> => {
    for (const scenario of queue) {
      const startMs = performance.now();
      const log = (line: string): void =>
        print(`${scenario.name} [${((performance.now() - startMs) / 1_000).toFixed(1)} s] ${line}`);
      const result = await runScenario(scenario, kindsOf(scenario), options.verbose ? log : () => undefined);
      log([result.passed ? 'passed' : 'FAILED', ...findings(result)].join('\n  '));
      results[scenarios.indexOf(scenario)] = result;
    }
  };
  const shared = scenarios.filter(({ alone }) => !alone).values();
  await Promise.all(scenarios.slice(0, options.jobs).map(() => work(shared)));
  await work(scenarios.filter(({ alone }) => alone));

  const passed = results.filter((result) => result.passed).length;
  const table = resultTable(
    results,
    kinds.map(({ name }) => name).filter((name) => results.some(({ verdicts }) => name in verdicts)),
  );
  for (const figures of figureTables(results)) print(`\n${figures}`);
  print(`\n${table}\n\n${passed} of ${results.length} scenarios passed`);
  if (options.json !== undefined) writeFileSync(options.json, `${JSON.stringify(results, undefined, 2)}\n`);
  return passed === results.length;
}
