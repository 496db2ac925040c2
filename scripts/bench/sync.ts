// Measures a sync between three members and three servers of Consul. `--help` says how to call it.
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { RollcallClient } from '../../src/client/client.ts';
import { directions, statusIn, syncNamespace } from '../../src/domain/sync-status.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { killOnExit, launcher } from '../../test/kit/processes/launcher.ts';
import { readOptions, integerOption } from '../command-line.ts';
import { startConsul } from './consul/servers.ts';
import { usageOf } from './cluster/member-figures.ts';

const help = `Usage: npm run bench -- sync --consul FILE [options]    (Linux; after npm run build)

  --consul FILE     the Consul executable
  --services N      on each side, with 20 instances each (default 1000)
  --import-only     skip the export
`;

const { values } = readOptions({
  options: {
    consul: { type: 'string' },
    services: { type: 'string', default: '1000' },
    'import-only': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

const perService = 20;
/** Long enough for the sync to read its target twice. */
const quietMs = 120_000;
const betweenChangesMs = 3_000;
const copyMsMax = 900_000;

interface Sides {
  readonly client: RollcallClient;
  readonly servers: string;
  readonly url: string;
  readonly directory: string;
}

async function addThere({ url }: Sides, service: string, ids: readonly number[]): Promise<void> {
  const node = { Node: `node-${service}`, Address: '10.0.0.1' };
  const instances = ids.map((id) => ({ ID: `${service}-${id}`, Service: service, Port: 8_000 + id, Tags: ['v1'] }));
  const steps = [
    { Node: { Verb: 'set', Node: node } },
    ...instances.map((each) => ({ Service: { Verb: 'set', Node: node.Node, Service: each } })),
  ];
  const response = await fetch(`${url}/v1/txn`, { method: 'PUT', body: JSON.stringify(steps) });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

async function addHere({ client }: Sides, service: string, ids: readonly number[]): Promise<void> {
  const instances = ids.map((id) => {
    const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.2', port: 8_000 + id }];
    return { service, id: `${service}-${id}`, endpoints, tags: ['v1'] };
  });
  await client.batchRegister({ instances, lifetime: { persistent: true } });
}

async function measure(sides: Sides, direction: 'import' | 'export', services: number): Promise<string> {
  const { client, directory, servers, url } = sides;
  const add = direction === 'import' ? addThere : addHere;
  const ids = Array.from({ length: perService }, (_, i) => i);
  for (let i = 0; i < services; i++) await add(sides, `${direction}-${i}`, ids);
  const file = join(directory, `${direction}.yaml`);
  writeFileSync(
    file,
    JSON.stringify({ registries: { [direction]: { kind: 'consul', url, [direction]: [`${direction}-*`] } } }),
  );
  const seconds = async (what: string, isDone: () => Promise<boolean>): Promise<string> => {
    const beganMs = performance.now();
    // The growing pauses of `until` would add to the measured time.
    for (; !(await isDone()); await pause(20)) {
      if (performance.now() - beganMs > copyMsMax) throw new Error(`waited ${copyMsMax} ms in vain for ${what}`);
    }
    return `${((performance.now() - beganMs) / 1_000).toFixed(1)} s`;
  };
  const sync = spawn(process.execPath, [launcher, '--server', servers, 'sync', '--config', file], { stdio: 'ignore' });
  killOnExit(sync);
  const first = await seconds('the first copy', async () => {
    const { entry } = await client.config.get(direction, { namespace: syncNamespace });
    return statusIn(direction, entry?.text ?? '')?.directions[0]?.copies === services * perService;
  });
  const before = usageOf(sync.pid ?? 0);
  await pause(quietMs);
  const after = usageOf(sync.pid ?? 0);
  const changes: string[] = [];
  for (const position of [0.1, 0.3, 0.5, 0.7, 0.9]) {
    const service = `${direction}-${Math.floor(position * services)}`;
    await add(sides, service, [perService]);
    const there = async (): Promise<unknown> => (await fetch(`${url}/v1/health/service/${service}`)).json();
    const copies = async (): Promise<readonly unknown[]> =>
      direction === 'import' ? (await client.discover({ service })).instances : ((await there()) as unknown[]);
    changes.push(await seconds('the change', async () => (await copies()).length > perService));
    await pause(betweenChangesMs);
  }
  sync.kill('SIGKILL');
  const share = ((100 * (after.cpuMs - before.cpuMs)) / quietMs).toFixed(1);
  return `| ${direction} | ${first} | ${changes.join(', ')} | ${after.rssMib.toFixed(0)} MiB | ${share} % of a core |`;
}

async function main(program: string): Promise<void> {
  const services = integerOption('services', values.services);
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-sync-'));
  const cluster = new Cluster({ directory, members: await planMembers(3) });
  const consul = await startConsul(program, join(directory, 'consul'));
  const client = new RollcallClient({ servers: cluster.clientAddresses });
  try {
    cluster.startAll();
    await cluster.ready(60_000);
    const sides = { client, directory, servers: cluster.clientAddresses.join(), url: consul.urls[0] ?? '' };
    process.stdout.write(
      '| | first copy | five single changes | memory | while nothing changes |\n|---|---|---|---|---|\n',
    );
    for (const direction of values['import-only'] ? (['import'] as const) : directions)
      process.stdout.write(`${await measure(sides, direction, services)}\n`);
  } finally {
    client.close();
    await Promise.all([cluster.stop(), consul.stop()]);
    rmSync(directory, { recursive: true, force: true });
  }
}

if (values.help || values.consul === undefined) process.stdout.write(help);
else await main(values.consul);
