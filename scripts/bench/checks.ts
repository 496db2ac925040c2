// Measures the cost of health checks on three members, and the time to detect that all instances fail. See `--help`.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { RollcallClient } from '../../src/client/client.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { readOptions, integerOption } from '../command-line.ts';
import { usageOf } from './cluster/member-figures.ts';

const help = `Usage: npm run bench -- checks [options]    (after npm run build)

  --instances N   default 10000
  --kind KIND     check type: tcp or http (default tcp)
  --seconds N     duration of each measurement (default 30)
`;

const { values } = readOptions({
  options: {
    instances: { type: 'string', default: '10000' },
    kind: { type: 'string', default: 'tcp' },
    seconds: { type: 'string', default: '30' },
    help: { type: 'boolean', default: false },
  },
});

const service = 'checked';
/** Maximum instances per registration request. */
const batchMax = 200;
const startMsMax = 60_000;
const failedMsMax = 120_000;

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Measures each member's CPU use, in percent of a core, and the growth of the log. */
async function measure(cluster: Cluster, client: RollcallClient, seconds: number): Promise<string> {
  const usages = (): number[] => cluster.members.map(({ id }) => usageOf(cluster.pidOf(id) ?? 0).cpuMs);
  const commit = async (): Promise<number> => (await client.status()).commitIndex;
  const [before, from] = [usages(), await commit()];
  await pause(seconds * 1_000);
  const shares = usages().map((ms, i) => `${((ms - (before[i] ?? 0)) / seconds / 10).toFixed(1)} %`);
  return `${shares.join(', ')} of a core; ${(await commit()) - from} entries in the log`;
}

async function register(client: RollcallClient, count: number, kind: 'tcp' | 'http', port: number): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
  for (let from = 0; from < count; from += batchMax) {
    const ids = Array.from({ length: Math.min(batchMax, count - from) }, (_, i) => `checked-${from + i}`);
    const instances = ids.map((id) => ({ service, id, endpoints, check: { kind } }));
    await client.batchRegister({ instances, lifetime: { persistent: true } });
  }
}

async function main(): Promise<void> {
  if (values.help) return say(help.trimEnd());
  const count = integerOption('instances', values.instances, 1);
  const seconds = integerOption('seconds', values.seconds, 1);
  const kind = values.kind === 'http' ? 'http' : 'tcp';
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-checks-'));
  const cluster = new Cluster({ directory, members: await planMembers(3) });
  const client = new RollcallClient({ servers: cluster.clientAddresses.join(), callTimeoutMs: startMsMax });
  let connections = 0;
  const instances = createServer((_, response) => response.end()).listen(0, '127.0.0.1');
  instances.on('connection', () => connections++);
  try {
    await once(instances, 'listening');
    cluster.startAll();
    await cluster.ready(startMsMax);
    say(`without instances: ${await measure(cluster, client, seconds)}`);
    await register(client, count, kind, (instances.address() as AddressInfo).port);
    // Wait out the initial burst of checks.
    await pause(startMsMax / 2);
    const before = connections;
    say(`${count} instances with ${kind}: ${await measure(cluster, client, seconds)}`);
    say(`checks a second: ${Math.round((connections - before) / seconds)}`);
    instances.closeAllConnections();
    instances.close();
    const startMs = performance.now();
    while ((await client.resolve(service, { limit: 1 })).callable > 0) {
      if (performance.now() - startMs > failedMsMax) throw new Error('some instances still count as working');
      await pause(100);
    }
    say(`all count as failing after ${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
  } finally {
    client.close();
    instances.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

await main();
