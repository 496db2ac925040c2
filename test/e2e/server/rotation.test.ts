// Replaces the CAs of a running cluster as docs/operating/tls.md says.
import { copyFileSync, cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import { readText } from '../../kit/project/project.ts';

const directory = mkdtempSync(join(tmpdir(), 'rollcall-rotation-'));
/** The operator's folder. */
const folder = join(directory, 'operator');
/** What members and clients read: the same folders, as they were copied last. */
const machines = join(directory, 'machines');
const onMachine = (text: string): string => text.replaceAll(folder, machines);
const cleanups: (() => unknown)[] = [() => rmSync(directory, { recursive: true, force: true })];
afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

/** The commands of the page, and the files that it tells to copy after each. */
function stepsOfPage(): { readonly command: string; readonly files: readonly string[] }[] {
  const [, section = ''] = readText('docs/operating/tls.md').split('## Replace the authorities\n');
  const commands = blocksOf(section).flatMap(({ text }) => stepsOf(text));
  const texts = section.split(/^```\n.*?^```$/ms).slice(1);
  return commands.map(({ command }, i) => ({
    command,
    files: [...(texts[i] ?? '').matchAll(/`([\w-]+\.(?:crt|key))`/g)].map(([, file = '']) => file),
  }));
}

function copyToMachines(files: readonly string[]): void {
  for (const entry of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    const isNamed = files.some((file) => entry.endsWith(`/${file}`)) && !entry.startsWith('authority');
    if (isNamed && existsSync(join(machines, entry))) copyFileSync(join(folder, entry), join(machines, entry));
  }
}

type Files = Readonly<Record<'ca' | 'certificate' | 'key', string>>;

async function startCluster(): Promise<{ readonly cluster: Cluster; readonly tls: Files }> {
  const members = await planMembers(3);
  const { configurations, client } = await makeTls(folder, members);
  cpSync(folder, machines, { recursive: true });
  const configuration = new Map([...configurations].map(([id, text]) => [id, onMachine(text)]));
  const cluster = new Cluster({ directory, members, configuration });
  cleanups.push(() => cluster.stop());
  cluster.startAll();
  await cluster.leader(60_000);
  const tls = {
    ca: onMachine(client.ROLLCALL_CA),
    certificate: onMachine(client.ROLLCALL_CERTIFICATE),
    key: onMachine(client.ROLLCALL_KEY),
  };
  return { cluster, tls };
}

const instance = (service: string, id: string) => ({
  service,
  id,
  endpoints: [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }],
});

/** Starts continuous client load. A failed call ends it, and `stop` then rejects. */
async function startLoad(servers: readonly string[], tls: Files) {
  const clients = [1, 2, 3, 4].map(() => new RollcallClient({ servers, tls }));
  const [writer, reader, watcher, holder] = clients as [RollcallClient, RollcallClient, RollcallClient, RollcallClient];
  cleanups.push(() => clients.forEach((client) => client.close()));
  const lost: string[] = [];
  const session = holder.openSession({ onLost: ({ cause }) => lost.push(`the session: ${cause}`) });
  await session.register(instance('held', 'a'));
  await writer.register({ instance: instance('held', 'b'), lifetime: { persistent: true } });
  let isOver = false;
  const calls = { written: 0, read: 0, watched: 0 };
  const repeat = async (call: () => Promise<unknown>): Promise<void> => {
    for (; !isOver; await sleep(10)) await call();
  };
  const watch = watcher.watch();
  const running = Promise.all([
    repeat(async () => {
      const lifetime = { persistent: true } as const;
      await writer.register({ instance: instance('written', `${calls.written++ % 10}`), lifetime });
    }),
    repeat(async () => {
      const { instances } = await reader.discover({ service: 'held' });
      if (instances.length !== 2) lost.push(`an answer with ${instances.length} instances`);
      calls.read += 1;
    }),
    (async () => {
      for await (const { events } of watch) {
        calls.watched += events.length;
        lost.push(...events.filter(({ kind }) => kind !== 'put').map(({ kind }) => `the watch: ${kind}`));
      }
    })(),
  ]);
  running.catch(() => undefined);
  const stop = async () => {
    isOver = true;
    watch.close();
    await running;
    return { calls, lost };
  };
  return { stop };
}

it('CAs are rotated under load without failed calls or data loss, and the old ones are rejected', async () => {
  const { cluster, tls } = await startCluster();
  const { ca } = tls;
  const old = { ca, certificate: readFileSync(tls.certificate, 'utf8'), key: readFileSync(tls.key, 'utf8') };
  // It stays connected, and never gets a new certificate.
  const late = new RollcallClient({ servers: cluster.clientAddresses, tls: old });
  cleanups.push(() => late.close());
  const load = await startLoad(cluster.clientAddresses, tls);
  const renewals = (): number[] =>
    cluster.members.map(({ id }) => readFileSync(cluster.logFileOf(id), 'utf8').split('uses renewed').length);
  const steps = stepsOfPage();
  expect(steps.length).toBe(3);
  for (const { command, files } of steps) {
    await late.discover({ service: 'held' });
    await runCommand([...command.split(' ').slice(1), '--directory', folder], 60_000);
    const before = renewals();
    copyToMachines(files);
    await until(async () =>
      renewals().every((count, i) => count > (before[i] ?? 0)) ? true : undefined, 'all members to use the new files');
  }
  await expect(late.discover({ service: 'held' })).rejects.toThrow('is not accepted');
  await cluster.whole(60_000);
  const { calls, lost } = await load.stop();
  expect(lost).toEqual([]);
  expect(Math.min(...Object.values(calls))).toBeGreaterThan(20);
});
