// Benchmarks the Consul API, alternating between three members and three Consul servers. See `--help`.
import { mkdtempSync, rmSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { onInterruption, readOptions, integerOption } from '../command-line.ts';
import { Clients } from './consul/clients.ts';
import { type Servers, startConsul, startRollcall } from './consul/servers.ts';
import { quantile, usageOf } from './cluster/member-figures.ts';

const help = `Usage: npm run bench -- consul [options]    (Linux; after npm run build)

  --consul FILE     the Consul executable to compare with
  --rounds N        alternating rounds per store (default 5)
  --waiting N       hold N blocking queries for 500 services on one member, Rollcall only (default 0: skip)
`;

const { values } = readOptions({
  options: {
    consul: { type: 'string' },
    rounds: { type: 'string', default: '5' },
    waiting: { type: 'string', default: '0' },
    help: { type: 'boolean', default: false },
  },
});

const registrations = 2_000;
const reads = 5_000;
const lanes = 32;
const instancesRead = 10;
const waitingQueries = 1_000;
const changes = 3;

interface Round {
  readonly registered: number;
  readonly read: number;
  readonly wokenMs: number;
  readonly cpuMs: number;
}

function tell(line: string): void {
  process.stdout.write(`${line}\n`);
}

function cpuOf({ pids }: Servers): number {
  return pids.reduce((sum, pid) => sum + usageOf(pid).cpuMs, 0);
}

async function measured(servers: Servers, round: number): Promise<Round> {
  const clients = new Clients(servers.urls, waitingQueries);
  const cpuMs = cpuOf(servers);
  const registered = await clients.register(`new-${round}`, registrations, lanes);
  await clients.register('read', instancesRead, 1);
  const read = await clients.read('read', reads, lanes);
  const { lastMs } = await clients.wake(['read'], waitingQueries, changes);
  return { registered, read, wokenMs: lastMs, cpuMs: cpuOf(servers) - cpuMs };
}

async function compare(all: readonly Servers[], rounds: number): Promise<void> {
  const found = new Map<string, Round[]>(all.map(({ name }) => [name, []]));
  for (let round = 0; round < rounds; round++) {
    for (const servers of all) found.get(servers.name)?.push(await measured(servers, round));
  }
  tell(
    '| | registrations a second | health queries a second | change to 1,000 waiting queries, ms | processor time, s |',
  );
  tell('|---|---|---|---|---|');
  for (const [name, each] of found) {
    const middle = (of: (round: Round) => number): string => quantile(each.map(of), 0.5).toFixed(0);
    const cpu = (
      quantile(
        each.map(({ cpuMs }) => cpuMs),
        0.5,
      ) / 1_000
    ).toFixed(1);
    const cells = [middle((one) => one.registered), middle((one) => one.read), middle((one) => one.wokenMs), cpu];
    tell(`| ${name} | ${cells.join(' | ')} |`);
  }
}

async function letWait({ pids, urls }: Servers, queries: number): Promise<void> {
  const [url = ''] = urls;
  const [pid = 0] = pids;
  const services = Array.from({ length: 500 }, (_, i) => `waits-${i}`);
  const clients = new Clients([url], queries + 1);
  for (const service of services) await clients.register(service, 1, 1);
  const before = usageOf(pid);
  const { firstMs, lastMs, others } = await clients.wake(services, queries, 10);
  const after = usageOf(pid);
  tell(
    `${queries} waiting queries on one member, for ${services.length} services: a change reaches the first one ` +
      `after ${firstMs.toFixed(0)} ms and the last one of its service after ${lastMs.toFixed(0)} ms; ` +
      `${others} others woke; ` +
      `${(after.rssMib - before.rssMib).toFixed(0)} MiB more memory, ` +
      `${((after.cpuMs - before.cpuMs) / 1_000).toFixed(1)} s of processor time in all`,
  );
}

async function main(): Promise<void> {
  if (values.help) return void process.stdout.write(help);
  const rounds = integerOption('rounds', values.rounds);
  const waiting = integerOption('waiting', values.waiting);
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-consul-'));
  const all: Servers[] = [];
  const stop = (): Promise<unknown> => Promise.all(all.map((servers) => servers.stop()));
  onInterruption(() => void stop());
  try {
    all.push(await startRollcall(join(directory, 'rollcall')));
    tell(`Servers and clients on one machine, ${cpus().length} cores, Node ${process.version}:`);
    const [rollcall] = all;
    if (waiting > 0 && rollcall !== undefined) await letWait(rollcall, waiting);
    if (values.consul !== undefined) all.push(await startConsul(values.consul, join(directory, 'consul')));
    if (rounds > 0) await compare(all, rounds);
  } finally {
    await stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

await main();
