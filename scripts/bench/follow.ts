// The processor time that a member spends on sending one change to many Follow streams, beside Watch streams.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RollcallClient } from '../../src/client/client.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { sleep } from '../../test/kit/fixtures/waiting.ts';
import { integerOption, onInterruption, readOptions } from '../command-line.ts';
import { usageOf } from './cluster/member-figures.ts';
import { type Method, openStreams } from './follow/streams.ts';

const help = `Usage: npm run bench -- follow [options]    (Linux; after npm run build)

  --streams N     each on a connection of its own (default 1000)
  --instances N   instances of the service (default 100)
  --changes N     per round; all streams acknowledge each before the next (default 20)
  --rounds N      for each method, alternately (default 3)
`;
const { values } = readOptions({
  options: {
    streams: { type: 'string', default: '1000' },
    instances: { type: 'string', default: '100' },
    changes: { type: 'string', default: '20' },
    rounds: { type: 'string', default: '3' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  process.stdout.write(help);
  process.exit();
}
const count = integerOption('streams', values.streams, 1);
const instances = integerOption('instances', values.instances, 1);
const changes = integerOption('changes', values.changes, 1);
const rounds = integerOption('rounds', values.rounds, 1);
const directory = mkdtempSync(join(tmpdir(), 'rollcall-follow-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
onInterruption(() => process.exit(1));

const configuration = `limits: {connectionsPerAddressMax: ${2 * count + 10}}`;
const cluster = new Cluster({ directory, members: await planMembers(1), configuration });
const address = `127.0.0.1:${cluster.members[0]?.client}`;
const client = new RollcallClient({ servers: [address] });
let turn = 0;

/** Moves an instance to another port, and returns the revision. */
async function change(): Promise<number> {
  const endpoints = [{ name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 1 + (turn++ % 65_535) }];
  const instance = { service: 'web', id: `web-${turn % instances}`, endpoints };
  return (await client.register({ instance, lifetime: { persistent: true } })).header.revision;
}

/** Milliseconds of processor time for each change. */
async function measure(method: Method, pid: number): Promise<number> {
  const streams = await openStreams(address, method, count);
  const deliver = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i++) {
      const revision = await change();
      while (streams.oldestRevision() < revision) await sleep(5);
    }
  };
  await deliver(5);
  const before = usageOf(pid).cpuMs;
  await deliver(changes);
  const spentMs = usageOf(pid).cpuMs - before;
  streams.close();
  return spentMs / changes;
}

try {
  cluster.startAll();
  const pid = cluster.pidOf((await cluster.ready(60_000)).leaderId) ?? 0;
  for (let i = 0; i < instances; i++) await change();
  for (let round = 1; round <= rounds; round++) {
    const [watch, follow] = [await measure('Watch', pid), await measure('Follow', pid)];
    const times = `Watch ${watch.toFixed(1)} ms, Follow ${follow.toFixed(1)} ms`;
    process.stdout.write(`round ${round}: ${times} for each change; ratio ${(follow / watch).toFixed(2)}\n`);
  }
} finally {
  client.close();
  await cluster.stop();
}
