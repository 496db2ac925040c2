// The guide's service in workers of node:cluster, which is also what PM2 uses.
import cluster, { type Worker } from 'node:cluster';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry } from '../../../src/testkit/index.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { root } from '../../kit/project/project.ts';
import { expectWorkingApplication, polling, slow, startShop } from './matrix.ts';

it('workers on one port keep their instance while any of them serves', async () => {
  const registry = await startRegistry();
  const client = new RollcallClient({ servers: registry.address });
  onTestFinished(() => {
    client.close();
    return registry.stop();
  });
  const [PORT] = await freePorts(1);
  cluster.setupPrimary({
    exec: join(root, 'examples/typescript/main.ts'),
    execArgv: ['--import', 'tsx'],
    silent: true,
  });
  const start = async (VERSION: string): Promise<Worker['process']> => {
    const { process: worker } = cluster.fork({ PORT, VERSION, ROLLCALL_SERVER: registry.address });
    onTestFinished(() => void worker.kill('SIGKILL'));
    await once(worker.stdout ?? worker, 'data');
    return worker;
  };
  const versions = async () => (await client.discover({ service: 'web' })).instances.map(({ version }) => version);

  let holder = await start('first');
  for (const signal of ['SIGTERM', 'SIGKILL', 'SIGSTOP'] as const) {
    const next = await start(signal);
    holder.kill(signal);
    await expect.poll(versions).toEqual([signal]);
    holder = next;
  }
  const { changes } = await client.history({ service: 'web' });
  expect(new Set(changes.map(({ instance }) => instance?.status))).toEqual(new Set(['up']));
  holder.kill('SIGTERM');
  await expect.poll(versions).toEqual([]);
});

const application = { LOADER: import.meta.resolve('tsx'), PROGRAM: join(import.meta.dirname, 'node/workers.ts') };
const command = '"$NODE" --import "$LOADER" "$PROGRAM"';

it('two workers serve and stop under load, also without a member', slow, async () => {
  await expectWorkingApplication(command, application);
});

it('no call is lost while the workers are replaced in turn', slow, async () => {
  const shop = await startShop({ ...application, REPLACEMENTS: '4' });
  const program = shop.start(command);
  await expect.poll(shop.callByName, polling).toBe('hello back');
  while (!program.output().includes('all replaced')) expect(await shop.callByName()).toBe('hello back');
  await program.stop();
});
