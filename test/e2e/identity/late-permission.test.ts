// Programs that keep running go on by themselves once they have a permission.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { SecureCluster, waiting } from '../../kit/support/identity/secure-cluster.ts';

let cluster: SecureCluster;
beforeAll(async () => {
  cluster = await SecureCluster.start(1);
});
afterAll(() => cluster.close());

it('a gateway starts before its role and the root exist, as under `helm install --wait`', async () => {
  const { ROLLCALL_CA: ca, ROLLCALL_TOKEN_FILE: tokenFile } = await cluster.environmentOf('edge', 'read');
  const [listen, metrics] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const file = cluster.scratch.file('gateway.yaml');
  const registry = { servers: cluster.servers, ca, tokenFile };
  const identity = { service: 'edge', directory: cluster.scratch.file('identity') };
  writeFileSync(file, JSON.stringify({ anonymous: true, listen, metrics, registry, identity, services: { web: {} } }));
  const statusOf = async (path: string) => (await fetch(`http://${metrics}/${path}`)).status;

  const gateway = cluster.spawn(['gateway', '--config', file], {});
  await gateway.says('no right to identify');
  await expect.poll(() => statusOf('livez'), waiting).toBe(200);
  await cluster.environmentOf('edge', 'identify');
  await gateway.says('has no root');
  expect(await statusOf('healthz')).toBe(503);
  await cluster.addRoot();
  await expect.poll(() => statusOf('healthz'), waiting).toBe(200);
  // Relays report it under that name, so any other would put it on the map twice.
  await cluster.admin('register', 'web', '--id', 'one', '--persistent', '--endpoint', `main=http://${metrics}`);
  const mapAfterCall = () => fetch(`http://${listen}/web/livez`, { method: 'HEAD' }).then(() => cluster.admin('map'));
  await expect.poll(mapAfterCall, waiting).toMatch(/^edge +web /m);
});

it('views and `run --with-config` follow their settings again when their role returns', async () => {
  const environment = await cluster.environmentOf('web');
  const { ROLLCALL_CA: ca, ROLLCALL_TOKEN_FILE: tokenFile } = environment;
  const events: string[] = [];
  const onWarning = (text: string) => text.includes('keeping the last settings') && events.push('warned');
  const client = new RollcallClient({ servers: [...cluster.servers], tls: { ca }, tokenFile, onWarning });
  onTestFinished(() => client.close());
  const open = (options: object) => client.config.view({ prefix: 'web/', parse: ({ text }) => text, ...options });
  const [onFailed, onDenied] = ['failed', 'denied'].map((event) => () => events.push(event));
  await cluster.admin('config', 'set', 'web/text', 'old');
  const views = await Promise.all([{}, { onFailed, onDenied }, { onFailed }].map(open));
  const files = ['--with-config', 'web', '--config-files', cluster.scratch.file('settings')];
  const args = ['run', 'web', '--endpoint', 'main=tcp://127.0.0.1:1', '--no-wait', ...files, '--', 'sleep', '300'];
  const run = cluster.spawn(args, environment);
  await run.says('registered web');

  await cluster.admin('role', 'set', 'web', '--for', 'token:web', '--allow', 'register=web');
  await run.says('until it may read them again');
  await expect.poll(() => events.length, waiting).toBe(3);
  await expect(open({})).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  expect(await cluster.spawn(args, environment).exitCode).toBe(4);

  await cluster.admin('config', 'set', 'web/text', 'new');
  await cluster.environmentOf('web');
  await expect.poll(() => views.map((view) => view.get()), waiting).toEqual(['new', 'new', 'old']);
  await expect.poll(() => cluster.scratch.read('settings/text'), waiting).toBe('new');
  expect(events.toSorted()).toEqual(['denied', 'failed', 'warned']);
});
