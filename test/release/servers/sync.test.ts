// Sources and targets on real servers that start within seconds.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { ACL, createClient, Id, Permission } from 'node-zookeeper-client';
import { expect, it, onTestFinished, type TestContext } from 'vitest';
import { EtcdSource } from '../../../src/sync/registries/etcd/etcd-source.ts';
import { ZooKeeperSource } from '../../../src/sync/registries/zookeeper/zookeeper-source.ts';
import { ZooKeeperTarget } from '../../../src/sync/registries/zookeeper/zookeeper-target.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { killOnExit } from '../../kit/processes/launcher.ts';
import { copyIn } from '../../kit/support/sync/copies.ts';
import { follow, linesOf, remoteOf, secretFile } from '../../kit/support/sync/helpers.ts';

/** Resolves when the port accepts connections. */
async function start(program: string, port: number, argsIn: (directory: string) => string[]): Promise<ChildProcess> {
  const server = spawn(program, argsIn(new Scratch().path), { stdio: 'ignore' });
  const ended = once(server, 'exit');
  killOnExit(server);
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await ended;
  });
  const accepts = async (): Promise<boolean> => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return socket.destroy().destroyed;
  };
  await expect.poll(accepts, { timeout: 60_000, interval: 200 }).toBe(true);
  return server;
}

it('the etcd source reads all pages, follows changes, and fails when etcd stops', async (context) => {
  if (spawnSync('etcd', ['--version']).status !== 0) context.skip('needs etcd, of the package etcd-server');
  const [port = 0, peerPort] = await freePorts(2);
  const [url, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`];
  const server = await start('etcd', port, (directory) => [
    `--data-dir=${directory}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=default=${peer}`,
    '--max-txn-ops=3000',
  ]);
  const send = async (path: string, body: object): Promise<void> => {
    expect((await fetch(`${url}/v3/kv/${path}`, { method: 'POST', body: JSON.stringify(body) })).status).toBe(200);
  };
  const pair = (key: string, value: object): object => ({ key: btoa(key), value: btoa(JSON.stringify(value)) });
  const named = { Op: 0, Addr: '10.0.0.7:9000', Metadata: null };
  const big = Array.from({ length: 2_001 }, (_, i) => ({ request_put: pair(`/services/big/${i}`, named) }));
  await send('txn', { success: big });
  await send('put', pair('/services2/web/1', named));
  const next = follow(new EtcdSource(remoteOf({ kind: 'etcd', url, scope: '/services' })));
  expect([...(await next()).services].map(([name, all]) => [name, all.length])).toEqual([['big', 2_001]]);
  await send(
    'put',
    pair('/services/web/1', { id: '1', endpoints: ['grpc://10.0.0.7:9000?isSecure=false', 'http://[::1]:80'] }),
  );
  expect(linesOf(await next())).toEqual(['events', 'web/1 grpc://10.0.0.7:9000 http://::1:80 up']);
  await send('put', pair('/services/web/1', { other: true }));
  expect(linesOf(await next())).toEqual([
    'events',
    'web/1: its value is not in the format of gRPC naming, kratos or go-zero',
  ]);
  await send('deleterange', { key: btoa('/services/web/1') });
  expect(linesOf(await next())).toEqual(['events', 'web is empty']);
  server.kill('SIGKILL');
  await expect(next()).rejects.toThrow('does not answer');
});

async function startZooKeeper(context: TestContext) {
  const jar = '/usr/share/java/zookeeper.jar';
  if (!existsSync(jar)) context.skip('needs the package libzookeeper-java');
  const [port = 0] = await freePorts(1);
  const url = `127.0.0.1:${port}`;
  const server = await start('java', port, (directory) => {
    const settings = [
      `dataDir=${directory}`,
      `clientPort=${port}`,
      'clientPortAddress=127.0.0.1',
      'admin.enableServer=false',
    ];
    writeFileSync(join(directory, 'zoo.cfg'), settings.join('\n'));
    const jars = [jar, '/usr/share/java/metrics-core.jar', '/usr/share/java/snappy-java.jar'].join(':');
    return [
      '-Xmx128m',
      '-XX:TieredStopAtLevel=1',
      '-Dzookeeper.enforceQuota=true',
      '-cp',
      jars,
      'org.apache.zookeeper.server.ZooKeeperServerMain',
      join(directory, 'zoo.cfg'),
    ];
  });
  // Its port opens before it serves, and a client that comes in between may wait for ever.
  const report = (): Promise<string> => {
    const socket = connect(port, '127.0.0.1').setTimeout(2_000, () => socket.destroy());
    socket.write('srvr');
    return text(socket);
  };
  await expect.poll(report, { timeout: 60_000, interval: 200 }).toContain('Mode: standalone');
  const client = createClient(url);
  client.connect();
  await once(client, 'connected');
  const call = (
    method: 'mkdirp' | 'create' | 'setData' | 'remove' | 'getACL',
    ...args: readonly unknown[]
  ): Promise<unknown> =>
    (promisify(client[method].bind(client)) as (...all: readonly unknown[]) => Promise<unknown>)(...args);
  const disconnect = async (): Promise<void> => {
    client.close();
    await once(client, 'disconnected');
  };
  return { call, client, disconnect, server, url };
}

it('the ZooKeeper source reads Curator and Dubbo nodes, follows changes, and reports an outage', async (context) => {
  const { call, disconnect, server, url } = await startZooKeeper(context);
  const curator = follow(new ZooKeeperSource(remoteOf({ kind: 'zookeeper', url })));
  // Its base does not exist yet.
  expect(linesOf(await curator())).toEqual(['list']);
  const data = (more: object): Buffer =>
    Buffer.from(JSON.stringify({ address: '10.0.0.7', port: 80, sslPort: null, payload: null, ...more }));
  await call('mkdirp', '/services/web');
  await call('create', '/services/web/1', data({}));
  expect(linesOf(await curator())).toEqual(['events', 'web/1 http://10.0.0.7:80 up']);
  const metadata = { 'dubbo.endpoints': '[{"port":20880,"protocol":"dubbo"}]', instance_status: 'OUT_OF_SERVICE' };
  await call('setData', '/services/web/1', data({ payload: { metadata } }));
  expect(linesOf(await curator())).toEqual(['events', 'web/1 dubbo://10.0.0.7:20880 draining']);
  await call('mkdirp', '/dubbo/config/dubbo/web.configurators', Buffer.from('configs: [{parameters: {weight: 7}}]'));
  expect((await curator()).services.get('web')).toMatchObject([{ weight: 7 }]);
  await call('remove', '/services/web/1');
  expect(linesOf(await curator())).toEqual(['events', 'web is empty']);
  const provider = encodeURIComponent('dubbo://10.0.0.7:20880/com.acme.Greeter?group=blue&version=1.2.0&weight=50');
  await call('mkdirp', `/dubbo/com.acme.Greeter/providers/${provider}`);
  await call('mkdirp', '/dubbo/mapping/providers/other');
  const dubbo = follow(new ZooKeeperSource(remoteOf({ kind: 'dubbo', url })));
  expect(linesOf(await dubbo())).toEqual([
    'list',
    'com.acme.Greeter/10.0.0.7:20880:blue:1.2.0 dubbo://10.0.0.7:20880 up',
  ]);
  await disconnect();
  server.kill('SIGKILL');
  await expect(curator()).rejects.toThrow(`ZooKeeper at ${url}`);
});

it('the ZooKeeper target passes on ACLs, and goes on after a quota and a denied node', async (context) => {
  const { call, client, disconnect, url } = await startZooKeeper(context);
  client.addAuthInfo('digest', Buffer.from('me:pw'));
  await call('create', '/services', [new ACL(Permission.ALL, new Id('auth', ''))]);
  await call('create', '/services/locked', [new ACL(Permission.READ, new Id('world', 'anyone'))]);
  await call('create', '/services/full');
  const quota = '/zookeeper/quota/services/full';
  await call('mkdirp', quota);
  await call('create', `${quota}/zookeeper_limits`, Buffer.from('count=-1,bytes=-1=;countHardLimit=1'));
  await call('create', `${quota}/zookeeper_stats`, Buffer.from('count=0,bytes=0'));
  const fields = { kind: 'zookeeper', url, format: 'spring', user: 'me', passwordFile: secretFile('pw') };
  const target = new ZooKeeperTarget(remoteOf(fields));
  onTestFinished(() => target.close());
  const { signal } = context;
  const copy = copyIn(target, 'web');
  const rejected = await target.write([copyIn(target, 'full'), copyIn(target, 'locked'), copy], signal);
  expect(rejected.map(({ reason }) => reason)).toEqual([
    expect.stringContaining('quota is used up'),
    expect.stringContaining('NO_AUTH'),
  ]);
  expect(await call('getACL', `/services/web/${copy.id}`)).toEqual(await call('getACL', '/services'));
  const changed = copyIn(target, 'web', { weight: 300 });
  await target.write([changed], signal);
  expect([await target.read(signal), await target.hasOthers('web')]).toEqual([[changed], false]);
  await target.remove([changed], signal);
  expect(await target.read(signal)).toEqual([]);
  await disconnect();
});
