// Programs that keep running go on by themselves once they have a permission.
import { expect, it } from 'vitest';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { SecureCluster } from '../../kit/support/identity/secure-cluster.ts';

const cluster = await SecureCluster.start(1, false);
const { clock } = cluster.members;

it('a gateway starts before its role and the root exist, as under `helm install --wait`', async () => {
  const { ROLLCALL_CA: ca, ROLLCALL_TOKEN_FILE: tokenFile } = await cluster.environmentOf('edge', 'read');
  const [listen, metrics] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const registry = { servers: cluster.servers, ca, tokenFile };
  const identity = { service: 'edge', directory: cluster.scratch.file('identity') };
  const settings = { anonymous: true, listen, metrics, registry, identity, services: { web: {} } };
  const file = cluster.scratch.write('gateway.yaml', JSON.stringify(settings));
  const statusOf = async (path: string) => (await fetch(`http://${metrics}/${path}`)).status;

  const gateway = new RollcallProcess(['gateway', '--config', file]);
  await gateway.says('no right to identify');
  await expect.poll(() => statusOf('livez')).toBe(200);
  await cluster.environmentOf('edge', 'identify');
  await gateway.says('has no root');
  expect(await statusOf('healthz')).toBe(503);
  await cluster.addRoot();
  await expect.poll(() => statusOf('healthz')).toBe(200);
  // Relays report it under that name, so any other would put it on the map twice.
  await cluster.admin('register', 'web', '--id', 'one', '--persistent', '--endpoint', `main=http://${metrics}`);
  const mapAfterCall = () => fetch(`http://${listen}/web/livez`, { method: 'HEAD' }).then(() => cluster.admin('map'));
  await expect.poll(mapAfterCall).toMatch(/^edge +web /m);
});

it('views and `run --with-config` follow their settings again when their role returns', async () => {
  const { ROLLCALL_CA: ca, ROLLCALL_TOKEN_FILE: tokenFile } = await cluster.environmentOf('web');
  const events: string[] = [];
  const onWarning = (text: string) => text.includes('keeping the last settings') && events.push('warned');
  const client = cluster.members.client({ tls: { ca }, tokenFile, onWarning });
  const open = (options: object) => client.config.view({ prefix: 'web/', parse: ({ text }) => text, ...options });
  const [onFailed, onDenied] = ['failed', 'denied'].map((event) => () => events.push(event));
  await cluster.admin('config', 'set', 'web/text', 'old');
  const views = await Promise.all([{}, { onFailed, onDenied }, { onFailed }].map(open));
  const files = `--with-config web --config-files ${cluster.scratch.file('settings')}`;
  const command = `run web --endpoint main=tcp://127.0.0.1:1 --no-wait ${files} -- sleep 300`;
  const run = cluster.runAs('web', command);
  await expect.poll(() => run.stderr()).toContain('registered web');

  await cluster.admin('role', 'set', 'web', '--for', 'token:web', '--allow', 'register=web');
  await clock.advanceUntil(() => expect(run.stderr()).toContain('until it may read them again'));
  await clock.advanceUntil(() => expect(events).toHaveLength(3));
  await expect(open({})).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  expect(await cluster.runAs('web', command).exitCode).toBe(4);

  await cluster.admin('config', 'set', 'web/text', 'new');
  await cluster.environmentOf('web');
  await clock.advanceUntil(() => expect(views.map((view) => view.get())).toEqual(['new', 'new', 'new']));
  await clock.advanceUntil(() => expect(cluster.scratch.read('settings/text')).toBe('new'));
  expect(events.toSorted()).toEqual(['denied', 'warned', 'warned']);
});
