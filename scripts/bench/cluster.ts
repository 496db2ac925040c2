// Compares throughput, memory and startup time of three members with etcd's. See `--help`.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { buildClient } from './cluster/load-client.ts';
import { BenchRound, rateRows, type RoundOptions } from './cluster/round.ts';
import { configurationOf } from './cluster/settings.ts';
import { figure, type Sample, tableOf } from './cluster/table.ts';
import { positiveOption, readOptions, exitWithError, integerOption } from '../command-line.ts';
import { EtcdCluster } from './failover/etcd-cluster.ts';
import type { MeasuredCluster } from './failover/measured-cluster.ts';
import { RollcallCluster } from './failover/rollcall-cluster.ts';

const groups = [...new Set(rateRows.map(({ group }) => group)), 'memory', 'services', 'start', 'restart'];
const help = `Usage: npm run bench -- [cluster] [options]    (after npm run build; needs Linux and Go 1.27)

  --peer etcd     measures three members of etcd too, in alternating rounds
  --baseline DIR  the same with the members of another built checkout, in place of etcd
  --quick         2 rounds of 0.7 s; one round for rows that need a filled cluster
  --rows A,B      only these: ${groups.join(', ')};
                  sessions includes the latency of a write;
                  memory includes the idle processor time and the time to load the instances;
                  services is that load and memory with 100,000 services of one instance
  --million       also memory and a restart after SIGTERM with a million instances, in one round
  --rounds N      rounds of each store (default 5)
  --seconds N     duration of each throughput test, and of its warm-up (default 3);
                  a member's first row has three times that warm-up
  --instances N   instance count for the memory and restart rows (default 200000)
  --executable F  members run this file in place of dist/
  --config LINE   a setting of Rollcall's members, such as 'consensusThread: false' or
                  'limits.callsInFlightMax: 4096'; may be repeated
`;
const legend = `
Medians of the rounds. 10x100: 10 connections with 100 calls or streams each.
A ratio above 1 means that Rollcall is better; the range of the rounds is in brackets.
cpu: processor time for one operation, of all members; for a restart, of that member's start.
A restart is timed from the signal.
`;

const { values } = readOptions({
  options: {
    peer: { type: 'string' },
    baseline: { type: 'string' },
    quick: { type: 'boolean', default: false },
    rows: { type: 'string', default: groups.join(',') },
    million: { type: 'boolean', default: false },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    instances: { type: 'string', default: '200000' },
    executable: { type: 'string' },
    config: { type: 'string', multiple: true, default: [] },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  process.stdout.write(help);
  process.exit(0);
}
const rounds = integerOption('rounds', values.rounds ?? (values.quick ? '2' : '5'), 1);
const measuredMs = Math.ceil(positiveOption('seconds', values.seconds ?? (values.quick ? '0.7' : '3')) * 1_000);
const instances = integerOption('instances', values.instances, 1);
const chosen = new Set(values.rows.split(',').filter((name) => name !== ''));
for (const name of chosen)
  if (!groups.includes(name)) exitWithError(`--rows has "${name}", expected ${groups.join(', ')}`);
if (values.peer !== undefined && values.peer !== 'etcd') exitWithError(`--peer is "${values.peer}", expected etcd`);
if (spawnSync('go', ['version']).status !== 0) exitWithError('go is not installed');
if (values.peer !== undefined && spawnSync('etcd', ['--version']).status !== 0) exitWithError('etcd is not installed');
if (values.peer !== undefined && values.baseline !== undefined) exitWithError('give either --peer or --baseline');
const launchers: Record<string, string | undefined> = {
  Rollcall: values.executable,
  ...(values.baseline !== undefined && { baseline: join(values.baseline, 'dist/cli/launcher.cjs') }),
};
const stores = [...Object.keys(launchers), ...(values.peer === undefined ? [] : [values.peer])];
const configuration = readSettings();

function readSettings(): string {
  try {
    return configurationOf(values.config);
  } catch (error) {
    return exitWithError(`--config: ${error instanceof Error ? error.message : String(error)}`);
  }
}

async function clusterOf(store: string, directory: string): Promise<MeasuredCluster> {
  const members = await planMembers(3);
  if (store === 'etcd') return new EtcdCluster(directory, members);
  const launcher = launchers[store];
  const cluster: Cluster = new Cluster({
    directory,
    members,
    configuration,
    ...(launcher !== undefined && { launcher: resolve(launcher) }),
    // The client would wait for minutes for a member that has refused its configuration.
    onExit: (id, code) => {
      if (code !== null && code !== 0)
        exitWithError(`member ${id} has ended with code ${code}:\n${cluster.logTail(id)}`);
    },
  });
  return new RollcallCluster(cluster, false);
}

const home = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
process.on('exit', () => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
// An exit also ends the members and the client; a signal alone would leave them running.
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]));
}

const samples: Sample[] = [];
const program = buildClient(home);

function optionsOf(store: string): RoundOptions {
  return {
    program,
    measuredMs,
    restMs: values.quick ? 3_000 : 10_000,
    onSample: (sample) => {
      samples.push({ ...sample, store });
      process.stderr.write(`${store}: ${sample.row}: ${figure(sample.value)} ${sample.unit}\n`);
    },
  };
}

/** Only one cluster runs at a time, and the stores take turns at being first. */
async function alternate(count: number, measure: (round: BenchRound) => Promise<void>): Promise<void> {
  for (let n = 0; n < count; n++) {
    for (const store of n % 2 === 0 ? stores : stores.toReversed()) {
      const directory = join(home, store);
      const cluster = await clusterOf(store, directory);
      try {
        await measure(new BenchRound(cluster, optionsOf(store)));
      } finally {
        // Nobody needs the data again, and a clean stop takes seconds.
        await Promise.all([...cluster.addresses.keys()].map((id) => cluster.kill(id, 'SIGKILL')));
        await cluster.stop();
      }
      rmSync(directory, { recursive: true });
    }
  }
}

const rates = rateRows.filter(({ group }) => chosen.has(group));
if (rates.length > 0 || chosen.has('start') || chosen.has('memory')) {
  await alternate(rounds, async (round) => {
    await round.start(chosen.has('start'));
    if (chosen.has('memory')) {
      await round.memory();
      await round.idle();
    }
    for (const row of rates) await round.rate(row);
    if (chosen.has('sessions')) await round.latency();
  });
}
if (chosen.has('memory') || chosen.has('restart')) {
  await alternate(values.quick ? 1 : rounds, async (round) => {
    await round.start(false);
    await round.fill(instances);
    if (chosen.has('memory')) await round.memory();
    if (!chosen.has('restart')) return;
    // Kill first, so that the restart cannot use files left by a clean shutdown.
    await round.restart('SIGKILL');
    await round.restart('SIGTERM');
  });
}
if (chosen.has('services')) {
  await alternate(values.quick ? 1 : rounds, async (round) => {
    const services = Math.min(instances, 100_000);
    await round.start(false);
    await round.fill(services, services);
    await round.memory();
  });
}
if (values.million) {
  await alternate(1, async (round) => {
    await round.start(false);
    await round.fill(1_000_000);
    await round.memory();
    await round.restart('SIGTERM');
  });
}
process.stdout.write(tableOf(samples, stores) + legend);
