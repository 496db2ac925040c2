// A cluster with TLS that starts without data, with and without `auth.enforce`.
import { appendFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMember } from '../../kit/cluster/member-plan.ts';
import { tlsConfigurationOf } from '../../kit/cluster/tls-files.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

it('permissions survive the loss of all data only with auth.enforce, and the operator is told so', async () => {
  const scratch = new Scratch();
  const folder = new ClusterFolder(scratch.file('cluster'), Date.now());
  await folder.addAuthorities();
  const member = await planMember('a');
  const configuration = `${await tlsConfigurationOf(folder, member)}auth:\n  administrators: [cert:operator]\n`;
  const cluster = new Cluster({ directory: scratch.path, members: [member], configuration });
  const servers = cluster.clientAddresses.join(',');
  const filesOf = async (name: string) => {
    const at = await folder.addClient(name, []);
    return { ca: join(at, 'ca.crt'), certificate: join(at, 'client.crt'), key: join(at, 'client.key') };
  };
  const flags = Object.entries(await filesOf('operator')).flatMap(([name, path]) => [`--${name}`, path]);
  const operator = (...args: string[]) => cli(...args, '--server', servers, '--timeout', '60s', ...flags);
  const web = new RollcallClient({ servers, tls: await filesOf('web'), callTimeoutMs: 60_000 });
  onTestFinished(async () => {
    web.close();
    await cluster.stop();
    scratch.remove();
  });
  const startEmpty = async (): Promise<string> => {
    await cluster.kill('a', 'SIGTERM');
    for (const path of [cluster.dataDirectoryOf('a'), cluster.logFileOf('a')])
      rmSync(path, { recursive: true, force: true });
    cluster.start('a');
    await expect
      .poll(async () => (await operator('config', 'set', 'ready', '1')).exitCode, { timeout: 60_000 })
      .toBe(0);
    return readFileSync(cluster.logFileOf('a'), 'utf8');
  };
  const status = async (): Promise<unknown> => {
    const { exitCode, stdout } = await operator('status', '--output', 'json');
    const { notes, verdict } = JSON.parse(stdout) as { notes: { kind: string }[]; verdict: string };
    // Other notes depend on when the member has last computed its list of problems.
    return { exitCode, verdict, notes: notes.filter(({ kind }) => kind === 'permissions-off') };
  };

  expect(await startEmpty()).toContain('auth.enforce is not set');
  expect(await status()).toMatchObject({ exitCode: 0, verdict: 'well', notes: [{ kind: 'permissions-off' }] });
  expect((await operator('role', 'enforce', 'on')).stderr).toContain('set auth.enforce');
  expect(await status()).toMatchObject({ exitCode: 0, notes: [] });

  appendFileSync(scratch.file('a.yaml'), '  enforce: true\n');
  expect(await startEmpty()).not.toContain('auth.enforce');
  expect(await status()).toMatchObject({ exitCode: 0, notes: [] });
  appendFileSync(scratch.file('trial.yaml'), 'enforcement: trial\nsettings: { first: 1 }\n');
  expect((await operator('apply', '-f', scratch.file('trial.yaml'))).stderr).toContain('must be on');
  expect((await operator('config', 'get', 'first')).exitCode).toBe(3);
  for (const mode of ['off', 'trial']) {
    const { exitCode, stderr } = await operator('role', 'enforce', mode);
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('this member has auth.enforce')]);
  }
  const write = (): Promise<unknown> => web.config.put('web/timeout', '1s', { checkSchema: false });
  await expect(write()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  await operator('role', 'set', 'web', '--allow', 'configure=key:default/web/*', '--for', 'cert:web');
  await expect(write()).resolves.toMatchObject({ version: 1 });
});
