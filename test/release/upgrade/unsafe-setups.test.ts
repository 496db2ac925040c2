// Version 0.3.0 accepted setups that this build rejects. An upgrade must keep their calls, and name them as problems.
import { mkdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { credentials } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import { supportedLevels } from '../../../src/domain/feature-levels.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { mergeSettings, planMembers } from '../../kit/cluster/member-plan.ts';
import { runAsProcess } from '../../kit/cluster/process-member.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { releases } from './releases.ts';

/** For a busy machine. Repeated denials become a problem only after 90 s. */
const waitMs = 240_000;
const timeout = 5 * waitMs;
const { folder } = must(
  releases.find(({ name }) => name === 'bb0352b'),
  'version 0.3.0',
);
const former = join(folder, 'dist/cli/launcher.cjs');
const library = createRequire(import.meta.url)(join(folder, 'dist/client/client.js')) as {
  RollcallClient: typeof RollcallClient;
};

const poll = <T>(read: () => T | Promise<T>) => expect.poll(read, { timeout: waitMs, interval: 500 });

/** Three members of 0.3.0 with TLS, whose data is below their working directory, as after its `rollcall init`. */
async function start(settings: string) {
  const scratch = new Scratch();
  const members = await planMembers(3);
  const { client: files, configurations } = await makeTls(scratch.file('tls'), members);
  const [ca, certificate, key] = [files.ROLLCALL_CA, files.ROLLCALL_CERTIFICATE, files.ROLLCALL_KEY];
  const place = { launcher: former, workingDirectory: scratch.file('first') };
  mkdirSync(place.workingDirectory);
  const cluster = new Cluster({
    directory: scratch.file('configurations'),
    members,
    configuration: (id) =>
      mergeSettings(
        configurations.get(id) ?? '',
        `{ dataDirectory: .rollcall/${id}, auth: { administrators: ['cert:example'] } }`,
        settings,
      ),
    credentials: credentials.createSsl(readFileSync(ca), readFileSync(key), readFileSync(certificate)),
    run: (member) => runAsProcess({ ...member, ...place }),
  });
  const clients: RollcallClient[] = [];
  onTestFinished(async () => {
    for (const client of clients) client.close();
    await cluster.stop();
  });
  cluster.startAll();
  const { clusterId } = await cluster.ready(waitMs);

  const servers = cluster.clientAddresses;
  const flags = ['--server', servers.join(), '--ca', ca, '--certificate', certificate, '--key', key, '--timeout', '2m'];
  const command = (line: string) => runCommand([...flags, ...line.split(' ')], waitMs, former);
  /** The library of 0.3.0, with a new token that has no role yet. */
  const program = async (name: string): Promise<RollcallClient> => {
    const tokenFile = scratch.write(`${name}.token`, await command(`token create ${name}`));
    const options = { servers, serviceName: name, tls: { ca }, tokenFile, callTimeoutMs: waitMs };
    const client = new library.RollcallClient({ ...options, onWarning: () => undefined });
    clients.push(client);
    return client;
  };
  const restartEach = async (progress: () => Promise<void>): Promise<void> => {
    for (const { id } of members) {
      await cluster.kill(id, 'SIGTERM');
      cluster.start(id);
      await cluster.whole(waitMs);
      await progress();
    }
    expect(await cluster.ready(waitMs)).toMatchObject({ clusterId, featureLevel: supportedLevels.max });
  };
  return {
    command,
    program,
    upgrade: (progress: () => Promise<void>): Promise<void> => {
      place.launcher = launcher;
      return restartEach(progress);
    },
    restartElsewhere: (progress: () => Promise<void>): Promise<void> => {
      place.workingDirectory = scratch.path;
      return restartEach(progress);
    },
  };
}

/** Registers an instance that responds with the name of its service, in a session. */
async function serve(client: RollcallClient, service: string): Promise<void> {
  const port = await serveHttp((request, response) => request.resume().on('end', () => response.end(service)));
  const session = client.openSession({ ttlMs: 60_000 });
  onTestFinished(() => session.abandon());
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
  await session.register({ service, id: `${service}-1`, endpoints });
}

/** Calls one service with the library and one at its address, and writes an instance, until the test ends. */
function startLoad(client: RollcallClient, byLibrary: string, byAddress: string) {
  const state = { rounds: 0, failures: new Set<string>(), isStopped: false };
  const round = async (): Promise<void> => {
    // A POST is not retried once it was sent.
    const request = { method: 'POST', body: 'order' };
    expect(await (await client.fetch(byLibrary, '/', request)).text()).toBe(byLibrary);
    const [found] = (await client.resolve(byAddress)).endpoints;
    const { address, port } = must(found, `an instance of ${byAddress}`);
    expect(await (await fetch(`http://${address}:${port}/`, request)).text()).toBe(byAddress);
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];
    const instance = { service: 'load', id: `load-${state.rounds % 100}`, endpoints, weight: 1 + state.rounds };
    await client.register({ instance, lifetime: { persistent: true } });
  };
  void (async () => {
    for (; !state.isStopped; state.rounds++) {
      await round().catch((error: unknown) => state.failures.add(String(error)));
      await sleep(50);
    }
  })();
  onTestFinished(() => void (state.isStopped = true));
  return async (): Promise<void> => {
    const target = state.rounds + 10;
    await poll(() => state.rounds).toBeGreaterThanOrEqual(target);
    expect([...state.failures]).toEqual([]);
  };
}

/** Follows the settings below `web/` as the guide of 0.3.0 says, and records every value that the program gets. */
async function follow(client: RollcallClient) {
  const seen: unknown[] = [];
  const view = await client.config.view({
    prefix: 'web/',
    parse: ({ password }) => password,
    onFailed: (error) => seen.push(error),
    onDenied: () => undefined,
  });
  seen.push(view.get());
  view.onChange((password) => seen.push(password));
  return () => [...new Set(seen)];
}

async function problemsOf(client: RollcallClient): Promise<string[]> {
  const { problems } = await client.problems();
  return problems.map(({ kind, title }) => `${kind}: ${title}`);
}

it('keeps the calls of a cluster without permissions, and names its setups', { timeout }, async () => {
  // Members behind a proxy may not check loopback addresses, like those that listen beyond loopback.
  const { command, program, restartElsewhere, upgrade } = await start('tls: { localPlaintext: false }');
  const port = await serveHttp((request, response) => request.resume().on('end', () => response.end('shop')));
  const register = (id: string): string =>
    `register shop --id ${id} --persistent --endpoint main=http://127.0.0.1:${port} --health http:/`;
  await command(register('shop-1'));
  await command('config set web/password first --secret');
  const web = await program('web');
  const passwords = await follow(web);
  const progress = startLoad(web, 'shop', 'shop');
  await progress();

  await upgrade(progress);
  await restartElsewhere(progress);

  await poll(() => problemsOf(web)).toEqual(
    expect.arrayContaining([
      'permissions-off: permissions are not enforced',
      'checks-stopped: instances of shop are not checked',
    ]),
  );
  await command(register('shop-1'));
  await expect(command(register('shop-2'))).rejects.toThrow('would never run');
  await command('config set web/password second');
  await poll(passwords).toEqual(['first', 'second']);
  await progress();
});

it('keeps the calls of a cluster with unsafe rules and roles, and names them', { timeout }, async () => {
  const { command, program, upgrade } = await start('auth: { enforce: true }');
  const [admin, batch, pay, web] = await Promise.all([
    program('admin'),
    program('batch'),
    program('pay'),
    program('web'),
  ]);
  for (const line of [
    'role set admin --for token:admin --allow admin,read,operate=*',
    'role set batch --for token:batch --allow read=key:*',
    'role set pay --for token:pay --allow register=pay --allow register=shop',
    'role set web --for token:web --allow register=load --allow read=* --allow read=key:*',
    'config set web/password first --secret',
    'secure pay --trust ca --name pay.example.com',
    'callers pay --mode enforce --allow web --force',
  ]) {
    await command(line);
  }
  for (const service of ['pay', 'shop']) await serve(pay, service);
  const [ofBatch, ofWeb] = await Promise.all([follow(batch), follow(web)]);
  // The library refuses to call an enforced service without an identity, but the instance accepts anybody.
  const progress = startLoad(web, 'shop', 'pay');
  await progress();

  await upgrade(progress);

  // A role that only reads a whole namespace is a viewer's. Its running program keeps the secrets that it has.
  await command('config set web/password second');
  await poll(ofWeb).toEqual(['first', 'second']);
  await poll(() => problemsOf(admin)).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^instances-unprotected: .*pay/),
      'callers-rejected: pay rejects its xDS callers',
      'calls-denied: calls of token:batch are denied',
    ]),
  );
  expect(ofBatch()).toEqual(['first']);
  await command('role set batch --for token:batch --allow read=key:default/web/*');
  await poll(ofBatch).toEqual(['first', 'second']);
  const another = 'register pay --id pay-2 --persistent --endpoint main=http://127.0.0.1:1';
  await expect(command(another)).rejects.toThrow('it has no relay');
  await progress();
});
