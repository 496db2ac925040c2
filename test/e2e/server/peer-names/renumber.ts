// Runs three members that know each other by name, and gives the names new addresses while clients write. It needs a
// network and a resolver of its own: see peer-names.test.ts.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Load } from '../../../kit/load/load.ts';
import { Cluster } from '../../../kit/cluster/cluster.ts';
import { until, WaitTimeoutError, waitTimeoutMs } from '../../../kit/fixtures/waiting.ts';
import { RegistryStore } from '../../../kit/load/registry-store.ts';
import { NameServer } from './name-server.ts';

const ids = ['a', 'b', 'c'];
const slowMs = 3_000;
const directory = mkdtempSync(join(tmpdir(), 'rollcall-names-'));
const names = new NameServer();
const breaches: string[] = [];

const members = ids.map((id, i) => {
  return { id, client: 7_000 + i, http: 7_100 + i, peer: 7_200, configuration: join(directory, `${id}.yaml`) };
});
const nameOf = (id: string): string => `${id}.members.test`;

/** Where the member listens from its next start on. */
function configure(id: string, address: string): void {
  const own = members.find((member) => member.id === id);
  const initial = members.map(
    (one) => `{id: ${one.id}, peer: "${nameOf(one.id)}:7200", client: "127.0.0.1:${one.client}"}`,
  );
  const listen = `{client: "127.0.0.1:${own?.client}", peer: "${address}:7200", http: "127.0.0.1:${own?.http}"}`;
  const lines = [`memberId: ${id}`, `dataDirectory: ${join(directory, id)}`, `initialMembers: [${initial.join(', ')}]`];
  writeFileSync(join(directory, `${id}.yaml`), [...lines, `listen: ${listen}`, ''].join('\n'));
}

for (const [i, id] of ids.entries()) {
  configure(id, `127.0.1.${i + 1}`);
  names.addresses.set(nameOf(id), `127.0.1.${i + 1}`);
}
const cluster = new Cluster({ directory, members });
const load = new Load({
  clients: 4,
  storeOf: () => new RegistryStore('names'),
  addresses: () => cluster.clientAddresses,
  lanes: 2,
  pauseMs: 10,
  // All members are away at the same time for as long as their start takes.
  writeTimeoutMs: 40_000,
  onBreach: (text) => breaches.push(text),
});

/** Does `step`, then waits until nobody is missing. */
async function tell(what: string, step: (leader: string, follower: string) => Promise<void>): Promise<void> {
  const { leaderId } = await cluster.whole();
  load.beginGap();
  await step(leaderId, ids.find((id) => id !== leaderId) ?? '');
  const startMs = performance.now();
  await cluster.whole();
  const wholeMs = Math.round(performance.now() - startMs);
  process.stdout.write(`${what}: whole ${wholeMs} ms later, no write for ${load.gap.gapMs} ms\n`);
}

/** Restarts a member at another address, and updates its DNS record. */
async function renumber(id: string, address: string): Promise<void> {
  await cluster.kill(id, 'SIGKILL');
  names.addresses.set(nameOf(id), address);
  configure(id, address);
  cluster.start(id);
}

/** Checks that the others keep working while a member's name does not lead to it. */
async function goOnWithout(id: string, renumbered: () => Promise<void>): Promise<void> {
  const before = await cluster.whole();
  await renumbered();
  const { acknowledged } = load;
  const asked = names.askedFor(nameOf(id));
  const hasProgressed = () => load.acknowledged >= acknowledged + 200 && names.askedFor(nameOf(id)) >= asked + 2;
  await until(hasProgressed, `writes, and queries for the address of ${id}`);
  const after = await cluster.statusOf(before.memberId, waitTimeoutMs);
  if (after?.leaderId === before.leaderId && Number(after.term) === Number(before.term)) return;
  breaches.push(`${before.leaderId} led in term ${before.term}, then ${after?.leaderId} in term ${after?.term}`);
}

async function moveAll(): Promise<void> {
  await tell('a follower moves', (_, follower) => renumber(follower, '127.0.2.1'));
  await tell('the leader moves', (leader) => renumber(leader, '127.0.2.2'));
  await tell('the name of a follower is gone for a while', async (_, follower) => {
    await goOnWithout(follower, async () => {
      await renumber(follower, '127.0.3.1');
      names.addresses.delete(nameOf(follower));
    });
    names.addresses.set(nameOf(follower), '127.0.3.1');
  });
  await tell(`a follower moves while names are found after ${slowMs} ms`, async (_, follower) => {
    names.delayMs = slowMs;
    await goOnWithout(follower, () => renumber(follower, '127.0.4.1'));
    names.delayMs = 0;
  });
  await tell('all move at once', async () => {
    await Promise.all(ids.map((id) => cluster.kill(id, 'SIGKILL')));
    await Promise.all(ids.map((id, i) => renumber(id, `127.0.5.${i + 1}`)));
  });
}

async function main(): Promise<number> {
  let isClean = false;
  try {
    await names.listen('127.0.0.53');
    cluster.startAll();
    await cluster.whole();
    load.start();
    await moveAll();
    await load.pause();
    await cluster.converged();
    const checked = await load.check(new Map(members.map(({ id, client }) => [id, `127.0.0.1:${client}`])));
    for (const violation of breaches) process.stdout.write(`BREACH: ${violation}\n`);
    process.stdout.write(`${load.acknowledged} acknowledged writes, ${checked} ids checked, ${load.unknown} failed\n`);
    isClean = breaches.length === 0 && load.unknown === 0;
    return isClean ? 0 : 1;
  } catch (error) {
    if (!(error instanceof WaitTimeoutError)) throw error;
    for (const id of ids) process.stdout.write(`${id} said last:\n${cluster.logTail(id, 5)}\n`);
    process.stdout.write(`BREACH: ${error.message}\n`);
    return 1;
  } finally {
    load.close();
    names.close();
    await cluster.stop();
    if (isClean) rmSync(directory, { recursive: true, force: true });
    else process.stdout.write(`data and logs: ${directory}\n`);
  }
}

// The members end with this process.
process.once('SIGTERM', () => process.exit(1));
process.exitCode = await main();
