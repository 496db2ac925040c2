// Commands when one member is powered off, so that packets to it are silently dropped.
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { QuietPort } from '../../kit/doubles/quiet-port.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const off = await QuietPort.off();
cleanUp(() => off.stop());

const start = (...args: readonly string[]) =>
  new RollcallProcess([...args, '--server', `${off.address},${cluster.servers}`]);

/** The wait gives up long before the kernel's two minutes of connection attempts. */
async function endOf(process: RollcallProcess): Promise<number | string> {
  await until(() => !process.running, 'the command exits', 60_000);
  return process.exitCode;
}

it.concurrent.each([[['services']], [['cluster', 'status']]])('%j exits as soon as it has a response', async (args) => {
  expect(await endOf(start(...args))).toBe(0);
});

it.concurrent('a watch starts, and exits on SIGTERM', async () => {
  const watch = start('watch', 'quiet-members');
  await watch.says('instances there');
  watch.signal('SIGTERM');
  expect(await endOf(watch)).toBe(0);
});
