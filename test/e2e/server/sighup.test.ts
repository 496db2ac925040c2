import { spawn } from 'node:child_process';
import { expect, it } from 'vitest';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { killOnExit, launcher } from '../../kit/processes/launcher.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

it('a member and a gateway keep serving after SIGHUP', async () => {
  const cluster = await startCluster({ processes: true });
  const { scratch } = cluster;
  cluster.signal('a', 'SIGHUP');
  await expect.poll(() => scratch.read('a.log')).toContain('ignores the signal');
  const [port, metrics] = await freePorts(2);
  const addresses = `listen: 127.0.0.1:${port}\nmetrics: 127.0.0.1:${metrics}`;
  const registry = `registry: { servers: [${cluster.servers}] }`;
  scratch.write('gateway.yaml', `${addresses}\n${registry}\nservices: { web: {} }\nanonymous: true\n`);
  const gateway = new RollcallProcess(['gateway', '--config', scratch.file('gateway.yaml')]);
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
  const { scratch } = await planCluster({ processes: true });
  const serve = `exec ${process.execPath} ${launcher} serve --config ${scratch.file('a.yaml')} >${scratch.file('a.log')}`;
  const terminal = spawn('script', ['-qec', `echo $$ >${scratch.file('pid')}; ${serve}`, '/dev/null'], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  killOnExit(terminal);
  cleanUp(() => {
    const pid = Number(scratch.read('pid'));
    if (pid > 0 && !scratch.read('a.log').includes('"stopped"')) process.kill(pid, 'SIGKILL');
  });
  await expect.poll(() => scratch.read('a.log')).toContain('"serves"');
  terminal.kill('SIGKILL');
  await expect.poll(() => scratch.read('a.log')).toContain('"stopped"');
});
