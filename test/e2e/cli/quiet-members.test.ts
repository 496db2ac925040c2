// Commands when one member is powered off, so that packets to it are silently dropped.
import { afterEach, beforeEach, expect, inject, it } from 'vitest';
import { until } from '../../kit/fixtures/waiting.ts';
import { QuietPort } from '../../kit/doubles/quiet-port.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const [good = ''] = inject('members').split(',');
let off: QuietPort;
let command: RollcallProcess | undefined;
beforeEach(async () => {
  off = await QuietPort.off();
});
afterEach(async () => {
  await command?.kill();
  await off.stop();
});

function start(...args: readonly string[]): RollcallProcess {
  return (command = new RollcallProcess([...args, '--server', `${off.address},${good}`]));
}

/** The wait gives up long before the kernel's two minutes of connection attempts. */
async function endOf(process: RollcallProcess): Promise<number | string> {
  await until(() => !process.running, 'the command exits');
  return process.exitCode;
}

it.each([[['services']], [['cluster', 'status']]])('%j exits as soon as it has a response', async (args) => {
  expect(await endOf(start(...args))).toBe(0);
});

it('a watch starts, and exits on SIGTERM', async () => {
  const watch = start('watch', 'quiet-members');
  await watch.says('instances there');
  watch.signal('SIGTERM');
  expect(await endOf(watch)).toBe(0);
});
