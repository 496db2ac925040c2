// A burst of registrations, with and without xDS streams that follow the service.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RollcallClient } from '../../src/client/client.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { planMembers } from '../../test/kit/cluster/member-plan.ts';
import { sleep } from '../../test/kit/fixtures/waiting.ts';
import { onInterruption, readOptions, integerOption } from '../command-line.ts';
import { usageOf } from './cluster/member-figures.ts';

const help = `Usage: npm run bench -- xds [options]    (Linux; after npm run build)

  --streams N     each on a connection of its own, all at one of three members (default 500)
  --instances N   instances of the watched service (default 100)
  --changes N     in a burst (default 1000)
  --rounds N      bursts, alternately with and without streams (default 15)
`;
const { values } = readOptions({
  options: {
    streams: { type: 'string', default: '500' },
    instances: { type: 'string', default: '100' },
    changes: { type: 'string', default: '1000' },
    rounds: { type: 'string', default: '15' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  process.stdout.write(help);
  process.exit();
}
const streams = integerOption('streams', values.streams, 1);
const instances = integerOption('instances', values.instances, 1);
const rounds = integerOption('rounds', values.rounds, 1);
const changes = integerOption('changes', values.changes, 1);
const writers = 16;
const directory = mkdtempSync(join(tmpdir(), 'rollcall-xds-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
onInterruption(() => process.exit(1));

const cluster = new Cluster({ directory, members: await planMembers(3) });
let port = 0;

/** Each registration moves an instance to another port. */
async function burst(client: RollcallClient, service: string): Promise<{ ms: number; revision: number }> {
  const startMs = performance.now();
  let [left, revision] = [changes, 0];
  const write = async (): Promise<void> => {
    while (left-- > 0) {
      const endpoints = [{ name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 1 + (port++ % 65_535) }];
      const instance = { service, id: `i${port % instances}`, endpoints };
      const { header } = await client.register({ instance, lifetime: { persistent: true } });
      revision = Math.max(revision, header.revision);
    }
  };
  await Promise.all(Array.from({ length: writers }, write));
  return { ms: performance.now() - startMs, revision };
}

const median = (all: readonly number[]): number => all.toSorted((a, b) => a - b)[all.length >> 1] ?? 0;

try {
  cluster.startAll();
  const { leaderId } = await cluster.ready(60_000);
  const address = `127.0.0.1:${cluster.members.find(({ id }) => id === leaderId)?.client}`;
  const client = new RollcallClient({ servers: [address] });
  const memory = (): number => usageOf(cluster.pidOf(leaderId) ?? 0).rssMib;
  for (let i = 0; i < 5; i++) await burst(client, 'other');
  const { revision: first } = await burst(client, 'web');
  const before = memory();
  const followers = fork(join(import.meta.dirname, 'xds/streams.ts'), [address, `${streams}`]);
  const heard = async (revision: number): Promise<{ atMs: number; responses: number }> => {
    followers.send(revision);
    return (await once(followers, 'message'))[0] as { atMs: number; responses: number };
  };
  await heard(first);
  const opened = memory();
  const measured = [];
  for (let round = 0; round < rounds; round++) {
    await sleep(1_000);
    const alone = await burst(client, 'other');
    await sleep(1_000);
    const followed = await burst(client, 'web');
    const endMs = Date.now();
    const { atMs, responses } = await heard(followed.revision);
    measured.push({ aloneMs: alone.ms, followedMs: followed.ms, lateMs: atMs - endMs, responses: responses / streams });
  }
  const [aloneMs, followedMs] = [
    median(measured.map((each) => each.aloneMs)),
    median(measured.map((each) => each.followedMs)),
  ];
  const late = measured.map(({ lateMs }) => lateMs);
  const lines = [
    `a burst takes ${aloneMs.toFixed(0)} ms alone, ${followedMs.toFixed(0)} ms with ${streams} streams`,
    `ratio: ${(followedMs / aloneMs).toFixed(2)}`,
    `the last client has the last change ${median(late)} ms later (at most ${Math.max(...late)} ms)`,
    `responses to a client for a burst: ${median(measured.map(({ responses }) => responses)).toFixed(1)}`,
    `MiB of the member before, with streams, at the end: ${[before, opened, memory()].map(Math.round).join(', ')}`,
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  followers.disconnect();
  client.close();
} finally {
  await cluster.stop();
}
