// Sends valid and invalid requests to all methods and ports of three members. Checks that no member crashes, every
// response is typed, a well-behaved client is always served, the members converge, and no memory, files or streams
// leak. See `--help`.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { corpus } from '../../test/e2e/fuzz/corpus.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { until } from '../../test/kit/fixtures/waiting.ts';
import { onInterruption } from '../command-line.ts';
import { seedMax } from '../../test/kit/fuzz/draw.ts';
import { FuzzRun, withoutChecks } from '../../test/kit/fuzz/fuzz-run.ts';
import { renderReport } from '../../test/kit/fuzz/report.ts';
import { Probe } from '../../test/kit/fuzz/probe.ts';
import { ResourceMonitor } from '../../test/kit/fuzz/resource-monitor.ts';

const help = `Usage: node --import tsx scripts/test/fuzz.ts [options]    (after npm run build)

  --requests N     how many are sent (default 1000000)
  --seed N         0 to ${seedMax}; the same seed sends the same cases (default 1)
  --only K[-L]     only the case K, or those from K to L, of this seed
  --minutes M      time limit (default 60)
  --lanes N        concurrent cases (default 96)
  --settle-s N     how long the members rest before their memory is read (default 75)
  --report FILE    write the figures as Markdown
  --keep           leave data and logs of the members in place
`;

const { values } = parseArgs({
  options: {
    requests: { type: 'string', default: '1000000' },
    seed: { type: 'string', default: '1' },
    only: { type: 'string' },
    minutes: { type: 'string', default: '60' },
    lanes: { type: 'string', default: '96' },
    'settle-s': { type: 'string', default: '75' },
    report: { type: 'string' },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

/** Log retention is small here, so that remaining memory growth indicates a leak. */
const configuration = `storage:\n  logKeepBytes: 1048576\nlog:\n  level: info\n  format: json\n${withoutChecks}`;

async function main(): Promise<number> {
  if (values.help) {
    process.stdout.write(help);
    return 0;
  }
  const say = (line: string): void => void process.stdout.write(`${line}\n`);
  const breaches: string[] = [];
  const onBreach = (text: string): void => {
    breaches.push(text);
    say(`BREACH: ${text}`);
  };
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-fuzz-'));
  let ending = false;
  let run: FuzzRun | undefined;
  const members = await planMembers(3);
  const cluster = new Cluster({
    directory,
    members,
    configuration,
    onExit: (id, code, signal) => {
      if (ending) return;
      run?.stop();
      onBreach(
        `member ${id} ended (${code ?? signal}); cases under way: ${run?.running.join(' ')}\n${cluster.logTail(id)}`,
      );
    },
  });
  onInterruption(() => run?.stop());
  try {
    cluster.startAll();
    await cluster.ready(30_000);
    run = new FuzzRun({
      targets: members,
      corpus,
      seed: Number(values.seed),
      lanes: Number(values.lanes),
      kinds: 'all',
      onBreach,
    });
    await fuzz(cluster, run, breaches, say);
    return breaches.length === 0 ? 0 : 1;
  } finally {
    ending = true;
    run?.close();
    await cluster.stop();
    if (values.keep) say(`data and logs: ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  }
}

async function fuzz(cluster: Cluster, run: FuzzRun, breaches: string[], say: (line: string) => void): Promise<void> {
  const onBreach = (text: string): void => {
    breaches.push(text);
    say(`BREACH: ${text}`);
  };
  const probe = new Probe(cluster.clientAddresses, onBreach);
  const watchman = new ResourceMonitor(cluster, run, say);
  const timer = setTimeout(() => run.stop(), Number(values.minutes) * 60_000);
  probe.start();
  await run.runCorpus();
  await watchman.begin();
  const startMs = performance.now();
  if (values.only === undefined) {
    const requests = Number(values.requests);
    // The first 5% of requests warm up the heap and set the memory baseline.
    await run.runUntil(requests / 20);
    watchman.warm();
    await run.runUntil(requests);
  } else await runOnly(run, values.only);
  const seconds = (performance.now() - startMs) / 1_000;
  clearTimeout(timer);
  run.close();
  if (cluster.members.some(({ id }) => !cluster.isRunning(id))) {
    watchman.stop();
    return probe.stop();
  }
  say(`${run.requests} requests in ${Math.round(seconds)} s; the members rest`);
  await watchman.settle(Number(values['settle-s']) * 1_000, probe);
  const rounds = probe.rounds;
  if (rounds === 0) onBreach('the probe has not done a single round');
  await until(() => watchman.alone(), 'members to have let go of all connections', 30_000).catch((error: Error) =>
    onBreach(error.message),
  );
  await cluster.converged(30_000).catch((error: Error) => onBreach(error.message));
  for (const { id } of cluster.members) checkLog(id, cluster.logFileOf(id), onBreach);
  for (const fault of watchman.faults()) onBreach(fault);
  const command = `node --import tsx scripts/test/fuzz.ts ${process.argv.slice(2).join(' ')}`;
  const report = renderReport({ run, probe, watchman, seconds, breaches, command });
  say(`\n${report}`);
  if (values.report !== undefined) writeFileSync(values.report, report);
}

async function runOnly(run: FuzzRun, only: string): Promise<void> {
  const [from = 0, to = from] = only.split('-').map(Number);
  for (let number = from; number <= to; number++) await run.runCase(number);
}

/** Reports logged errors and non-JSON lines, such as the stack trace of a crash. */
function checkLog(id: string, file: string, onBreach: (text: string) => void): void {
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n');
  for (const line of lines.filter((one) => !/^\{"level":"(?:debug|info|warn)",.*\}$/.test(one)).slice(0, 5)) {
    onBreach(`member ${id} says ${line}`);
  }
}

process.exitCode = await main();
