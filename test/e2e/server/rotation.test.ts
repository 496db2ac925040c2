// Replaces the CAs of a running cluster as docs/operating/tls.md says.
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { eventually, sleep, until } from '../../kit/fixtures/waiting.ts';
import { readText } from '../../kit/project/project.ts';

// The consensus thread of a process reloads the files by itself.
const cluster = await startCluster({ size: 3, tls: true, processes: true });
/** What members and clients read. */
const machines = cluster.scratch.file('tls');
/** The operator's folder, from which changed files are copied to the machines. */
const folder = cluster.scratch.file('operator');
cpSync(machines, folder, { recursive: true });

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

const instance = (service: string, id: string) => ({
  service,
  id,
  endpoints: [{ name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 80 }],
});

/** Starts continuous client load. A failed call ends it, and `stop` then rejects. */
async function startLoad() {
  const [writer, reader, watcher, holder] = [cluster.client(), cluster.client(), cluster.client(), cluster.client()];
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
    return lost;
  };
  /** Resolves once each kind of call has succeeded ten more times. */
  const progress = async () => {
    const before = Object.values(calls);
    await Promise.race([
      running,
      until(() => Object.values(calls).every((count, i) => count >= (before[i] ?? 0) + 10)),
    ]);
  };
  return { progress, stop };
}

it('CAs are rotated under load without failed calls or data loss, and the old ones are rejected', async () => {
  const { ca, certificate, key } = cluster.tls;
  // It stays connected, and never gets a new certificate.
  const late = cluster.client({
    tls: { ca, certificate: readFileSync(certificate, 'utf8'), key: readFileSync(key, 'utf8') },
  });
  const load = await startLoad();
  const renewals = (): number[] => cluster.members.map(({ id }) => cluster.logOf(id).split('uses renewed').length);
  const steps = stepsOfPage();
  expect(steps.length).toBe(3);
  for (const { command, files } of steps) {
    await late.discover({ service: 'held' });
    expect(await cli(...command.split(' ').slice(1), '--directory', folder)).toMatchObject({ exitCode: 0 });
    const before = renewals();
    copyToMachines(files);
    await eventually(() => expect(renewals().filter((count, i) => count === before[i])).toEqual([]));
    await load.progress();
  }
  await expect(late.discover({ service: 'held' })).rejects.toThrow('is not accepted');
  // Each member accepts a new connection, and reaches the leader for a linearizable read.
  for (const servers of cluster.clientAddresses) await cluster.client({ servers }).discover({ service: 'held' });
  expect(await load.stop()).toEqual([]);
});
