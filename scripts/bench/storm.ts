// Many clients connect to a cluster that has just started again, and open their watches at once.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { buildClient, runJob } from './cluster/load-client.ts';
import { configurationOf } from './cluster/settings.ts';
import { onInterruption, readOptions, integerOption } from '../command-line.ts';
import { lateness, rise, type Scrape, scrape } from './cluster/scrape.ts';
import { usageOf } from './cluster/member-figures.ts';

const help = `Usage: npm run bench -- storm [options]    (Linux and Go; after npm run build)

  --connections N   each with one watch, over three members (default 10000)
  --wire NAME       listen.wire of the members (default rollcall)
`;
const { values } = readOptions({
  options: {
    connections: { type: 'string', default: '10000' },
    wire: { type: 'string', default: 'rollcall' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  process.stdout.write(help);
  process.exit();
}
const connections = integerOption('connections', values.connections, 1);
const startMsMax = 60_000;
const directory = mkdtempSync(join(tmpdir(), 'rollcall-storm-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
onInterruption(() => process.exit(1));

const members = await planMembers(3);
// All clients have the same address here.
const configuration = configurationOf([`listen.wire: ${values.wire}`, 'limits.connectionsPerAddressMax: 5000']);
const cluster = new Cluster({ directory, members, configuration });
const scrapes = (): Promise<Scrape[]> => Promise.all(members.map(({ http }) => scrape(http)));
const cpuMs = (): number => members.reduce((sum, { id }) => sum + usageOf(cluster.pidOf(id) ?? 0).cpuMs, 0);

async function start(): Promise<void> {
  cluster.startAll();
  await cluster.ready(startMsMax);
}

try {
  const program = buildClient(directory);
  await start();
  await Promise.all(members.map(({ id }) => cluster.kill(id, 'SIGKILL')));
  await start();
  const before = { scrapes: await scrapes(), ms: performance.now(), cpuMs: cpuMs() };
  const addresses = cluster.clientAddresses;
  const job = { store: 'Rollcall', kind: 'watch', addresses, connections, lanes: 1, measuredMs: 2_000 } as const;
  await runJob(program, job, cpuMs, () => {
    const [ms, cpu] = [performance.now() - before.ms, cpuMs() - before.cpuMs].map(Math.round);
    process.stdout.write(`${connections} watches are open after ${ms} ms, for ${cpu} ms of the members' processors\n`);
  });
  for (const [n, after] of (await scrapes()).entries()) {
    const [id, first] = [members[n]?.id ?? '', before.scrapes[n] ?? after];
    const peakKib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${cluster.pidOf(id)}/status`, 'utf8'))?.[1]);
    const lateMs = Math.max(
      ...['heartbeat-sent', 'heartbeat-heard'].map((what) => lateness(first, after, what).maxMs || 0),
    );
    const terms = rise(first, after, 'rollcall_raft_term');
    process.stdout.write(
      `${id}: at most ${Math.round(peakKib / 1_024)} MiB, heartbeats at most ${lateMs} ms late, ${terms} new terms\n`,
    );
  }
} finally {
  await cluster.stop();
}
