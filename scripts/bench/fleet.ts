// A fleet with rolling deployments, health checks and consumers on every interface. See `--help`.
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { must } from '../../src/base/assert.ts';
import { Cluster } from '../../test/kit/cluster/cluster.ts';
import { launcher as ownLauncher } from '../../test/kit/processes/launcher.ts';
import { exitWithError, integerOption, onInterruption, readOptions } from '../command-line.ts';
import { configurationOf } from './cluster/settings.ts';
import { Instances } from './fleet/instances.ts';
import { lists, mix, observed, planFleetMembers, replicas } from './fleet/parts.ts';

const help = `Usage: npm run bench -- fleet [options]    (Linux; after npm run build)

  --instances N,N   sizes of the fleet, from 1000 to 100000 (default 10000,100000)
  --seconds N       duration of each phase (default 10)
  --part NAME       mix: delays, processor time and memory of three members (default)
                    lists: the cost of a change with watchers of the whole registry
                    replicas: the leader's load with and without read replicas
                    observed: the mix with callers that report, and ten web UIs (needs chromium)
  --against FILE    for observed: also run another build's dist/cli/launcher.cjs, and print the ratio

Exits with 1 if a request fails, or a change does not reach a consumer.
`;
const { values } = readOptions({
  options: {
    instances: { type: 'string', default: '10000,100000' },
    seconds: { type: 'string', default: '10' },
    part: { type: 'string', default: 'mix' },
    against: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  process.stdout.write(help);
  process.exit();
}
const sizes = values.instances.split(',').map((text) => integerOption('instances', text, 1_000));
if (Math.max(...sizes) > 100_000) exitWithError('--instances is above 100000, the limit of /sd/prometheus');
const seconds = integerOption('seconds', values.seconds, 1);
const part =
  new Map(Object.entries({ mix, lists, replicas, observed })).get(values.part) ??
  exitWithError(`--part is "${values.part}", expected mix, lists, replicas or observed`);
if (values.against !== undefined && part !== observed) exitWithError('--against needs --part observed');
if (values.against !== undefined && !existsSync(values.against))
  exitWithError(`--against: ${values.against} does not exist`);
const directory = mkdtempSync(join(tmpdir(), 'rollcall-fleet-'));
process.on('exit', () => rmSync(directory, { recursive: true, force: true }));
onInterruption(() => process.exit(1));

const configuration = configurationOf([
  // One process plays all machines.
  'listen.trustedProxies: [127.0.0.1]',
  'limits.connectionsPerAddressMax: 5000',
  'dns.queriesPerSecondMax: 1000000',
  'dns.ttlSeconds: 0',
  'checks.networks: [127.0.0.1/32]',
]);

async function measure(size: number, launcher: string): Promise<unknown> {
  const members = await planFleetMembers(part === lists ? 1 : 3);
  const cluster = new Cluster({
    directory: mkdtempSync(join(directory, 'run-')),
    members,
    configuration,
    launcher,
  });
  const findLeader = async (): Promise<(typeof members)[number]> => {
    const { leaderId } = await cluster.ready(120_000);
    return must(
      members.find(({ id }) => id === leaderId),
      'the leader',
    );
  };
  const instances = new Instances(members, size, part === lists || part === replicas);
  try {
    cluster.startAll();
    await findLeader();
    process.stdout.write(`\n${size} instances\n`);
    await instances.register();
    return await part({ cluster, leader: await findLeader(), instances, seconds });
  } finally {
    await instances.close();
    await cluster.stop();
  }
}

for (const size of sizes) {
  const own = await measure(size, ownLauncher);
  if (values.against === undefined) continue;
  const ratio = Number(own) / Number(await measure(size, resolve(values.against)));
  process.stdout.write(
    `\nThis build, measured first, needs ${ratio.toFixed(2)} times the processor time of the other.\n`,
  );
}
