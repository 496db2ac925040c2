// Sources on real servers that start within seconds.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { createClient } from 'node-zookeeper-client';
import { expect, it, onTestFinished } from 'vitest';
import { EtcdSource } from '../../../src/sync/registries/etcd-source.ts';
import { curatorLayout, dubboLayout } from '../../../src/sync/registries/zookeeper-layouts.ts';
import { ZooKeeperSource } from '../../../src/sync/registries/zookeeper-source.ts';
import { freePorts } from '../../kit/processes/free-ports.ts';
import { killOnExit } from '../../kit/processes/process-cluster.ts';
import { follow, linesOf, remoteOf } from '../../kit/support/sync/helpers.ts';

/** Resolves when the port accepts connections. */
async function start(program: string, port: number, argsIn: (directory: string) => string[]): Promise<ChildProcess> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-sync-'));
  const server = spawn(program, argsIn(directory), { stdio: 'ignore' });
  const ended = once(server, 'exit');
  killOnExit(server);
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await ended;
    rmSync(directory, { recursive: true });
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
  expect(linesOf(await next())).toEqual(['events', "web/1: its value is neither of gRPC's naming nor of kratos"]);
  await send('deleterange', { key: btoa('/services/web/1') });
  expect(linesOf(await next())).toEqual(['events', 'web is empty']);
  server.kill('SIGKILL');
  await expect(next()).rejects.toThrow('does not answer');
});

it('the ZooKeeper source reads Curator and Dubbo nodes, follows changes, and reports an outage', async (context) => {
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
    return ['-Xmx128m', '-cp', jars, 'org.apache.zookeeper.server.ZooKeeperServerMain', join(directory, 'zoo.cfg')];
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
  const call = (method: 'mkdirp' | 'create' | 'setData' | 'remove', ...args: readonly unknown[]): Promise<unknown> =>
    (promisify(client[method].bind(client)) as (...all: readonly unknown[]) => Promise<unknown>)(...args);
  const curator = follow(new ZooKeeperSource(remoteOf({ kind: 'zookeeper', url }), curatorLayout));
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
  await call('remove', '/services/web/1');
  expect(linesOf(await curator())).toEqual(['events', 'web is empty']);
  const provider = encodeURIComponent('dubbo://10.0.0.7:20880/com.acme.Greeter?group=blue&version=1.2.0&weight=50');
  await call('mkdirp', `/dubbo/com.acme.Greeter/providers/${provider}`);
  await call('mkdirp', '/dubbo/mapping/providers/other');
  const dubbo = follow(new ZooKeeperSource(remoteOf({ kind: 'dubbo', url }), dubboLayout));
  expect(linesOf(await dubbo())).toEqual([
    'list',
    'com.acme.Greeter/10.0.0.7:20880:blue:1.2.0 dubbo://10.0.0.7:20880 up',
  ]);
  client.close();
  await once(client, 'disconnected');
  server.kill('SIGKILL');
  await expect(curator()).rejects.toThrow(`ZooKeeper at ${url}`);
});
