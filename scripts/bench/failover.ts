// Measures write downtime when the leader is killed, paused or stopped gracefully, in Rollcall and in etcd.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SeededRandom } from '../../src/base/random.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { onInterruption, positiveOption, readOptions, exitWithError, integerOption } from '../command-line.ts';
import { EtcdCluster } from './failover/etcd-cluster.ts';
import {
  type Counts,
  planRounds,
  readResults,
  renderResults,
  resultOfOtherSetup,
  writeResults,
} from './failover/gap-report.ts';
import { type GapResult, type GapRound, GapRun } from './failover/gap-run.ts';
import type { MeasuredCluster } from './failover/measured-cluster.ts';
import { RollcallCluster } from './failover/rollcall-cluster.ts';

const help = `Usage: npm run bench -- failover [options]    (after npm run build)

  --against LIST  stores to measure: rollcall,etcd (default rollcall, and etcd where it is installed)
  --kills N       SIGKILL to the leader (default 20)
  --pauses N      SIGSTOP of the leader for 1.5 to 3 s (default 5)
  --terms N       SIGTERM to the leader (default 5)
  --nones N       baseline rounds without a fault (default 5)
  --clients N     writing clients (default 12)
  --lanes N       concurrent writes per client (default 3)
  --pause-ms N    mean pause before each write (default 4)
  --sessions      our clients write through a session of the client library each, as services do that register
                  themselves; default: by single calls
  --calm          pause the clients while the affected member restarts: more
                  rounds per hour, but the restart's effect on writes is not measured
  --seed N        random seed for fault timing (default 1)
  --minutes N     time limit; partial results are reported (default 30)
  --results FILE  add to the results in FILE, and run only the missing rounds:
                  repeat the command to resume
  --report FILE   write the figures as Markdown
  --keep          keep the members' data and logs (always kept after a failure)
`;

const { values } = readOptions({
  options: {
    against: { type: 'string' },
    kills: { type: 'string', default: '20' },
    pauses: { type: 'string', default: '5' },
    terms: { type: 'string', default: '5' },
    nones: { type: 'string', default: '5' },
    clients: { type: 'string', default: '12' },
    lanes: { type: 'string', default: '3' },
    'pause-ms': { type: 'string', default: '4' },
    sessions: { type: 'boolean', default: false },
    calm: { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '30' },
    results: { type: 'string' },
    report: { type: 'string' },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const counts: Counts = {
  kill: integerOption('kills', values.kills),
  pause: integerOption('pauses', values.pauses),
  term: integerOption('terms', values.terms),
  none: integerOption('nones', values.nones),
};
const untilMs = performance.now() + positiveOption('minutes', values.minutes) * 60_000;

function storesToMeasure(): string[] {
  if (values.against === undefined) {
    if (spawnSync('etcd', ['--version']).status === 0) return ['rollcall', 'etcd'];
    process.stdout.write('etcd is not installed: left out\n');
    return ['rollcall'];
  }
  const names = values.against.split(',');
  for (const name of names) {
    if (name !== 'rollcall' && name !== 'etcd') exitWithError(`--against takes rollcall and etcd; ${name} is neither`);
  }
  return names;
}

async function clusterOf(name: string, directory: string): Promise<MeasuredCluster> {
  const plans = await planMembers(3);
  if (name === 'etcd') return new EtcdCluster(join(directory, 'etcd'), plans);
  const cluster = new Cluster({ directory: join(directory, 'rollcall'), members: plans });
  return new RollcallCluster(cluster, values.sessions);
}

function tell(name: string, round: GapRound, number: number, of: number): void {
  const { kind, gapMs, fromMs, terms, lateMs, writesPerSecond, retries, failed, wholeMs } = round;
  process.stdout.write(
    `${name} ${number}/${of} ${kind}: ${gapMs} ms from ${fromMs} ms on, ${terms} terms, ` +
      `machine late by ${lateMs} ms, ${writesPerSecond} writes/s before, ` +
      `${retries} repeated, ${failed} failed, whole after ${wholeMs} ms\n`,
  );
}

/** Describes the settings that must match for results to be comparable. */
function setupOf(name: string): string {
  const writes = values.sessions && name !== 'etcd' ? 'sessions' : 'single calls';
  const load = `${values.clients} clients x ${values.lanes} lanes, rests of about ${values['pause-ms']} ms, ${writes}`;
  return values.calm ? `${load}, calm` : load;
}

/** Measures one store. Saves partial results after a failure. */
async function measure(cluster: MeasuredCluster, earlier: readonly GapResult[]): Promise<GapResult[]> {
  const plan = planRounds(counts, cluster.name, earlier);
  if (plan.length === 0) return [...earlier];
  const run = new GapRun({
    cluster,
    setup: setupOf(cluster.name),
    random: new SeededRandom(integerOption('seed', values.seed) + earlier.length),
    plan,
    clients: integerOption('clients', values.clients, 1),
    lanes: integerOption('lanes', values.lanes, 1),
    pauseMs: integerOption('pause-ms', values['pause-ms']),
    isCalm: values.calm,
    untilMs,
    onRound: (round, number) => tell(cluster.name, round, number, plan.length),
  });
  const forget = onInterruption(() => run.interrupt());
  try {
    await run.run();
  } finally {
    run.close();
    await cluster.stop();
    forget();
    if (values.results !== undefined) writeResults(values.results, [...earlier, run.result]);
  }
  return [...earlier, run.result];
}

async function main(): Promise<number> {
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  const stores = storesToMeasure();
  let results = values.results === undefined ? [] : readResults(values.results);
  // Validate before there is anything to measure or clean up.
  const names = stores.map((store) => (store === 'etcd' ? 'etcd' : 'Rollcall'));
  const other = resultOfOtherSetup(results, new Map(names.map((name) => [name, setupOf(name)])));
  if (other !== undefined)
    exitWithError(`${values.results} has figures of ${other.name} with ${other.setup}: give another file`);
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-failover-'));
  let isClean = false;
  try {
    const clusters: MeasuredCluster[] = [];
    for (const name of stores) {
      const cluster = await clusterOf(name, directory);
      clusters.push(cluster);
      results = await measure(cluster, results);
    }
    const text = renderResults(results, `npm run bench -- failover ${process.argv.slice(2).join(' ')}`);
    process.stdout.write(`\n${text}`);
    if (values.report !== undefined) writeFileSync(values.report, text);
    isClean = results.every(({ breaches }) => breaches.length === 0);
    const isComplete = clusters.every(({ name }) => planRounds(counts, name, results).length === 0);
    if (!isComplete) process.stdout.write('\nNot all rounds are done.\n');
    return isClean && isComplete ? 0 : 1;
  } finally {
    if (isClean && !values.keep) rmSync(directory, { recursive: true, force: true });
    else process.stdout.write(`data and logs: ${directory}\n`);
  }
}

process.exitCode = await main();
