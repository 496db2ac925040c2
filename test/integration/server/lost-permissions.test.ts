// A cluster with TLS that starts without data, with and without `auth.enforce`.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { planCluster } from '../../kit/cluster/test-cluster.ts';

it('permissions survive the loss of all data only with auth.enforce, and the operator is told so', async () => {
  const cluster = await planCluster({ tls: true, configuration: 'auth: { administrators: [cert:example] }' });
  const { scratch } = cluster;
  const at = await new ClusterFolder(scratch.file('tls'), Date.now()).addClient('web', []);
  const tls = { ca: join(at, 'ca.crt'), certificate: join(at, 'client.crt'), key: join(at, 'client.key') };
  const web = cluster.client({ tls });
  const startEmpty = async (): Promise<void> => {
    await cluster.kill('a', 'SIGTERM');
    rmSync(cluster.dataDirectoryOf('a'), { recursive: true, force: true });
    cluster.start('a');
    await cluster.ready();
    await cluster.must('config set ready 1');
  };
  const status = async (): Promise<unknown> => {
    const { exitCode, stdout } = await cluster.cli('status --output json');
    const { notes, verdict } = JSON.parse(stdout) as { notes: { kind: string }[]; verdict: string };
    // Other notes depend on when the member has last computed its list of problems.
    return { exitCode, verdict, notes: notes.filter(({ kind }) => kind === 'permissions-off') };
  };

  await startEmpty();
  expect(await status()).toMatchObject({ exitCode: 0, verdict: 'well', notes: [{ kind: 'permissions-off' }] });
  expect((await cluster.cli('role enforce on')).stderr).toContain('set auth.enforce');
  expect(await status()).toMatchObject({ exitCode: 0, notes: [] });

  cluster.reconfigure('a', 'auth: { enforce: true }');
  await startEmpty();
  expect(await status()).toMatchObject({ exitCode: 0, notes: [] });
  const trial = scratch.write('trial.yaml', 'enforcement: trial\nsettings: { first: 1 }\n');
  expect((await cluster.cli(`apply -f ${trial}`)).stderr).toContain('must be on');
  expect((await cluster.cli('config get first')).exitCode).toBe(3);
  for (const mode of ['off', 'trial']) {
    const { exitCode, stderr } = await cluster.cli(`role enforce ${mode}`);
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('this member has auth.enforce')]);
  }
  const write = (): Promise<unknown> => web.config.put('web/timeout', '1s', { checkSchema: false });
  await expect(write()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  await cluster.cli('role set web --allow configure=key:default/web/* --for cert:web');
  await expect(write()).resolves.toMatchObject({ version: 1 });
});
