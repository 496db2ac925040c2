import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { killOnExit, launcher } from '../../kit/processes/launcher.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

async function planned(): Promise<{ readonly scratch: Scratch; readonly cluster: Cluster }> {
  const scratch = new Scratch();
  const cluster = new Cluster({ directory: scratch.path, members: await planMembers(1) });
  onTestFinished(async () => {
    await cluster.stop();
    scratch.remove();
  });
  return { scratch, cluster };
}

it('a member and a gateway keep serving after SIGHUP', async () => {
  const { cluster, scratch } = await planned();
  cluster.startAll();
  await cluster.leader(60_000);
  cluster.signal('a', 'SIGHUP');
  await expect.poll(() => scratch.read('a.log')).toContain('ignores the signal');
  const [port, metrics] = await freePorts(2);
  const addresses = `listen: 127.0.0.1:${port}\nmetrics: 127.0.0.1:${metrics}`;
  const registry = `registry: { servers: [${cluster.clientAddresses.join()}] }`;
  writeFileSync(scratch.file('gateway.yaml'), `${addresses}\n${registry}\nservices: { web: {} }\nanonymous: true\n`);
  const gateway = new RollcallProcess(['gateway', '--config', scratch.file('gateway.yaml')]);
  onTestFinished(() => gateway.kill());
  await gateway.says(`${port}`);
  gateway.signal('SIGHUP');
  // Each new connection needs a turn of the gateway's event loop, which also delivers the signal.
  for (let i = 0; i < 3; i++) {
    const response = await fetch(`http://127.0.0.1:${port}/unknown/`, { headers: { connection: 'close' } });
    expect(await response.text()).not.toBe('');
  }
  expect(await cluster.kill('a', 'SIGTERM')).toBe(0);
  expect(gateway.running).toBe(true);
});

it('a member stops when its terminal is closed', async (context) => {
  if (process.platform !== 'linux') context.skip('needs `script` from util-linux');
  const { scratch } = await planned();
  const serve = `exec ${process.execPath} ${launcher} serve --config ${scratch.file('a.yaml')} >${scratch.file('a.log')}`;
  const terminal = spawn('script', ['-qec', `echo $$ >${scratch.file('pid')}; ${serve}`, '/dev/null'], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  killOnExit(terminal);
  onTestFinished(() => {
    const pid = Number(scratch.read('pid'));
    if (pid > 0 && !scratch.read('a.log').includes('"stopped"')) process.kill(pid, 'SIGKILL');
  });
  await expect.poll(() => scratch.read('a.log')).toContain('"serves"');
  terminal.kill('SIGKILL');
  await expect.poll(() => scratch.read('a.log')).toContain('"stopped"');
});
