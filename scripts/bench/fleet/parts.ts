import { loadavg } from 'node:os';
import { freePorts } from '../../../test/kit/fixtures/free-ports.ts';
import type { Cluster } from '../../../test/kit/cluster/cluster.ts';
import { type MemberPlan, planMembers } from '../../../test/kit/cluster/member-plan.ts';
import { sleep, until } from '../../../test/kit/fixtures/waiting.ts';
import { startBrowser } from '../../../test/kit/support/ui/browser.ts';
import { type Usage, usageOf } from '../cluster/member-figures.ts';
import { Consumers, critical, filteredServices } from './consumers.ts';
import type { Instances } from './instances.ts';
import { nth, range, Tasks } from './tasks.ts';

export interface Fleet {
  readonly cluster: Cluster;
  readonly leader: MemberPlan;
  readonly instances: Instances;
  /** Of each measured phase. */
  readonly seconds: number;
}

export async function planFleetMembers(count: number): Promise<MemberPlan[]> {
  const ports = await freePorts(count);
  return (await planMembers(count, true)).map((plan, i) => ({ dns: ports[i], ...plan }));
}

/** The whole fleet: its cost as each kind of load is added, and the delay of each consumer. */
export async function mix(fleet: Fleet): Promise<void> {
  const { cluster, instances } = fleet;
  const [heartbeats, consumers] = [new Tasks(), new Consumers(cluster.members)];
  printHead(...costColumns);
  instances.startHeartbeats(heartbeats);
  await printCost(fleet, 'sessions and checks');
  await consumers.startAll(instances.services);
  await printCost(fleet, 'with consumers');
  await whileChanging(fleet, consumers, 'with deployments and failures');
  printHead('delay to', 'samples', 'median', '95 %', 'maximum');
  for (const row of consumers.delays.rows()) printRow(...row);
  await finish(consumers.tasks, heartbeats);
}

/** The changing fleet, with callers that report and ten web UIs. Returns the members' processor time, ms a second. */
export async function observed(fleet: Fleet): Promise<number> {
  const { cluster, instances } = fleet;
  const [heartbeats, consumers] = [new Tasks(), new Consumers(cluster.members, true)];
  printHead(...costColumns);
  instances.startHeartbeats(heartbeats);
  await consumers.startAll(instances.services);
  const browser = await startBrowser();
  try {
    for (const tab of range(10))
      await (await browser.newPage()).goto(`http://127.0.0.1:${nth(cluster.members, tab).web}/`);
    // Fills the minute of call figures.
    await sleep(60_000);
    return await whileChanging(fleet, consumers, 'with reports and ten web UIs');
  } finally {
    await browser.close();
    await finish(consumers.tasks, heartbeats);
  }
}

/** The cost of a change for one member, with watchers of each list of the whole registry. */
export async function lists(fleet: Fleet): Promise<void> {
  const [perSecond, scraped] = [2, '/sd/prometheus'];
  const cases: (readonly [number, string])[] = [
    [0, ''],
    [10, critical],
    [10, filteredServices],
    [10, 'catalog/services'],
    [10, 'catalog/nodes'],
    [1, 'health/state/any'],
    [1, scraped],
  ];
  printHead('watchers', 'processor time for a replacement', 'responses for it', 'size of one', 'load average');
  for (const [count, path] of cases) {
    const [changes, consumers] = [new Tasks(), new Consumers([fleet.leader])];
    const watch = (): Promise<void> =>
      path === scraped ? consumers.scrape(path, 1_000 / perSecond) : consumers.block(path);
    await Promise.all(range(count).map(watch));
    Object.assign(consumers.received, { bytes: 0, responses: 0 });
    let replaced = 0;
    changes.every(perSecond, () => fleet.instances.replaceNext(() => replaced++));
    const { cpuMs } = nth(await usagePerSecond(fleet), 0);
    const { bytes, responses } = consumers.received;
    const figures = [
      `${(cpuMs / perSecond).toFixed(1)} ms`,
      (responses / replaced).toFixed(1),
      `${Math.round(bytes / responses || 0)} bytes`,
    ];
    printRow(count === 0 ? 'none' : `${count} of ${path}`, ...figures, load());
    await finish(changes, consumers.tasks);
  }
}

/** The leader's load with the same changes, while the consumers are absent, at the leader, or at two read replicas. */
export async function replicas(fleet: Fleet): Promise<void> {
  const { cluster, instances, leader } = fleet;
  const phase = async (name: string, members?: readonly MemberPlan[]): Promise<void> => {
    const consumers = members && new Consumers(members);
    await consumers?.startAll(instances.services);
    await whileChanging(fleet, consumers, name);
    if (consumers !== undefined) await finish(consumers.tasks);
  };
  printHead(...costColumns);
  await phase('consumers at the leader', [leader]);
  await phase('no consumers');
  const added = (await planFleetMembers(2)).map((plan, i) => ({ ...plan, id: `replica-${i}` }));
  for (const plan of added) cluster.join(plan, ['--read-replica']);
  await cluster.whole(120_000);
  await phase('two replicas, with the consumers', added);
  await phase('two replicas, no consumers');
}

/** Measures a phase in which one instance in 5,000 is replaced each second, and waits for the consumers. */
async function whileChanging(fleet: Fleet, consumers: Consumers | undefined, name: string): Promise<number> {
  const { instances } = fleet;
  const changes = new Tasks();
  changes.every(instances.services.length / 500, () =>
    instances.replaceNext((service, address) => consumers?.expectInstance(service, address)),
  );
  changes.every(1, () => instances.failCheck((id) => consumers?.expectFailure(id)));
  const cpuMs = await printCost(fleet, name);
  await finish(changes);
  const pending = (): readonly string[] => consumers?.delays.pending ?? [];
  await until(() => pending().length === 0, 'all changes', 30_000).catch(() =>
    fail(`${pending().length} changes did not reach ${[...new Set(pending())].join(', ')} within 30 s`),
  );
  return cpuMs;
}

const costColumns = ['phase', '% of a core: leader, others', 'MiB: leader, others', 'load average'];
const warmUpMs = 3_000;

/** Returns the processor time of all members, ms a second. */
async function printCost(fleet: Fleet, name: string): Promise<number> {
  const usages = await usagePerSecond(fleet);
  const shares = usages.map(({ cpuMs }) => (cpuMs / 10).toFixed(1));
  printRow(name, shares.join(', '), usages.map(({ rssMib }) => rssMib.toFixed(0)).join(', '), load());
  if ((await fleet.cluster.leader(60_000)) !== fleet.leader.id) fail('the leader has changed');
  return usages.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
}

/** The leader comes first. */
async function usagePerSecond({ cluster, leader, seconds }: Fleet): Promise<Usage[]> {
  const members = [leader, ...cluster.members.filter((member) => member !== leader)];
  const read = (): Usage[] => members.map(({ id }) => usageOf(cluster.pidOf(id) ?? 0));
  await sleep(warmUpMs);
  const [before, startMs] = [read(), performance.now()];
  await sleep(seconds * 1_000);
  const elapsed = (performance.now() - startMs) / 1_000;
  return read().map(({ cpuMs, rssMib }, i) => ({ cpuMs: (cpuMs - (before[i]?.cpuMs ?? 0)) / elapsed, rssMib }));
}

async function finish(...all: readonly Tasks[]): Promise<void> {
  for (const tasks of all) {
    await tasks.stop();
    for (const [text, count] of tasks.failures) fail(`${count} times: ${text}`);
  }
}

function fail(text: string): void {
  process.stderr.write(`failed: ${text}\n`);
  process.exitCode = 1;
}

/** Above the number of cores, delays include the wait for a processor. */
function load(): string {
  return (loadavg()[0] ?? 0).toFixed(1);
}

function printHead(...titles: readonly string[]): void {
  process.stdout.write(`\n| ${titles.join(' | ')} |\n|${'---|'.repeat(titles.length)}\n`);
}

function printRow(...cells: readonly string[]): void {
  process.stdout.write(`| ${cells.join(' | ')} |\n`);
}
