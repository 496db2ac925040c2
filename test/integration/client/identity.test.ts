import { readdirSync } from 'node:fs';
import type { SecureContext } from 'node:tls';
import * as grpc from '@grpc/grpc-js';
import { Agent } from 'undici';
import { describe, expect, it, onTestFinished } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { register } from '../../../src/client/grpc.ts';
import { identityPollMs } from '../../../src/client/mutual-tls/identity-files.ts';
import { VirtualClock } from '../../kit/cluster/virtual-clock.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { certificateOf, IdentityDirectory, idOf, nameOf, newRoot } from '../../kit/support/client/identities.ts';
import { newClient } from '../../kit/support/client/new-client.ts';
import { RuleMember, TestRelay } from '../../kit/support/client/ruled-service.ts';
import { Greeter, GreeterClient } from './greeters.ts';

const [root, foreign] = [await newRoot('root'), await newRoot('foreign')];
const [web, shop] = [await certificateOf(root, 'web'), await certificateOf(root, 'shop')];
const clock = new VirtualClock();
cleanUp(() => clock.stop());

async function program(protocol: string): Promise<number> {
  if (protocol === 'grpc') return (await Greeter.start('hello')).port;
  return serveHttp(({ headers: { to }, url }, response) => {
    if (url === '/moved') response.writeHead(307, { location: String(to) });
    response.end('hello');
  });
}

async function scene(protocol: string, presented = web) {
  const port = await program(protocol);
  const relay = await TestRelay.start(port, presented, root);
  const member = await RuleMember.start({ mode: 'enforce', ports: [relay.port], protocol });
  const store = new IdentityDirectory().write(shop, root);
  const identity = { identity: store.paths.certificate, identityRoots: store.paths.roots };
  const caller = (options: ClientOptions = identity) => {
    const client = newClient({ servers: member.address, clock, onWarning: () => undefined, ...options });
    const channels = new Map<string, GreeterClient>();
    const send = async (service: string): Promise<string> => {
      if (protocol === 'http') return (await client.fetch(service, '/', { method: 'POST' })).text();
      if (!channels.has(service)) {
        register(grpc, client);
        channels.set(service, new GreeterClient(`rollcall:///${service}`));
      }
      return (await channels.get(service)?.hello()) ?? '';
    };
    const call = (service = 'web'): Promise<string> =>
      send(service).catch(({ cause, message }: Error) => (cause as Error | undefined)?.message ?? message);
    return { client, call };
  };
  return { port, relay, member, store, identity, caller };
}

describe.each(['http', 'grpc'])('over %s', (protocol) => {
  it('presents its identity, and shares no connection with another service at the address', async () => {
    const { caller, relay } = await scene(protocol);
    const { call } = caller();
    expect(await call()).toBe('hello');
    expect(await call('pay')).toContain(`it presents ${idOf('web')}, but pay has the identity ${idOf('pay')}`);
    expect([...relay.senders]).toEqual([idOf('shop')]);
    expect(relay.names).toContain(nameOf('web'));
  });

  it.each([
    ['a foreign root', () => certificateOf(foreign, 'web'), /trusted root|unable to get local issuer/],
    ['an expired certificate', () => certificateOf(root, 'web', 'expired'), /not valid now|has expired/],
  ])('sends nothing to a server with %s, and calls another', async (_, issued, problem) => {
    const { caller, member, port, relay } = await scene(protocol, await issued());
    const { call } = caller();
    expect(await call()).toMatch(problem);
    await member.set({ ports: [relay.port, (await TestRelay.start(port, web, root)).port] });
    await expect.poll(() => call()).toBe('hello');
    expect([await call(), await call(), relay.senders.size]).toEqual(['hello', 'hello', 0]);
  });

  it('does not fall back to plaintext', async () => {
    const { caller, member, port } = await scene(protocol);
    await member.set({ ports: [port] });
    expect(await caller().call()).toMatch(/TLS|SSL/);
  });

  it('sends nothing without an identity, unless the rule only reports', async () => {
    const { caller, identity, member, relay } = await scene(protocol);
    const { call } = caller({});
    expect(await call()).toContain('web accepts only callers with an identity');
    expect(relay.senders.size).toBe(0);
    await member.set({ mode: 'report' });
    expect(await call()).toBe('hello');
    expect(await caller({ ...identity, identity: `${identity.identity}.gone` }).call()).toContain(
      '.gone cannot be read',
    );
  });

  it('follows rules and renewals under calls, and leaves a withdrawn root', async () => {
    const { caller, member, relay, store } = await scene(protocol);
    await member.set({ mode: 'open' });
    const { call } = caller();
    const results = new Set([await call()]);
    const over = new AbortController();
    // After a failure, the lanes would call a closed client without end.
    onTestFinished(() => over.abort());
    const lanes = Array.from({ length: 4 }, async () => {
      while (!over.signal.aborted) results.add(await call());
    });
    const onlyFrom = (sender: string) =>
      until(async () => {
        relay.senders.clear();
        await sleep(50);
        return [...relay.senders].join() === sender;
      });
    for (const mode of ['report', 'enforce', 'open', 'enforce'] as const) {
      await member.set({ mode });
      await onlyFrom(mode === 'open' ? 'plaintext' : idOf('shop'));
    }
    store.write(await certificateOf(root, 'renewed'), root);
    await clock.advance(identityPollMs);
    await onlyFrom(idOf('renewed'));
    over.abort();
    await Promise.all(lanes);
    expect([...results]).toEqual(['hello']);
    store.write(shop, foreign);
    await clock.advanceUntil(async () =>
      expect(await call()).toMatch(/trusted root|unable to get local issuer|self.signed/),
    );
  });

  it('keeps the rule in another cluster, and after a restart', async () => {
    const { caller, member, store } = await scene(protocol);
    const cacheDirectory = `${store.directory}`;
    const { call, client } = caller({ cacheDirectory });
    await call();
    await member.set({ mode: undefined, clusterId: 'restored' });
    expect(await call()).toContain('accepts only callers');
    await until(() => readdirSync(cacheDirectory).some((name) => name.endsWith('.json')), 'the cache file');
    client.close();
    expect(await caller({ cacheDirectory }).call()).toContain('accepts only callers');
    member.kill();
    expect(await clock.advanceDuring(caller({ cacheDirectory }).call())).toContain('accepts only callers');
  });
});

it('keeps TLS after a redirect to the service, and rejects a dispatcher', async () => {
  const { caller, relay } = await scene('http');
  const { client } = caller();
  for (const to of ['/', `http://127.0.0.1:${relay.port}/`, `https://127.0.0.1:${relay.port}/`]) {
    expect(await (await client.fetch('web', '/moved', { headers: { to } })).text()).toBe('hello');
  }
  await expect(client.fetch('web', '/', { dispatcher: new Agent() as never })).rejects.toThrow('dispatcher: cannot');
  expect([...relay.senders]).toEqual([idOf('shop')]);
});

it('fails only the calls with mutual TLS if grpc-js has other private fields', async () => {
  const { identity, member, relay } = await scene('grpc');
  const client = newClient({ servers: member.address, clock, ...identity });
  const unknown = { ...grpc, credentials: { ...grpc.credentials, createFromSecureContext: () => ({}) } };
  register(unknown, client);
  const channel = new GreeterClient('rollcall:///web');
  await expect(channel.hello()).rejects.toThrow(
    'UNAVAILABLE: the service needs mutual TLS, but this @grpc/grpc-js has',
  );
  expect(relay.senders.size).toBe(0);
  await member.set({ mode: 'open' });
  await expect.poll(() => channel.hello()).toBe('hello');
});

it('warns at the registration if grpc-js has other private fields, and the client has an identity', async () => {
  const { identity, member } = await scene('grpc');
  const unknown = { ...grpc, credentials: { ...grpc.credentials, createFromSecureContext: () => ({}) } };
  const warnings: string[] = [];
  const clientOf = (name: string, options: object) =>
    newClient({ servers: member.address, clock, onWarning: (text) => warnings.push(`${name}: ${text}`), ...options });
  register(grpc, clientOf('known', identity));
  register(unknown, clientOf('anonymous', {}));
  register(unknown, clientOf('unknown', identity));
  await expect.poll(() => warnings).toEqual([expect.stringMatching(/^unknown: .* fail unsent.* 1\.10 to 1\.14/)]);
});

it('connects to a pick with the public credentials of grpc-js', async () => {
  const { caller, relay } = await scene('grpc');
  const { client } = caller();
  const call = async (service: string): Promise<string> => {
    const resolver = client.resolver(service);
    await resolver.ready();
    const { address, port, tls } = resolver.pick();
    const credentials = grpc.credentials.createFromSecureContext(
      tls?.secureContext as SecureContext,
      tls as grpc.VerifyOptions,
    );
    const options = { 'grpc.ssl_target_name_override': tls?.servername ?? '' };
    return new GreeterClient(`${address}:${port}`, options, credentials).hello();
  };
  expect(await call('web')).toBe('hello');
  await expect(call('pay')).rejects.toThrow(`but pay has the identity ${idOf('pay')}`);
  expect([...relay.senders]).toEqual([idOf('shop')]);
});

it('gives the TLS options with a pick, and names a missing option', async () => {
  const resolver = (await scene('http')).caller().client.resolver('web');
  await resolver.ready();
  expect(resolver.pick()).toMatchObject({ identity: idOf('web'), tls: { servername: nameOf('web') } });
  expect(() => new RollcallClient({ identity: 'a.pem' })).toThrow('identityRoots: is missing');
  expect(() => new RollcallClient({ identityKey: 'a.pem' })).toThrow('identity: is missing');
});
